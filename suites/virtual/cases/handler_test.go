package cases

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// whileBlocked has changes that happen while a handler is blocked in its call
// for x. The handler already knows o and p.
var whileBlocked = map[string]struct {
	do     func(*world)
	events string
	store  string
}{
	"added, deleted": {
		func(w *world) { w.create("n=1"); w.delete("n") },
		"",
		"o=1, p=1, x=2",
	},
	"added, changed, deleted": {
		func(w *world) { w.create("n=1"); w.set("n=2"); w.delete("n") },
		"",
		"o=1, p=1, x=2",
	},
	"added, deleted, made again": {
		func(w *world) { w.create("n=1"); w.delete("n"); w.create("n=2") },
		"ADDED n=2 watch",
		"n=2, o=1, p=1, x=2",
	},
	"changed, deleted": {
		func(w *world) { w.set("o=2"); w.delete("o") },
		"DELETED o=2 watch",
		"p=1, x=2",
	},
	"deleted, made again": {
		func(w *world) { w.delete("o"); w.create("o=9") },
		"DELETED o=1 watch, ADDED o=9 watch",
		"o=9, p=1, x=2",
	},
	"deleted, made again, deleted": {
		func(w *world) { w.delete("o"); w.create("o=9"); w.delete("o") },
		"DELETED o=1 watch",
		"p=1, x=2",
	},
	"two at once": {
		func(w *world) {
			w.create("n=1")
			w.delete("o")
			w.set("p=2")
			w.delete("n")
			w.create("o=9")
			w.set("p=3")
		},
		"DELETED o=1 watch, ADDED o=9 watch, MODIFIED p=1>3 watch",
		"o=9, p=3, x=2",
	},
}

// The changes of each object are merged into the fewest events.
func TestCase04_ChangesWhileTheConsumerIsBlocked(t *testing.T) {
	for what, input := range whileBlocked {
		t.Run(what, func(t *testing.T) {
			play(t, everyWay, func(t *testing.T, w *world) {
				w.create("o=1", "p=1", "x=1")
				i := w.newInformer(informer.Options{})
				block := make(chan struct{})
				var l recorder
				w.handle(i, func(e informer.Event) {
					l.note(e)
					if e.Key.Name == "x" && number(e.New) == "2" {
						<-block
					}
				}, informer.HandlerOptions{MaxPending: -1})
				w.run(i)
				synctest.Wait()

				w.set("x=2")
				l.take()

				input.do(w)
				synctest.Wait()

				close(block)
				expect(t, "events", l.take(), input.events)
				expect(t, "store", content(i), input.store)
			})
		})
	}
}

// Three resyncs are due while changes wait for the handler.
func TestCase05_ResyncDoesNotUndoAPendingChange(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		w.create("gone=1", "o=1", "same=1", "again=1")
		i := w.newInformer(informer.Options{})
		block := make(chan struct{})
		var blocked atomic.Bool
		var l recorder
		w.handle(i, func(e informer.Event) {
			l.note(e)
			if blocked.Load() {
				<-block
			}
		}, informer.HandlerOptions{MaxPending: -1, Resync: time.Minute})
		w.run(i)
		rig.Settle(30 * time.Second)

		blocked.Store(true)
		w.set("same=2") // blocks the handler
		rig.Settle(0)
		l.take()

		w.delete("gone", "again")
		w.set("o=2")
		w.create("again=9")
		rig.Settle(3 * time.Minute) // three resyncs

		close(block)
		events := strings.Join(l.take(), ", ")
		for _, want := range []string{
			"DELETED gone=1 watch",
			"MODIFIED o=1>2 watch",
			"DELETED again=1 watch, ADDED again=9 watch",
			"MODIFIED same=2>2 resync",
		} {
			if !strings.Contains(events, want) {
				t.Errorf("events %s; want %s", events, want)
			}
		}
		if strings.Contains(events, "gone=1>") ||
			strings.Contains(events, "o=1>1") ||
			strings.Contains(events, "again=1>") {
			t.Errorf("events %s: a resync delivered an old state", events)
		}
		expect(t, "store", content(i), "again=9, o=2, same=2")
	})
}

func TestCase17_PanicInAHandlerDoesNotStopItsSync(t *testing.T) {
	values := map[string]any{
		"a text":   "cannot handle b",
		"an error": errors.New("cannot handle b"),
		"nil":      nil,
	}
	playAll(t, everyWay, values, func(t *testing.T, w *world, value any) {
		w.create("a=1", "b=1", "c=1")
		var l, reported recorder
		i := w.newInformer(informer.Options{OnPanic: func(p *informer.PanicError) {
			reported.add(p.Event.Key.Name)
			if len(p.Stack) == 0 {
				t.Error("the panic is reported without a stack")
			}
		}})
		r := w.handle(i, func(e informer.Event) {
			if e.Key.Name == "b" {
				panic(value)
			}
			l.note(e)
		}, informer.HandlerOptions{Name: "picky"})

		w.run(i)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		rig.Must(t, r.WaitSync(ctx))
		expect(t, "events", l.take(), "ADDED a=1 initial, ADDED c=1 initial")
		expect(t, "reported", reported.take(), "b")

		w.set("b=2")
		w.set("c=2")
		expect(t, "then", l.take(), "MODIFIED c=1>2 watch")
		if n := r.Status().Panics; n != 2 {
			t.Errorf("%d panics counted; want 2", n)
		}
	})
}

