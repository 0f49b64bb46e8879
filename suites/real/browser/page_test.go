package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

var views = []struct{ name, hash string }{
	{"overview", "#/"},
	{"keys", "#/keys"},
	{"retrying", "#/keys?state=retrying"},
	{"key", "#/keys/rollout/shop/checkout-retrying"},
	{"informers", "#/informers"},
}

// findOverflows is a script that returns the first elements that extend beyond
// the right edge of the window.
const findOverflows = `[...document.querySelectorAll('header, header *, main *')]
	.filter(e => e.getBoundingClientRect().right > innerWidth + 1 &&
		!e.parentElement.closest('.cut, pre, .brand') && !e.closest('.hidden'))
	.map(e => e.outerHTML.slice(0, 100)).slice(0, 3).join('\n')`

// With all data, widths and languages, nothing overflows to the right, and no
// text from the server becomes markup.
func TestViews_fitTheWindow(t *testing.T) {
	t.Parallel()
	scenes := []struct {
		name  string
		scene scene
	}{
		{"trouble", trouble()}, {"calm", calm()}, {"beginning", beginning()},
		{"hostile", hostile()}, {"crowd", crowd()},
	}

	for _, s := range scenes {
		t.Run(s.name, func(t *testing.T) {
			srv := serve(t, s.scene)
			p := open(t, srv.URL, view{})

			for _, look := range []view{
				{360, 800, "en", "light"}, {1024, 768, "zh", "dark"}, {1440, 900, "en", "dark"},
				{360, 800, "zh", "dark"}, {1600, 1000, "zh", "light"},
			} {
				p.look(look)
				for _, view := range views {
					if view.name == "key" && len(s.scene.keys) < 400 {
						continue // this scene does not have the view
					}
					p.visit(view.hash)
					p.picture(strings.Join([]string{
						s.name, view.name, fmt.Sprint(look.width), look.language, look.theme,
					}, "-"))

					if wide := eval[string](p, findOverflows); wide != "" {
						t.Errorf("%s at %d px, %s:\n%s", view.name, look.width, look.language, wide)
					}
				}
			}

			const hasMarkup = "'broken' in window || document.querySelector('main img, main script') !== null"
			if eval[bool](p, hasMarkup) {
				t.Error("a text of the server became markup")
			}
		})
	}
}

func TestOverview_showsAStandbyWithoutLeases(t *testing.T) {
	p := open(t, serve(t, notElected()).URL, desktop)
	p.says(".notices", "sites has not started: this replica is not the leader")
	p.says(".notices", "kubectl get lease")
	p.says(".controller .push", "Standing by")
}

// Even a long description of a change leaves room for the key and the result.
func TestOverview_showsEachRunOnOneLine(t *testing.T) {
	srv := serve(t, trouble())
	p := open(t, srv.URL, view{})
	for _, width := range []int64{1300, 1600} {
		p.look(view{width, 900, "en", "light"})
		p.visit("#/")
		const findHighRows = `[...document.querySelectorAll('.runs tbody tr')]
			.filter(row => row.offsetHeight > 40).map(row => row.innerText).join('\n')`
		if high := eval[string](p, findHighRows); high != "" {
			t.Errorf("at %d px:\n%s", width, high)
		}
	}
	p.says(".runs", "default/fast Pod status.containerStatuses kubelet")
}

func TestOverview_saysWhoCausesTheLoad(t *testing.T) {
	p := open(t, serve(t, trouble()).URL, desktop)
	p.says(".load",
		"shop 21 3m1s 2.0 MiB media – 200ms 29.0 MiB No namespace 2 3s 9 KiB All others 4 12s 1.0 MiB")
	p.says(".load", "kubelet ≈ 2,400 Unknown, or a deletion ≈ 31 All others ≈ 7")
	p.says("h2:has(+ .load)", "changes are sampled")
	p.says(".load + p", "The cached bytes were counted")
	p.click(".load a")
	p.until("location.hash === '#/keys?namespace=shop'")
}

