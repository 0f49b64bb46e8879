package browser

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/workqueue"
)

// failing is a real controller with its dashboard. Its keys fail in five ways,
// and are not retried during a test.
type failing struct {
	url, token string
	server     *harktest.Server

	mu   sync.Mutex
	runs []string // the names of the reconciled objects
}

func startFailing(t *testing.T) *failing {
	f := &failing{server: harktest.StartWith(t, harktest.Options{TrackManagedFields: true})}
	for kind, n := range map[string]int{"quota": 4, "timeout": 42, "invalid": 2, "denied": 3, "panic": 1} {
		for i := range n {
			f.create(t, fmt.Sprint(kind, "-", i))
		}
	}

	board := dash.New(dash.Options{Actions: true})
	manager := hark.NewManager(rig.Connect(t, f.server.Config()), hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces("default"),
		Observers:  []observe.Observer{board},
		Logger:     slog.New(slog.DiscardHandler),
	})
	o := hark.Options[corev1.ConfigMap]{Name: "sites", Reconcile: f.reconcile}
	o.Queue.Backoff = workqueue.Backoff{Base: time.Hour, Max: time.Hour}
	rig.Start(t, hark.New(manager, o))

	web := httptest.NewServer(board)
	t.Cleanup(web.Close)
	f.url = web.URL
	f.token = board.Token()
	return f
}

func (f *failing) create(t *testing.T, name string) {
	rig.Must(t, f.server.Create(t.Context(), &corev1.ConfigMap{
		Namespace: "default", Name: name,
		Data: map[string]string{"a": "b"},
	}))
}

func (f *failing) reconcile(
	_ context.Context, _ *hark.Cache, k hark.Key, site *corev1.ConfigMap,
) (hark.Result, error) {
	if site == nil {
		return hark.Result{}, nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	f.runs = append(f.runs, k.Name)

	switch kind, _, _ := strings.Cut(k.Name, "-"); kind {
	case "quota", "timeout":
		return hark.Result{}, errors.New("the backend says " + kind)
	case "invalid", "denied":
		return hark.Result{}, hark.Permanent(errors.New("the site is " + kind))
	case "panic":
		panic("no")
	}
	return hark.Result{}, nil
}

// open returns the overview once all keys have failed.
func (f *failing) open(t *testing.T, hash string) *page {
	p := open(t, f.url+"/"+hash, desktop)
	p.says("header nav", "Keys 52")
	return p
}

// expectRequeued waits until as many keys have run again as are wanted, and
// compares them.
func (f *failing) expectRequeued(p *page, want ...string) {
	p.Helper()
	p.says(".toast", fmt.Sprint(len(want), " key"))

	var got []string
	for deadline := time.Now().Add(time.Minute); len(got) < len(want) && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
		f.mu.Lock()
		got = slices.Sorted(slices.Values(f.runs[52:]))
		f.mu.Unlock()
	}
	if !slices.Equal(got, want) {
		p.Errorf("%v have run again; want %v", got, want)
	}
}

// clickInAlert clicks on an element in the line of the overview that has a text.
func (p *page) clickInAlert(text, selector string) {
	p.Helper()
	p.says(".alerts", text)
	eval[bool](p, fmt.Sprintf(`[...document.querySelectorAll('.alerts li')]
		.find(line => line.innerText.includes(%q)).querySelector(%q).click(), true`, text, selector))
}

func TestRequeue_takesOnlyTheKeysOfTheOpenedProblem(t *testing.T) {
	f := startFailing(t)
	p := f.open(t, "#token="+f.token)
	p.clickInAlert("4 keys are failing", "a")
	p.says(".filters", "Requeue 4…")
	p.picture("one-problem")
	if n := eval[int](p, "document.querySelectorAll('.keys tbody tr').length"); n != 4 {
		t.Errorf("%d keys are listed; want 4", n)
	}

	p.click("[data-do=requeueAll]")
	p.click("dialog button[value=yes]")
	f.expectRequeued(p, "quota-0", "quota-1", "quota-2", "quota-3")

	p.click(".failure a")
	p.says(".chips", "All 52")
}