// A handler is synced after it has handled all objects that existed when it was registered. Later
// changes do not count.
func TestCase26_HandlerSyncIsNotStoreSync(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		w.create("a=1", "b=1", "c=1")
		i := w.newInformer(informer.Options{})
		step := make(chan struct{})
		slow := w.handle(i, func(informer.Event) { <-step }, informer.HandlerOptions{Name: "slow"})
		quick := w.handle(i, func(informer.Event) {}, informer.HandlerOptions{Name: "quick"})
		w.run(i)
		rig.Settle(time.Second)

		err := slow.WaitSync(within(t, time.Second))
		if !errors.Is(err, context.DeadlineExceeded) ||
			!strings.Contains(err.Error(), `"slow" is still handling initial events, 2 wait`) {
			t.Errorf("WaitSync = %v; want the number of waiting events", err)
		}

		w.set("c=2") // merged into the third initial event
		w.create("d=1")
		for range 3 {
			synctest.Wait()
			if !status(i).Synced || !quick.Status().Synced || slow.Status().Synced {
				t.Fatalf("synced: store %v, quick %v, slow %v; want true, true, false",
					status(i).Synced, quick.Status().Synced, slow.Status().Synced)
			}
			step <- struct{}{}
		}
		synctest.Wait()
		if !slow.Status().Synced {
			t.Error("not synced after the third was handled")
		}

		late := w.handle(i, func(informer.Event) { <-step }, informer.HandlerOptions{Name: "late"})
		synctest.Wait()
		if late.Status().Synced {
			t.Error("a late handler is synced before it has handled anything")
		}

		close(step)
		rig.Must(t, late.WaitSync(t.Context()))
	})
}

// Events wait for the handler when it is closed, or when the informer stops.
func TestCase28_NoCallStartsAfterClose(t *testing.T) {
	ends := map[string]func(stop func() error, r *informer.Handler){
		"closed":               func(_ func() error, r *informer.Handler) { r.Close(); <-r.Done() },
		"stopped":              func(stop func() error, _ *informer.Handler) { stop() },
		"closed, then stopped": func(stop func() error, r *informer.Handler) { r.Close(); stop() },
		"both at once":         func(stop func() error, r *informer.Handler) { go r.Close(); stop() },
		"closed twice at once": func(_ func() error, r *informer.Handler) {
			go r.Close()
			r.Close()
			<-r.Done()
		},
		"stopped, closed at last": func(stop func() error, r *informer.Handler) { stop(); r.Close() },
	}
	playAll(t, everyWay, ends, func(t *testing.T, w *world, end func(func() error, *informer.Handler)) {
		w.create("a=1")
		i := w.newInformer(informer.Options{})
		stop := rig.Start(t, i)
		running, calls, ended := 0, 0, false
		r := w.handle(i, func(informer.Event) {
			running++
			if ended {
				t.Error("a call began after the end")
			}
			calls++
			time.Sleep(time.Second)
			running--
		}, informer.HandlerOptions{MaxPending: 1000, Resync: 500 * time.Millisecond})
		rig.Settle(1500 * time.Millisecond)

		for range 20 {
			w.set("a=2")
			w.set("a=3")
		}

		end(stop, r)
		ended = true
		if running != 0 {
			t.Errorf("%d calls are running after the end", running)
		}

		w.set("a=4")
		rig.Settle(time.Minute)
		if calls == 0 {
			t.Error("the handler was never called")
		}
	})
}

func TestCase28_HandlerClosesItself(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		w.create("a=1", "b=1", "c=1")
		i := w.newInformer(informer.Options{})
		calls := 0
		var r *informer.Handler
		r = w.handle(i, func(informer.Event) { calls++; r.Close() }, informer.HandlerOptions{})

		w.run(i)
		rig.Settle(time.Second)
		w.set("a=2")
		rig.Settle(time.Second)
		if calls != 1 || len(i.Status().Handlers) != 0 {
			t.Errorf("%d calls, %d handlers left; want 1 and none", calls, len(i.Status().Handlers))
		}
	})
}

// An object changes while the connection is down. A handler is closed while the
// informer waits for the list with that change.
func TestCase28_HandlerClosesDuringARelist(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		w.create("a=1", "b=1")
		i, other := w.startRecorded(informer.Options{})
		l := &recorder{}
		r := w.handle(i, l.note, informer.HandlerOptions{})
		rig.Settle(time.Second)
		l.take()

		// The watch takes 40 s to fail, and the list takes another 40 s. gap returns
		// after a minute.
		w.ForgetRequests()
		slow := harktest.Fault{Resource: "configmaps", Delay: 40 * time.Second}
		w.gap(true, func() { w.set("a=2") }, slow)
		if !w.hasBegunList() {
			t.Error("no relist has begun")
		}
		expect(t, "store during the relist", content(i), "a=1, b=1")

		r.Close()
		rig.Settle(2 * time.Minute)
		expect(t, "the closed one", l.take(), "")
		expect(t, "another", other.take(), "ADDED a=1 initial, ADDED b=1 initial, MODIFIED a=1>2 relist")
	})
}