func TestViews_areAccessible(t *testing.T) {
	t.Parallel()
	srv := serve(t, trouble())
	axe := loadAxe(t)
	p := open(t, srv.URL, view{})
	eval[bool](p, axe+"; true")

	check := func(name string) {
		found := await[string](p, `axe.run(document).then(({ violations }) => violations
			.flatMap(v => v.nodes.map(n => v.id + ': ' + v.help + '\n  ' +
				n.html.slice(0, 200) + '\n  ' + n.failureSummary)).join('\n'))`)
		if found != "" {
			t.Errorf("%s:\n%s", name, found)
		}
	}

	for _, look := range []view{
		{1440, 900, "en", "light"}, {1440, 900, "zh", "dark"}, {360, 800, "en", "dark"},
		{360, 800, "zh", "light"},
	} {
		p.look(look)
		for _, view := range views {
			p.visit(view.hash)
			check(fmt.Sprint(view.name, look))
		}

		p.visit("#/keys?state=parked")
		p.click("[data-do=requeueAll]")
		p.until("document.querySelector('dialog').open")
		check(fmt.Sprint("dialog", look))
		p.click("dialog button")
	}
}

func TestKeyView_explainsWhyAKeyIsNotReconciled(t *testing.T) {
	s := trouble()
	s.keys = append(s.keys, object{
		"id": "rollout/shop/checkout-deleted", "kind": "Deployment", "state": "done",
		"since": at(9), "object": nil,
		"runs": []object{{"started": at(9), "absence": "deleted"}},
	})
	s.keys = append(s.keys,
		object{
			"id": "rollout/shop/stuck", "kind": "Deployment", "state": "running", "since": at(400),
			"stuck": true, "stack": "main.reconcile\n\tmain.go:12\n",
		},
		object{
			"id": "rollout/shop/limited", "kind": "Deployment", "state": "retrying", "since": at(9),
			"tries": 2, "limited": true, "next": at(3),
		},
		object{
			"id": "rollout/shop/behind", "kind": "Deployment", "state": "queued", "since": at(9),
			"tries": 13, "failing": true, "error": refused,
		},
		object{
			"id": "rollout/shop/filtered", "kind": "Deployment", "state": "done", "since": at(9),
			"dropped": object{"count": 1, "last": at(3), "unreconciled": []object{
				{
					"type": "watch", "event": "modified", "kind": "Deployment", "name": "filtered",
					"by":   "alice",
					"diff": []object{{"path": "metadata.labels.tier", "new": "gold"}},
				},
			}},
		},
		object{
			"id": "rollout/shop/held", "kind": "Deployment", "state": "done", "since": at(9),
			"terminating": true,
			"object": object{
				"yaml": "kind: Deployment", "finalizers": []string{"example.com/backup"},
			},
		},
		object{"id": "rollout/shop/owner", "kind": "Deployment", "state": "done", "since": at(9),
			"unwatchedChildren": []object{{
				"kind": "Secret", "namespace": "shop", "name": "db", "written": at(9),
				"selectors": []string{"app=web", "app=db"},
			}}},
		object{"id": "jobs/-/42", "kind": "", "state": "done", "since": at(9), "object": nil})

	srv := serve(t, s)
	p := open(t, srv.URL, desktop)

	p.click("main a[href='#/keys?failure=retrying']")
	p.says("h1", "Keys")
	p.click(".keys .name a")
	p.says(".answer", "Not reconciled: 16 tries in a row have failed. The next one is in")
	p.says(".answer", refused)
	p.says(".answer", "Changes of configmaps have not been seen for")
	p.says(".steps", "Started after 118ms Failed 16 times Next run in")
	p.says(".run[open]",
		"ConfigMap checkout-config changed by kubectl-edit data.FEATURE_FLAGS express → express,wallet")
	p.says(".yaml", "app.kubernetes.io/name: checkout")

	for hash, answer := range map[string]string{
		"#/keys/rollout/shop/checkout-parked": "ago and not retried any more. " +
			"It runs again when its object or a related one changes, or when you requeue it.",
		"#/keys/rollout/shop/checkout-running": "Being reconciled now, for",
		"#/keys/rollout/payments/ledger-queued": "; 12 keys are ahead of it. " +
			"It is expected to run in about 42s. Class: change · Lane: shop",
		"#/keys/rollout/shop/limited": "The next one is due, and waits for the limit of all retries.",
		"#/keys/rollout/shop/behind":  "Its last 13 tries have failed.",
		"#/keys/rollout/shop/held": "The object is being deleted. No run is due. " +
			"Its deletion waits for the finalizer example.com/backup.",
		"#/keys/rollout/shop/owner": "ago with labels that do not match app=web or app=db.",
		"#/keys/jobs/-/42":          "Its last run succeeded",
		"#/keys/certificates/shop/checkout-queued": "the workers of certificates have not started, " +
			"because they wait for the informer ingresses.networking.k8s.io.",
		"#/keys/rollout/shop/checkout-queued": "It runs in a loop of its own writes and is slowed down: " +
			"41 runs a minute; last change: metadata.",
		"#/keys/rollout/shop/checkout-scheduled": "Reconciled. Its last run asked for another one, in",
		"#/keys/rollout/shop/checkout-done":      "Its last run succeeded",
		"#/keys/rollout/shop/checkout-deleted":   "The object was deleted. The last run was",
		"#/keys/rollout/shop/checkout-skipped":   "a filter dropped all of its 12 changes.",
	} {
		p.visit(hash)
		p.says(".answer", answer)
	}

	p.visit("#/keys?q=held")
	p.says(".keys tbody .c-state", "Terminating")

	p.visit("#/keys/rollout/shop/filtered")
	p.says(".answer", "The changes below came later, and led to no run.")
	p.says(".unreconciled", "Deployment filtered changed by alice metadata.labels.tier – → gold")

	p.visit("#/keys/rollout/shop/stuck")
	p.says(".answer", "Stuck: its reconcile began")
	p.says(".stuck", "main.reconcile main.go:12")

	p.visit("#/keys/rollout/shop/behind")
	p.says("[data-do=requeueOne]", "Run now")

	p.visit("#/keys/rollout/shop/nobody")
	p.says(".answer", "This page cannot tell whether shop/nobody exists.")
	p.forget("404")
}

