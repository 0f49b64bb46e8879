package browser

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// These tests check that a list holds still only while it is used, and says so.

// centerOf scrolls to an element, and returns the position of its middle.
func (p *page) centerOf(selector string) (x, y float64) {
	p.Helper()
	p.until(fmt.Sprintf("document.querySelector(%q)", selector))
	at := eval[[2]float64](p, fmt.Sprintf(`(e => {
		e.scrollIntoView({ block: 'center' });
		const box = e.getBoundingClientRect();
		return [box.x + box.width / 2, box.y + box.height / 2];
	})(document.querySelector(%q))`, selector))
	return at[0], at[1]
}

// pointAt moves the mouse onto an element, and leaves it there.
func (p *page) pointAt(selector string) {
	p.Helper()
	x, y := p.centerOf(selector)
	p.do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, x, y))
}

// tap touches an element with a finger.
func (p *page) tap(selector string) {
	p.Helper()
	x, y := p.centerOf(selector)
	for _, touch := range []input.DispatchTouchEventParams{
		{Type: "touchStart", TouchPoints: []*input.TouchPoint{{X: x, Y: y}}},
		{Type: "touchEnd", TouchPoints: []*input.TouchPoint{}},
	} {
		if _, err := chromedp.Call(p.ctx, input.DispatchTouchEvent, touch); err != nil {
			p.Fatal(err)
		}
	}
}

// stopClock keeps the time of a hold from running out, so that a slow machine
// cannot end it. The page's other timers go on.
func (p *page) stopClock() (resume func()) {
	p.Helper()
	eval[bool](p, "{ const now = performance.now(); performance.now = () => now }; true")
	return func() { eval[bool](p, "delete performance.now") }
}

// addRuns puts runs of new keys at the top of the last runs.
func (s *server) addRuns(names ...string) {
	s.change(func() {
		for _, name := range names {
			run := object{"key": "rollout/shop/" + name, "ended": at(0), "outcome": "succeeded"}
			s.scene.state["runs"] = slices.Insert(slices.Clone(s.scene.state["runs"].([]object)), 0, run)
		}
	})
}

func TestLastRuns_sayThatTheyArePausedAndResumeUnderThePointer(t *testing.T) {
	t.Parallel()
	srv := serve(t, calm())
	p := open(t, srv.URL, desktop)
	resume := p.stopClock()
	p.pointAt(".runs .wide")

	srv.addRuns("one", "two", "three")
	p.says("h2:has(+ .runs)", "paused, 3 new")
	p.until("document.querySelectorAll('.runs tbody tr').length === 1")

	resume()
	p.says(".runs", "shop/three")
	p.lacks(".paused")
}

func TestLastRuns_goOnAfterATapAndAfterBack(t *testing.T) {
	t.Parallel()
	srv := serve(t, calm())
	p := open(t, srv.URL, phone)
	p.stopClock()
	p.tap(".runs .wide")
	srv.addRuns("tapped")
	p.says(".runs", "shop/tapped")

	p.look(desktop)
	p.pointAt(".runs tr:last-child .name a")
	p.click(".runs tr:last-child .name a")
	p.until("document.querySelector('.halves')")
	srv.addRuns("meanwhile")
	eval[bool](p, "history.back(), true")
	p.says(".runs", "shop/meanwhile")
}

func TestKeysView_saysThatItIsPausedAndResumesUnderThePointer(t *testing.T) {
	t.Parallel()
	srv := serve(t, trouble())
	p := open(t, srv.URL+"#/keys?state=parked", desktop)
	resume := p.stopClock()
	p.pointAt(".keys tbody .wide")

	srv.change(func() {
		first := object{"id": "rollout/shop/first", "kind": "Deployment", "state": "parked"}
		srv.scene.keys = slices.Insert(srv.scene.keys, 0, first)
	})
	p.says(".keys thead", "paused, 1 new")
	p.says(".keys tbody tr:last-child", "shop/first")

	resume()
	p.says(".keys tbody tr:first-child", "shop/first")
	p.lacks(".paused")
}

func TestKeysView_showsTheSearchOfItsAddressAfterBack(t *testing.T) {
	p := open(t, serve(t, trouble()).URL+"#/keys", desktop)
	p.click(".chips a[href$=parked]")
	p.says(".chips [aria-current]", "Parked")
	p.click("[type=search]")
	p.press("orders-")
	p.until("document.querySelectorAll('.keys tbody tr').length === 1")

	eval[bool](p, "history.back(), true")
	p.says(".pages", "1–50")
	if text := eval[string](p, "document.querySelector('[type=search]').value"); text != "" {
		t.Errorf("the field has %q, by which the list is not filtered", text)
	}
}
