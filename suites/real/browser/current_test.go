package browser

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"
)

// These tests check that the page never passes old data for current, and says
// in the reader's language why it has none.

// hide minimizes the page's window, or restores it. The browser then treats the page
// like a tab that the reader has left, or has come back to.
func (p *page) hide(hidden bool) {
	p.Helper()
	window, err := chromedp.Call(p.ctx, browser.GetWindowForTarget, browser.GetWindowForTargetParams{})
	if err != nil {
		p.Fatal(err)
	}

	bounds := &browser.Bounds{WindowState: browser.WindowStateNormal}
	if hidden {
		bounds.WindowState = browser.WindowStateMinimized
	}
	change := browser.SetWindowBoundsParams{WindowID: window.WindowID, Bounds: bounds}
	if _, err := chromedp.Call(p.ctx, browser.SetWindowBounds, change); err != nil {
		p.Fatal(err)
	}
	p.until(fmt.Sprint("document.hidden === ", hidden))
}

func TestConnection_showsTheAgeOfDataAfterAPause(t *testing.T) {
	t.Parallel()
	srv := serve(t, calm())
	p := open(t, srv.URL, desktop)
	p.says("main", "Nothing needs attention")

	p.hide(true)
	srv.change(func() { srv.silent = true })
	eval[bool](p, "{ const now = Date.now; Date.now = () => now() + 600_000 }; true")
	p.hide(false)

	// The page must not wait for a timeout before it says so.
	if banner := p.text(".banner"); !strings.Contains(banner, "What you see is 10m") {
		t.Errorf("the banner says %q; want an age of ten minutes", banner)
	}
	if text := p.text("main"); strings.Contains(text, "Nothing needs attention") {
		t.Errorf("the page says that all is well:\n%s", text)
	}

	srv.change(func() { srv.silent = false })
	p.says("main", "Nothing needs attention")
	p.until("document.querySelector('.banner').hidden")
}

func TestConnection_showsItsLossOnAScrolledPage(t *testing.T) {
	t.Parallel()
	srv := serve(t, trouble())
	p := open(t, srv.URL+"#/keys", desktop)
	p.says(".pages", "1–50")
	eval[bool](p, "scrollTo(0, 700), true")

	srv.change(func() { srv.silent = true })
	p.says(".banner", "No connection")
	p.picture("lost-scrolled")
	if !eval[bool](p, "scrollY > 0 && document.elementFromPoint(30, 10).matches('.banner')") {
		t.Error("the banner is out of view")
	}
}

func TestErrors_areExplainedInBothLanguages(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		answer     http.HandlerFunc
		en, zh     string
		browserLog string
	}{
		"no connection": {
			func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
			"The program cannot be reached", "无法连接到程序", "net::ERR",
		},
		"a proxy's error": {
			func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) },
			"HTTP status 502", "HTTP 状态码 502", "502",
		},
		"a refusal": {
			func(w http.ResponseWriter, _ *http.Request) { refuse(w, http.StatusBadRequest, "no such state") },
			"refused the request: no such state", "程序拒绝了请求（HTTP 状态码 400）。", "400",
		},
		"a login page": {
			func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html>") },
			"login page of a proxy", "代理的登录页", "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			srv := serve(t, trouble())
			p := open(t, srv.URL+"#/keys?state=parked", desktop)
			p.says(".filters", "Requeue 3…")

			srv.change(func() { srv.listFault = test.answer })
			p.says(".answer", test.en)
			p.click("[data-do=language]")
			p.says(".answer", test.zh)
			p.click("[data-do=requeueAll]")
			p.says(".toast", test.zh)

			srv.change(func() { srv.listFault = nil })
			p.until("!document.querySelector('.answer')")
			if test.browserLog != "" {
				p.forget(test.browserLog)
			}
		})
	}
}

func TestCopyLink_saysWhatToDoWithoutAClipboard(t *testing.T) {
	p := open(t, serve(t, trouble()).URL+"#/keys/rollout/shop/checkout-parked", desktop)
	eval[bool](p, "Object.defineProperty(navigator, 'clipboard', {}), true")
	p.click("[data-do=copy]")
	p.says(".toast", "Copy the link from the address bar")
}

func TestKeysView_beginsAPageAtItsTopAndReturnsToThePosition(t *testing.T) {
	p := open(t, serve(t, trouble()).URL+"#/keys", desktop)
	back := func() { eval[bool](p, "history.back(), true") }
	scrollAndClick := func(y int, selector string) {
		eval[bool](p, fmt.Sprintf("scrollTo(0, %d), document.querySelector(%q).click(), true", y, selector))
	}

	p.says(".pages", "1–50")
	scrollAndClick(800, ".pages a")
	p.says(".pages", "51–100")
	p.until("scrollY === 0")

	for _, leave := range []func(){back, func() { p.do(chromedp.KeyEvent("\x1b")) }} {
		scrollAndClick(600, ".keys tr:nth-child(30) .name a")
		p.until("document.querySelector('.halves') && scrollY === 0")
		leave()
		p.until("document.querySelector('.pages') && scrollY === 600")
	}
}

func TestKeysView_filtersStuckKeys(t *testing.T) {
	s := trouble()
	s.keys = append(s.keys, object{
		"id": "rollout/shop/hanging", "kind": "Deployment", "state": "running", "stuck": true,
	})
	p := open(t, serve(t, s).URL+"#/keys", desktop)
	p.says(".chips", "All 468 Stuck 1")
	p.click(".chips a[href$=stuck]")
	p.until("document.querySelectorAll('.keys tbody tr').length === 1")
	p.says(".keys tbody", "shop/hanging")
}

// findCutText is a script that returns the places where the text 05:12 is there,
// but cut off.
const findCutText = `(() => {
	const texts = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT);
	const found = [];
	while (texts.nextNode()) {
		const node = texts.currentNode, at = node.data.indexOf('05:12');
		if (at < 0 || node.parentElement.closest('.inside')) continue;
		const range = new Range();
		range.setStart(node, at);
		range.setEnd(node, at + 5);
		let isCut = false;
		for (let e = node.parentElement; e; e = e.parentElement) {
			const clips = getComputedStyle(e).overflowX === 'hidden';
			isCut ||= clips && range.getBoundingClientRect().right > e.getBoundingClientRect().right + 1;
		}
		found.push(isCut ? 'cut' : 'whole');
	}
	return found.join();
})()`

func TestViews_showTheNewValueOfALongField(t *testing.T) {
	s := trouble()
	cause := object{
		"type": "watch", "kind": "Deployment", "name": "checkout", "by": "kube-controller-manager",
		"diff": []object{{"path": loopField, "old": "2026-03-01 10:04:59", "new": "2026-03-01 10:05:12"}},
	}
	s.state["runs"].([]object)[0]["causes"] = []object{cause}
	s.key["runs"].([]object)[0]["causes"] = []object{cause}
	s.keys[16]["cause"] = cause

	p := open(t, serve(t, s).URL, view{1280, 900, "en", "light"})
	for name, hash := range map[string]string{
		"overview": "#/", "keys": "#/keys?state=running", "key": "#/keys/rollout/shop/checkout-running",
	} {
		p.visit(hash)
		p.until(findCutText)
		p.picture("new-value-" + name)
		if got := eval[string](p, findCutText); got != "whole" {
			t.Errorf("%s: the new value is %s", name, got)
		}
	}
}