func TestInformersView_suggestsAFix(t *testing.T) {
	srv := serve(t, trouble())
	p := open(t, srv.URL+"#/informers", desktop)
	p.says("main", "9 tries have failed. rollout goes on with 631 objects as of")
	p.says("main",
		`- apiGroups: ["networking.k8s.io"] resources: ["ingresses"] verbs: ["get", "list", "watch"]`)
}

func TestInformersView_namesEachControllerAndSelectorOnce(t *testing.T) {
	s := trouble()
	s.informers[0]["scope"] = "namespace shop, app=web"

	// The ID has the scope if a resource has several informers. A controller has
	// two handlers if it also reads the kind that it reconciles.
	silent := s.informers[2]
	silent["id"] = "configmaps (namespace shop, tier=db)"
	silent["scope"] = "namespace shop, tier=db"
	silent["handlers"] = []object{{"controller": "twice"}, {"controller": "twice"}}

	p := open(t, serve(t, s).URL+"#/informers", desktop)
	p.says("main", "9 tries have failed. twice goes on with 631 objects")

	rows := eval[string](p,
		"[...document.querySelectorAll('.informers tr:not(.why)')].map(row => row.innerText).join()")
	for _, text := range []string{"app=web", "tier=db", "twice"} {
		if n := strings.Count(rows, text); n != 1 {
			t.Errorf("%q is shown %d times:\n%s", text, n, rows)
		}
	}
}

func TestKeysView_findsOneOf100000(t *testing.T) {
	srv := serve(t, crowd())
	p := open(t, srv.URL+"#/keys", desktop)
	p.says(".chips", "All 100,000")
	if n := eval[int](p, "document.querySelectorAll('.keys tbody tr').length"); n != 50 {
		t.Errorf("%d rows on a page, want 50", n)
	}

	p.click(".pages a")
	p.says(".pages", "51–100 of 100,000")
	p.until("document.querySelectorAll('.keys tbody tr').length === 50")

	p.do(chromedp.SendKeys("input[type=search]", "service-77777"))
	p.until("document.querySelectorAll('.keys tbody tr').length === 1")
	p.says(".keys tbody", "team-777/service-77777")
	p.until("location.hash === '#/keys?q=service-77777'")
	p.do(chromedp.Reload()) // the address contains the whole state
	p.until("document.querySelector('input[type=search]')?.value === 'service-77777'")

	p.visit("#/keys?state=retrying&sort=key&desc=true")
	p.says(".chips [aria-current]", "Retrying 13")
	p.until("document.querySelector('[aria-sort=descending]')")
	p.do(chromedp.SetValue("select[data-filter=namespace]", "media"))
	eval[bool](p,
		"document.querySelector('select[data-filter=namespace]').dispatchEvent(new Event('input', { bubbles: true }))")
	p.says(".chips [aria-current]", "Retrying 4")
}