func TestRequeue_takesOnlyTheParkedKeysOfItsLine(t *testing.T) {
	f := startFailing(t)
	p := f.open(t, "#token="+f.token)
	p.says(".alerts", "Requeue 2…")
	p.clickInAlert("2 keys are parked", "button")
	p.click("dialog button[value=yes]")
	f.expectRequeued(p, "invalid-0", "invalid-1")
}

func TestRequeue_takesNoSelectedKeyThatIsNotShown(t *testing.T) {
	f := startFailing(t)
	p := f.open(t, "#token="+f.token)
	p.visit("#/keys?state=parked")
	p.click("[data-pick='*']")
	p.says("[data-do=requeuePicked]", "Requeue 5…")

	p.do(chromedp.SendKeys("[type=search]", "denied"))
	p.says("[data-do=requeuePicked]", "Requeue 3…")
	p.click("[data-do=requeuePicked]")
	p.click("dialog button[value=yes]")
	f.expectRequeued(p, "denied-0", "denied-1", "denied-2")
}

func TestKeysView_undoesSelectAll(t *testing.T) {
	p := open(t, serve(t, trouble()).URL+"#/keys", desktop)
	p.click("[data-pick='*']")
	p.says(".filters", "Requeue 43…") // four keys are running, and the controller of three has not started
	p.click("[data-pick='*']")
	p.until("!document.querySelector('[data-pick]:checked, [data-do^=requeue]')")
}

func TestRequeue_isConfirmedByEnterInTheTokenField(t *testing.T) {
	f := startFailing(t)
	p := f.open(t, "#/keys/sites/default/invalid-0")
	p.click("[data-do=language]")
	p.click("[data-do=requeueOne]")

	p.do(chromedp.SendKeys("[name=token]", "令牌"+kb.Enter))
	p.says("dialog[open]", "令牌缺失或不正确")
	p.forget("401")

	eval[string](p, "document.querySelector('[name=token]').value = ''")
	p.do(chromedp.SendKeys("[name=token]", f.token+kb.Enter))
	p.says(".toast", "1 个 key 已重新入队")
}

func TestRequeue_takesTheTokenOfANewAddressInTheSameTab(t *testing.T) {
	f := startFailing(t)
	p := f.open(t, "#token=before-the-restart")
	eval[string](p, fmt.Sprintf("location.hash = 'token=%s'", f.token))
	p.until("location.hash === ''") // the token must not stay in the address

	p.visit("#/keys/sites/default/invalid-0")
	p.click("[data-do=requeueOne]")
	p.click("dialog button[value=yes]")
	f.expectRequeued(p, "invalid-0")
}

func TestKeysView_ignoresSpacesAroundTheSearch(t *testing.T) {
	p := startFailing(t).open(t, "#/keys")
	p.click("[type=search]")
	p.do(chromedp.SendKeys("[type=search]", " denied-1 "))
	p.until("location.hash.endsWith('-1+') && document.querySelector('main').ariaBusy === 'false'")
	p.says(".chips", "All 1 ")
}

func TestOverview_namesWhoHasCreatedAnObject(t *testing.T) {
	f := startFailing(t)
	p := f.open(t, "")
	f.create(t, "new")
	p.says(".runs", "ConfigMap new created by harktest")
}

func TestRequeue_explainsARefusalInTheReadersLanguage(t *testing.T) {
	srv := serve(t, trouble())
	srv.refusal = "the controller has not started"
	p := open(t, srv.URL+"#token="+token, view{1440, 900, "zh", "light"})
	p.visit("#/keys/rollout/shop/checkout-parked")
	p.click("[data-do=requeueOne]")
	p.click("dialog button[value=yes]")
	p.says(".toast", "0 个 key 已重新入队。1 个未入队：控制器现在无法运行")
}

