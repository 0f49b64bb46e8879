package cases

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/rig"
)

// unfit has values that do not decode into the field size of a widget.
var unfit = map[string]any{
	"a text":   "big",
	"a map":    map[string]any{"is": int64(2)},
	"a list":   []any{int64(2)},
	"a part":   2.5,
	"too much": 1e30,
}

// A controller parks the key of the bad object until the object is repaired.
func TestCase11_OneUndecodableObjectLeavesTheOthersUsable(t *testing.T) {
	playAll(t, bothOf, unfit, func(t *testing.T, w *world, bad any) {
		rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: widgetKind.GVK}))
		two, three := newWidget("two", bad), newWidget("three", int64(3))
		w.make(newWidget("one", int64(1)), two, three)

		var runs recorder
		c := hark.New(w.Manager(), hark.Options[widget]{
			GVK:     widgetKind.GVK,
			Workers: 1,
			Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, o *widget) (hark.Result, error) {
				runs.add(fmt.Sprintf("%s %d", k.Name, o.Spec.Size))
				return hark.Result{}, nil
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		got := runs.take()
		slices.Sort(got)
		expect(t, "runs", got, "one 1, three 3")
		parked := c.Parked()
		if len(parked) != 1 || parked[0].Key.Name != "two" ||
			!strings.Contains(parked[0].Err.Error(), "default/two") {
			t.Errorf("parked %+v; want two, with an error that names it", parked)
		}

		rig.Must(t, w.Change(t.Context(), three, func() {
			three.Object["spec"] = map[string]any{"size": int64(4)}
		}))
		rig.Settle(time.Minute)
		rig.Must(t, w.Change(t.Context(), two, func() {
			two.Object["spec"] = map[string]any{"size": int64(2)}
		}))
		rig.Settle(time.Minute)
		expect(t, "runs, repaired", runs.take(), "three 4, two 2")
		if n := len(c.Parked()); n != 0 {
			t.Errorf("%d keys are parked after the repair", n)
		}

		lists := 0
		for _, line := range w.requested("widgets") {
			if strings.HasPrefix(line, "list") || strings.HasSuffix(line, "initial") {
				lists++
			}
		}
		if lists > 2 { // a rejected streaming list and a list
			t.Errorf("%d lists; want no relist", lists)
		}
	})
}

// The server sends an event without a valid object. The informer reports it, and gets the change
// from a list.
func TestCase11_MalformedEventIsReportedAndItsChangeArrives(t *testing.T) {
	for events := range 3 {
		t.Run(fmt.Sprintf("after %d events", events), func(t *testing.T) {
			play(t, everyWay, func(t *testing.T, w *world) {
				w.create("a=1", "b=1", "c=1")
				var reported recorder
				i := w.start(informer.Options{Reflector: reflector.Options{
					OnBadObject: func(bad *watcherr.Error) { reported.add(bad.Error()) },
				}})
				rig.Settle(time.Second)

				w.Inject(harktest.Fault{Verb: "watch", MalformedEvent: true, Times: 1, AfterEvents: events})
				w.CloseWatches()
				rig.Settle(time.Second)

				w.set("a=2")
				w.set("b=2")
				w.delete("c")
				rig.Settle(10 * time.Minute)
				expect(t, "store", content(i), "a=2, b=2")
				if s := status(i); s.Reason != nil || len(reported.take()) == 0 {
					t.Errorf("status %+v; want no failure, and the event reported", s)
				}
			})
		})
	}
}

// The store accepts an object that cannot be decoded. Reading it returns an error with its name.
func TestCase11_ErrorAppearsWhenTheObjectIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, everyWay[1])
		rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: widgetKind.GVK}))
		w.make(newWidget("one", int64(1)), newWidget("two", "big"))
		i := w.run(informer.New(listwatch.New(w.Client, widgetKind, listwatch.Options{}), informer.Options{}))
		rig.Must(t, i.WaitSync(t.Context()))

		if o, err := codec.As[widget](object(t, i, "one")); err != nil || o.Spec.Size != 1 {
			t.Errorf("one = %+v, %v", o, err)
		}
		if _, err := codec.As[widget](object(t, i, "two")); err == nil ||
			!strings.Contains(err.Error(), "default/two") {
			t.Errorf("reading two = %v; want an error that names it", err)
		}
	})
}