func TestKeysView_keepsRowsInPlaceWhileUsed(t *testing.T) {
	srv := serve(t, trouble())
	p := open(t, srv.URL+"#/keys?state=retrying", desktop)
	const names = "[...document.querySelectorAll('.keys .name')].map(e => e.innerText).join()"
	p.click(".keys .c-state") // the pointer is on the heading, not on a row
	p.until(names + " !== ''")
	before := eval[string](p, names)

	resume := p.stopClock()
	p.press("j")
	p.says(".keys thead", "paused")
	srv.change(func() {
		slices.Reverse(srv.scene.keys)
		srv.scene.keys = slices.DeleteFunc(srv.scene.keys, func(k object) bool {
			return strings.HasSuffix(k["id"].(string), "/checkout-retrying")
		})
	})
	p.says(".keys tbody", "Left this list")
	if after := eval[string](p, names); after != before {
		t.Errorf("rows moved while one had the focus:\n%s\n%s", before, after)
	}

	p.press("j")
	resume()
	p.until(names + fmt.Sprintf(" !== %q", before))
	p.until("document.activeElement.matches('.keys .name a')")
	if text := p.text(".keys"); strings.Contains(text, "Left this list") {
		t.Error("a key that has left the list is still there")
	}
}

func TestRequeue_takesTwoStepsAndTheToken(t *testing.T) {
	srv := serve(t, trouble())
	p := open(t, srv.URL+"#token=old", desktop)
	p.until("location.hash === ''") // the token must not be in the address
	p.visit("#/keys/rollout/shop/checkout-retrying")
	p.click("[data-do=requeueOne]")
	p.says("dialog", "Requeue 1 key?")
	p.click("dialog [data-do=close]")
	p.until("!document.querySelector('dialog').open")

	p.click("[data-do=requeueOne]")
	p.click("dialog button[value=yes]")
	p.says("dialog", "the token is wrong")
	p.forget("401")
	p.picture("dialog")
	p.do(chromedp.SendKeys("dialog [name=token]", token))
	p.click("dialog button[value=yes]")
	p.says(".toast", "1 key requeued")

	p.visit("#/keys?state=parked")
	p.click(".keys tbody [data-pick]")
	p.says(".filters", "Requeue 1…")
	p.click(".keys tbody [data-pick]")
	p.click("[data-do=requeueAll]") // the page has the token now
	p.says("dialog", "Requeue 3 keys?")
	p.click("dialog button[value=yes]")
	p.says(".toast", "3 keys requeued")

	srv.change(func() {
		want := []string{
			"rollout/shop/checkout-retrying", "rollout/shop/checkout-parked",
			"rollout/payments/ledger-parked", "rollout/media/orders-parked",
		}
		if !slices.Equal(srv.requeued, want) {
			t.Errorf("requeued %v, want %v", srv.requeued, want)
		}
	})
}

func TestConnection_isLostAndComesBack(t *testing.T) {
	t.Parallel()
	srv := serve(t, trouble())
	p := open(t, srv.URL, desktop)
	p.says("header", "Live")
	p.until("document.querySelector('main button')")

	srv.change(func() { srv.silent = true })
	p.says("header", "Connection lost")
	p.says(".banner", "No connection to web-operator. What you see is")
	p.picture("lost")

	const ages = "[...document.querySelectorAll('.alerts')].map(e => e.innerText).join()"
	before, banner := eval[string](p, ages), p.text(".banner")
	if n := eval[int](p, "document.querySelectorAll('main button').length"); n != 0 {
		t.Error("keys can be requeued without a connection")
	}

	// Wait until the banner's clock has advanced. Otherwise the ages might be
	// equal only because no time has passed.
	p.until(fmt.Sprintf("document.querySelector('.banner').innerText !== %q", banner))
	if after := eval[string](p, ages); after != before {
		t.Errorf("ages of old data still change:\n%s\n%s", before, after)
	}

	srv.change(func() { srv.silent = false })
	p.says("header", "Live")
	p.until("document.querySelector('.banner').hidden")
}

// Browsers open at most six connections to a server. A seventh page must still
// work.
func TestConnection_isGivenBackByHiddenPages(t *testing.T) {
	srv := serve(t, trouble())
	p := open(t, srv.URL, desktop)
	p.says("header", "Live")

	streams := func() (n int) {
		srv.change(func() { n = srv.streams })
		return n
	}

	p.hide(true)
	for deadline := time.Now().Add(time.Minute); streams() != 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("a hidden page keeps its connection")
		}
	}

	p.hide(false)
	p.says("header", "Live")
	if streams() != 1 {
		t.Error("the page has no connection")
	}
}

func TestSettings_stay(t *testing.T) {
	srv := serve(t, trouble())
	p := open(t, srv.URL, desktop)
	p.click("[data-do=language]")
	p.says("main", "13 个 key 失败，正在重试")
	p.click("[data-do=theme]")
	p.click("[data-do=theme]")

	p.do(chromedp.Reload())
	p.says("main", "13 个 key 失败，正在重试")
	p.until("document.documentElement.lang === 'zh-CN' && " +
		"getComputedStyle(document.body).backgroundColor === 'rgb(18, 21, 23)'")
}