// A reconcile that changes its object and then gives up is run again after a pause,
// because the change might have been another writer's.
func TestKeyView_callsNoKeyParkedThatHasANextRun(t *testing.T) {
	server := harktest.StartWith(t, harktest.Options{})
	rig.Must(t, server.Create(t.Context(), &corev1.ConfigMap{Namespace: "default", Name: "web"}))
	client := rig.Connect(t, server.Config())
	configMaps := kubernetes.NewForConfigOrDie(client.Config()).CoreV1().ConfigMaps("default")

	board := dash.New(dash.Options{})
	manager := hark.NewManager(client, hark.ManagerOptions{Observers: []observe.Observer{board}, Logger: rig.Quiet})
	o := hark.Options[corev1.ConfigMap]{
		Name: "sites",
		Reconcile: func(ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			patch := fmt.Appendf(nil, `{"data":{"tried":"%d"}}`, time.Now().UnixNano())
			if _, err := configMaps.Patch(ctx, k.Name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
				return hark.Result{}, err
			}
			return hark.Result{}, hark.Permanent(errors.New("the site is invalid"))
		},
	}
	rig.Start(t, hark.New(manager, o))
	web := httptest.NewServer(board)
	t.Cleanup(web.Close)

	p := open(t, web.URL+"/#/keys/sites/default/web", desktop)
	p.says(".steps", "Next run in")
	if text := p.text("main"); strings.Contains(text, "Parked") || strings.Contains(text, "not retried") {
		t.Errorf("the key has a next run, but:\n%s", text)
	}
}

func TestRequeue_takesThePrintedAddressForTheToken(t *testing.T) {
	f := startFailing(t)
	p := f.open(t, "#/keys/sites/default/invalid-0")
	p.click("[data-do=requeueOne]")
	p.do(chromedp.SendKeys("[name=token]", f.url+"/#token="+f.token+kb.Enter))
	f.expectRequeued(p, "invalid-0")
}

func TestPage_worksIfTheBrowserRefusesStorage(t *testing.T) {
	f := startFailing(t)
	p := f.open(t, "")

	// Chromium does this if the user has blocked the data of all sites.
	const refuse = `for (const name of ['localStorage', 'sessionStorage']) {
		Object.defineProperty(window, name, { get() { throw new DOMException('denied', 'SecurityError'); } });
	}`
	_, err := chromedp.Call(p.ctx, cdppage.AddScriptToEvaluateOnNewDocument,
		cdppage.AddScriptToEvaluateOnNewDocumentParams{Source: refuse})
	rig.Must(t, err)
	p.do(chromedp.Navigate(f.url + "/?reloaded#token=" + f.token))
	p.says("header nav", "Keys 52")

	p.click("[data-do=theme]")
	p.until("document.documentElement.dataset.theme === 'light'")
	p.visit("#/keys/sites/default/invalid-0")
	p.click("[data-do=requeueOne]")
	p.click("dialog button[value=yes]")
	f.expectRequeued(p, "invalid-0")
}

func TestKeysView_offersNoRequeueOfAStuckKey(t *testing.T) {
	s := calm()
	s.state["actions"] = []string{"requeue"}
	s.keys = []object{
		{"id": "rollout/shop/stuck", "kind": "Deployment", "state": "running", "since": at(400), "stuck": true, "failing": true},
		{"id": "rollout/shop/slow", "kind": "Deployment", "state": "running", "since": at(40)},
		{"id": "rollout/shop/parked", "kind": "Deployment", "state": "parked", "since": at(40)},
	}
	p := open(t, serve(t, s).URL+"#/keys", desktop)
	p.click("[data-pick='*']")
	p.says("[data-do=requeuePicked]", "Requeue")
	p.lacks("[data-pick$=stuck], [data-pick$=slow]")
}

func TestKeysView_leadsBackFromAPageThatHasBecomeEmpty(t *testing.T) {
	f := startFailing(t)
	p := f.open(t, "#/keys?sort=key")
	p.click(".pages a")
	p.says(".pages", "51–52 of 52")
	for _, name := range []string{"timeout-8", "timeout-9"} {
		rig.Must(t, f.server.Delete(t.Context(), &corev1.ConfigMap{Namespace: "default", Name: name}))
	}

	p.says(".empty", "No further keys")
	p.click(".empty a")
	p.until("location.hash === '#/keys?sort=key' && document.querySelectorAll('.keys tbody tr').length === 50")
}

func TestKeysView_showsAllStatesOnAPhone(t *testing.T) {
	p := open(t, serve(t, trouble()).URL+"#/keys", phone)
	p.says(".chips", "Done")
	p.picture("states-phone")
	const findCut = `[...document.querySelectorAll('.chips a')]
		.filter(a => a.getBoundingClientRect().right > innerWidth).map(a => a.innerText).join()`
	if cut := eval[string](p, findCut); cut != "" {
		t.Errorf("these states are cut off: %s", cut)
	}
}