func TestKeyboard(t *testing.T) {
	srv := serve(t, trouble())
	p := open(t, srv.URL, desktop)
	p.says("header", "Live")

	p.press("3")
	p.says("h1", "Informers")

	p.press("/")
	p.until("document.activeElement.type === 'search'")
	p.press("3") // a digit in the search field, not a shortcut
	p.until("location.hash === '#/keys?q=3'")
	p.until("!document.querySelector('.chips').innerText.includes('467')") // the list is filtered
	p.press(kb.Backspace)
	p.press(kb.Escape)
	p.says(".chips", "All 467")

	p.press("j")
	p.press("j")
	p.press("k")
	p.press(kb.Enter)
	p.says("h1", "shop/checkout-parked")

	p.press("r")
	p.says("dialog", "Requeue 1 key?")
	p.press(kb.Escape)
	p.until("!document.querySelector('dialog').open")
	p.press(kb.Escape)
	p.says("h1", "Keys")

	p.press("?")
	p.says("dialog", "search keys")
	p.picture("help")

	// With shortcuts turned off, a digit must not change the view.
	p.click("[data-shortcuts]")
	p.click("dialog button")
	p.press("1")
	p.says("h1", "Keys")
}

func TestViews_sayWhyKeysWait(t *testing.T) {
	s := calm()
	s.state["controllers"].([]object)[0]["keys"] = object{"waiting": 1}
	s.state["attention"] = []object{
		{
			"code": "forbidden", "informer": "secrets", "controllers": []string{"rollout"},
			"keys": 1, "stale": true, "since": at(60),
		},
		{
			"code": "waiting", "controllers": []string{"other"}, "keys": 2,
			"error": "too many requests", "since": at(9),
		},
	}
	s.informers = []object{{
		"id": "secrets", "resource": "secrets", "scope": "all namespaces", "state": "stale",
		"stale": true, "synced": true, "since": at(60),
		"handlers": []object{{"controller": "rollout"}},
	}}
	s.keys = []object{{
		"id": "rollout/shop/x", "kind": "Deployment", "state": "waiting", "since": at(9),
		"error": "it is stale",
	}}

	p := open(t, serve(t, s).URL, desktop)
	p.says(".alerts", "The cache is stale; 1 key waits in rollout")
	p.says(".alerts", "other: 2 keys wait for a cache or the API server")

	p.visit("#/keys")
	p.says("tbody", "Waiting")

	p.visit("#/keys/rollout/shop/x")
	p.says(".answer", "This counts as no failure. it is stale")

	p.visit("#/informers")
	p.says("main", "The cache is stale, so the keys of rollout that need it wait.")
}

func TestOverview_saysWhoWorks(t *testing.T) {
	for state, want := range map[string][2]string{
		"standby":   {"Standing by: pod-b works", "待命中：pod-b 在工作"},
		"idle":      {"does not show the runs and failures of pod-b", "本页不显示 pod-b"},
		"no-worker": {"no leader is known", "未发现 Lease"},
	} {
		t.Run(state, func(t *testing.T) {
			s := calm()
			c := s.state["controllers"].([]object)[0]
			c["state"] = state
			c["leases"] = []object{{"lease": "shop/l"}}
			c["others"] = []string{"pod-b"}
			c["keys"] = object{"elsewhere": 1}
			s.state["controllers"] = []object{c}
			s.keys = []object{{
				"id": "rollout/shop/x", "kind": "Deployment", "state": "elsewhere", "holder": "pod-b",
			}}
			if state == "no-worker" {
				delete(c, "others")
				s.state["attention"] = []object{{
					"code": state, "controllers": []any{c["name"]}, "leases": []string{"shop/l"},
					"error": "leases is forbidden",
				}}
			}

			p := open(t, serve(t, s).URL, view{})
			for i, language := range []string{"en", "zh"} {
				p.look(view{1300, 600, language, "light"})
				p.visit("#/")
				p.says("main", want[i])
				p.picture(state + "-" + language)
				text := p.text("main")
				if strings.Contains(text, "Nothing needs attention") || strings.Contains(text, "没有需要关注") {
					t.Errorf("the page says that all is well:\n%s", text)
				}

				p.visit("#/keys")
				p.says("tbody", "pod-b")
			}
		})
	}
}
