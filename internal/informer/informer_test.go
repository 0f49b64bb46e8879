package informer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/testing/watchtest"
)

// errEnd is the cause of the end of Run in tests.
var errEnd = errors.New("test is over")

// recorder records the events of a handler.
type recorder struct {
	mu    sync.Mutex
	lines []string
}

func (l *recorder) handle(e Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := fmt.Sprintf("%s %s > %s %s", e.Type, watchtest.Text(e.Old), watchtest.Text(e.New), e.Cause)
	if e.FinalStateUnknown {
		text += " final state unknown"
	}
	l.lines = append(l.lines, text)
}

func (l *recorder) take() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines := l.lines
	l.lines = nil
	return lines
}

// run runs an informer until the test ends, and checks that Run ends with it.
func run(t *testing.T, i *Informer) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancelCause(context.Background())
	done := make(chan error, 1)
	go func() { done <- i.Run(ctx) }()

	stop = sync.OnceFunc(func() {
		cancel(errEnd)
		if err := <-done; err != nil {
			t.Errorf("Run = %v; want nil", err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func handle(t *testing.T, i *Informer, f func(Event), o HandlerOptions) *Handler {
	t.Helper()
	r, err := i.Handle(f, o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func content(s *Store) []string {
	var got []string
	for o := range s.All() {
		got = append(got, watchtest.Text(o))
	}
	slices.Sort(got)
	return got
}

func expect(t *testing.T, what string, got, want []string) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got)\n%s", what, diff)
	}
}

func TestHandlers_getTheInitialStateAndEveryChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(watchtest.Stream("10", []string{"a@3", "b@4"},
			watchtest.Modified("a@11"), watchtest.Added("c@12"),
			watchtest.Deleted("b@13"), watchtest.Bookmark("20")))
		i := New(source, Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
		run(t, i)
		synctest.Wait()

		expect(t, "events", l.take(), []string{
			"ADDED - > a@3 initial", "ADDED - > b@4 initial",
			"MODIFIED a@3 > a@11 watch", "ADDED - > c@12 watch", "DELETED b@13 > - watch",
		})
		expect(t, "store", content(i.Store()), []string{"a@11", "c@12"})
		if v := i.Status().Reflector.ResourceVersion; v != "20" {
			t.Errorf("version = %s; want the bookmark's", v)
		}
	})
}

func TestInformer_deliversTheSameByListAndWatchAsByAStreamingList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(
			watchtest.Refuse(watcherr.Invalid),
			watchtest.List("10", "a@3", "b@4"),
			watchtest.Watch(watchtest.Modified("a@11")),
		)
		i := New(source, Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
		run(t, i)
		synctest.Wait()

		expect(t, "events", l.take(), []string{
			"ADDED - > a@3 initial", "ADDED - > b@4 initial", "MODIFIED a@3 > a@11 watch",
		})
		expect(t, "requests", source.Requests(),
			[]string{`watch rv="" initial`, `list rv="" limit=500`, `watch rv="10"`})
	})
}

func TestCase04_AddAndDeleteWhileTheConsumerIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(
			watchtest.New(watchtest.Stream("4", []string{"x@1"},
				watchtest.Added("o@5"), watchtest.Deleted("o@6"))),
			Options{},
		)
		block := make(chan struct{})
		var l recorder
		handle(t, i, func(e Event) { <-block; l.handle(e) }, HandlerOptions{})
		run(t, i)
		synctest.Wait()

		close(block)
		synctest.Wait()
		expect(t, "events", l.take(), []string{
			"ADDED - > x@1 initial", "ADDED - > o@5 watch", "DELETED o@6 > - watch",
		})
		expect(t, "store", content(i.Store()), []string{"x@1"})
	})
}

func TestCase11_OneBadObjectLeavesTheOthersUsable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := watchtest.Step{Err: &watcherr.Error{Type: watcherr.BadObject, Message: "item 2"}}
		answer := watchtest.Answer{
			Steps: []watchtest.Step{
				watchtest.Added("one@1"),
				bad,
				watchtest.Added("three@3"),
				watchtest.InitialEnd("5"),
				bad,
				watchtest.Modified("three@6"),
				watchtest.Added("two@7"),
			},
		}

		reports := 0
		i := New(watchtest.New(answer), Options{
			Reflector: reflector.Options{OnBadObject: func(*watcherr.Error) { reports++ }},
		})
		run(t, i)
		synctest.Wait()

		expect(t, "store", content(i.Store()), []string{"one@1", "three@6", "two@7"})
		if n := i.Status().Reflector.Counts.BadObjects; n != 2 || reports != 2 {
			t.Errorf("%d bad objects counted, %d reported; want 2 of each", n, reports)
		}
	})
}

func TestClose_doesNotDeadlockWithinTheHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2"})), Options{})
		var l recorder
		var r *Handler
		ready := make(chan struct{})
		r = handle(t, i, func(e Event) { <-ready; l.handle(e); r.Close() }, HandlerOptions{})
		close(ready)
		run(t, i)
		synctest.Wait()

		if got := l.take(); len(got) != 1 {
			t.Errorf("events %q; want only the one in which the handler closed itself", got)
		}
	})
}

func TestClose_ofTwoHandlersByEachOtherDoesNotDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1"})), Options{})

		// Each handler closes the other while both are in the middle of a call.
		var one, two *Handler
		var both sync.WaitGroup
		both.Add(2)
		one = handle(t, i, func(Event) { both.Done(); both.Wait(); two.Close() }, HandlerOptions{})
		two = handle(t, i, func(Event) { both.Done(); both.Wait(); one.Close() }, HandlerOptions{})

		run(t, i)
		synctest.Wait()
		<-one.Done()
		<-two.Done()
	})
}

func TestHandle_givesALateHandlerTheStoredObjectsWithoutARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		more := make(chan struct{})
		late := watchtest.Modified("a@9")
		late.When = more
		source := watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2"}, late))
		i := New(source, Options{})
		run(t, i)
		synctest.Wait()

		var l recorder
		r := handle(t, i, l.handle, HandlerOptions{})
		if err := r.WaitSync(t.Context()); err != nil {
			t.Fatal(err)
		}
		got := l.take()
		slices.Sort(got)
		expect(t, "initial events", got, []string{"ADDED - > a@1 initial", "ADDED - > b@2 initial"})

		close(more)
		synctest.Wait()
		expect(t, "then", l.take(), []string{"MODIFIED a@1 > a@9 watch"})
		if n := len(source.Requests()); n != 1 {
			t.Errorf("%d requests; a late handler needs none", n)
		}
	})
}

func TestResync_replaysTheCacheToOneHandlerWithoutARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(watchtest.Stream("5", []string{"a@1"}))
		i := New(source, Options{})
		var resyncing, plain recorder
		handle(t, i, resyncing.handle, HandlerOptions{Resync: 30 * time.Second})
		handle(t, i, plain.handle, HandlerOptions{})
		run(t, i)

		time.Sleep(65 * time.Second)
		expect(t, "resyncing", resyncing.take(), []string{
			"ADDED - > a@1 initial", "MODIFIED a@1 > a@1 resync", "MODIFIED a@1 > a@1 resync",
		})
		expect(t, "plain", plain.take(), []string{"ADDED - > a@1 initial"})
		if n := len(source.Requests()); n != 1 {
			t.Errorf("%d requests; a resync makes none", n)
		}
	})
}

func TestInformer_letsASlowHandlerDelayNeitherTheReaderNorOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changes []watchtest.Step
		for v := range 1000 {
			changes = append(changes, watchtest.Modified(fmt.Sprintf("a@%d", 10+v)))
		}
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1"}, changes...)), Options{})

		block := make(chan struct{})
		var slow, quick recorder
		// A negative MaxPending merges all waiting changes of a key into one event.
		stuck := handle(t, i, func(e Event) { <-block; slow.handle(e) }, HandlerOptions{MaxPending: -1})
		handle(t, i, quick.handle, HandlerOptions{MaxPending: 2000})
		run(t, i)
		synctest.Wait()

		expect(t, "store", content(i.Store()), []string{"a@1009"})
		if n := len(quick.take()); n != 1001 {
			t.Errorf("the other handler got %d events; want all 1001", n)
		}
		if n := stuck.Status().Pending; n > 1 {
			t.Errorf("%d events wait for the slow handler of one key; want at most 1", n)
		}

		close(block)
		synctest.Wait()
		if got := slow.take(); !strings.HasSuffix(got[len(got)-1], "> a@1009 watch") {
			t.Errorf("the slow handler got %q; want the newest state at last", got)
		}
	})
}

func TestInformer_deliversRepeatedEventsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(
			watchtest.Stream("5", []string{"a@5"},
				watchtest.Modified("a@6"), watchtest.Modified("a@6"),
				watchtest.Deleted("a@7"), watchtest.Deleted("a@7"),
				watchtest.Added("a@5"), watchtest.Added("b@8")),
			watchtest.Stream("9", []string{"b@8"}))
		i := New(source, Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
		run(t, i)
		time.Sleep(time.Minute)

		expect(t, "events", l.take(), []string{
			"ADDED - > a@5 initial",
			"MODIFIED a@5 > a@6 watch",
			"DELETED a@7 > - watch",
			"ADDED - > b@8 watch",
		})
		expect(t, "store", content(i.Store()), []string{"b@8"})
		if n := i.Status().Reflector.Counts.Relists; n != 1 {
			t.Errorf("%d relists; want 1", n)
		}
		if n := i.Status().Reflector.Counts.Contradictions; n != 1 {
			t.Errorf("Contradictions = %d; want 1", n)
		}
	})
}

// TestInformer_dropsEventsRepeatedDuringAList repeats events during a streaming list. Handlers must
// not get them again, and no deleted object may come back.
func TestInformer_dropsEventsRepeatedDuringAList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(
			watchtest.Stream("9", []string{"a@5", "b@9"},
				watchtest.Modified("b@10"), watchtest.Deleted("a@11"),
				watchtest.Error(watcherr.Expired)),
			watchtest.Watch(watchtest.Added("b@10"), watchtest.Modified("b@12"),
				watchtest.Added("a@5"), watchtest.Modified("a@6"), watchtest.Deleted("b@9"),
				watchtest.Added("c@13"), watchtest.InitialEnd("13")),
			watchtest.List("13", "b@12", "c@13"))
		i := New(source, Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
		run(t, i)
		time.Sleep(time.Minute)

		expect(t, "events", l.take(), []string{
			"ADDED - > a@5 initial",
			"ADDED - > b@9 initial",
			"MODIFIED b@9 > b@10 watch",
			"DELETED a@11 > - watch",
			"MODIFIED b@10 > b@12 relist",
			"ADDED - > c@13 relist",
		})
		expect(t, "store", content(i.Store()), []string{"b@12", "c@13"})
		expect(t, "requests", source.Requests(), []string{
			`watch rv="" initial`, `watch rv="11" initial`, `list rv="12"`, `watch rv="13"`,
		})
		if n := i.Status().Reflector.Counts.Contradictions; n != 1 {
			t.Errorf("Contradictions = %d; want 1", n)
		}
	})
}

func TestInformer_returnsErrStoppedAfterItStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("5", nil)), Options{})
		stop := run(t, i)
		synctest.Wait()
		stop()

		if err := i.Run(t.Context()); !errors.Is(err, ErrStopped) {
			t.Errorf("second Run = %v; want ErrStopped", err)
		}
		if _, err := i.Handle(func(Event) {}, HandlerOptions{}); !errors.Is(err, ErrStopped) {
			t.Errorf("Handle = %v; want ErrStopped", err)
		}
	})
}

func TestStatus_showsEachPhase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var seen []string
		o := reflector.Options{OnStatus: func(s reflector.Status) {
			text := s.Phase.String()
			if s.Reason != nil {
				text += ": " + s.Reason.Error()
			}
			seen = append(seen, text)
		}}

		i := New(watchtest.New(
			watchtest.Refuse(watcherr.Unavailable),
			watchtest.Refuse(watcherr.Unavailable),
			watchtest.Stream("5", nil, watchtest.Bookmark("6")).
				ThenEnd(&watcherr.Error{Type: watcherr.Unavailable, Message: "cut"}),
			watchtest.Watch(),
		), Options{Reflector: o})

		stop := run(t, i)
		time.Sleep(10 * time.Second)
		stop()
		expect(t, "states", seen, []string{
			"streaming", "listing", "listing: unavailable", "waiting: unavailable", "streaming: unavailable",
			"watching", "watching: cut", "waiting: cut", "watching: cut", "watching", "stopped",
		})
	})
}

func TestInformer_reportsAGoexitAndCallsTheHandlerAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2", "c@3"})), Options{})
		var l recorder
		r := handle(t, i, func(e Event) {
			if e.Key.Name == "b" {
				runtime.Goexit()
			}
			l.handle(e)
		}, HandlerOptions{})
		run(t, i)

		if err := r.WaitSync(t.Context()); err != nil {
			t.Fatal(err)
		}
		expect(t, "events", l.take(), []string{"ADDED - > a@1 initial", "ADDED - > c@3 initial"})
		if s := r.Status(); s.Panics != 1 {
			t.Errorf("status %+v; want Goexit reported as a panic", s)
		}
		r.Close()
	})
}

func TestWaitSync_endsWithItsHandlerOrInformer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(), Options{}) // a server that never answers
		r := handle(t, i, func(Event) {}, HandlerOptions{})
		closing := handle(t, i, func(Event) {}, HandlerOptions{})
		stop := run(t, i)

		errs := make(chan error, 3)
		go func() { errs <- closing.WaitSync(t.Context()) }()
		synctest.Wait()
		closing.Close()
		if err := <-errs; err == nil {
			t.Errorf("of a closed handler: %v; want an error", err)
		}

		go func() { errs <- i.WaitSync(t.Context()) }()
		go func() { errs <- r.WaitSync(t.Context()) }()
		synctest.Wait()
		stop()
		for range 2 {
			if err := <-errs; !errors.Is(err, ErrStopped) {
				t.Errorf("of a stopped informer: %v; want ErrStopped", err)
			}
		}
	})
}

// TestInformer_doesNotTakeAnUnreadableItemForADeletion has a list with a
// malformed item. No object may be deleted because it is missing there. A later
// complete list may delete it.
func TestInformer_doesNotTakeAnUnreadableItemForADeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := watchtest.Step{
			Err: &watcherr.Error{Type: watcherr.BadObject, Message: "item 2 is no object"},
		}
		source := watchtest.New(
			watchtest.Stream("5", []string{"a@3", "b@4", "c@5"}).ThenEnd(io.ErrUnexpectedEOF),
			watchtest.Refuse(watcherr.Expired),
			watchtest.Answer{Steps: []watchtest.Step{watchtest.Added("a@3"), bad, watchtest.InitialEnd("9")}},
			watchtest.Stream("12", []string{"a@3", "b@8"}))
		i := New(source, Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 10})
		run(t, i)

		time.Sleep(10 * time.Second)
		expect(t, "store after the bad list", content(i.Store()), []string{"a@3", "b@4", "c@5"})
		if s := i.Status().Reflector; s.Reason == nil || s.Reason.Message != "item 2 is no object" {
			t.Errorf("reason %v; want the malformed item", s.Reason)
		}

		// The malformed item makes the informer list again after 30 s.
		time.Sleep(time.Minute)
		expect(t, "store after a clean one", content(i.Store()), []string{"a@3", "b@8"})
		expect(t, "events", l.take()[3:], []string{
			"DELETED c@5 > - relist final state unknown",
			"MODIFIED b@4 > b@8 relist",
		})
		if s := i.Status().Reflector; s.Reason != nil {
			t.Errorf("reason %v; want none", s.Reason)
		}
	})
}

// TestInformer_listsAfterAnUnreadableEvent checks that a list delivers the change of a malformed event.
func TestInformer_listsAfterAnUnreadableEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := watchtest.Step{Err: &watcherr.Error{Type: watcherr.BadObject}}
		source := watchtest.New(
			watchtest.Stream("5", []string{"a@5"}, bad, watchtest.Modified("b@7")),
			watchtest.Stream("8", []string{"a@6", "b@7"}),
		)
		i := New(source, Options{})
		run(t, i)

		time.Sleep(time.Minute)
		expect(t, "store", content(i.Store()), []string{"a@6", "b@7"})
	})
}

// TestHandlers_getABatchBeforeTheNextWait checks that handlers get all events that have
// arrived before the informer waits again. Without Event.More they get each event at once.
func TestHandlers_getABatchBeforeTheNextWait(t *testing.T) {
	for name, tail := range map[string]watchtest.Answer{
		"silence": watchtest.Watch(),
		"a wait": watchtest.Watch(watchtest.Step{
			Wait:  time.Hour,
			Event: protocol.Event{Type: protocol.EventBookmark, ResourceVersion: "9"},
		}),
		"an end":      watchtest.Watch().ThenEnd(io.EOF),
		"a break":     watchtest.Watch().ThenEnd(errors.New("broken")),
		"a bad frame": watchtest.Watch(watchtest.Step{Err: &watcherr.Error{Type: watcherr.BadObject}}),
		"a bookmark":  watchtest.Watch(watchtest.Bookmark("9")),
	} {
		for _, more := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, more %t", name, more), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					answer := watchtest.Watch(append(
						[]watchtest.Step{watchtest.Added("b@6"), watchtest.Added("c@7")}, tail.Steps...,
					)...)
					answer.End = tail.End
					var source protocol.Source = watchtest.New(watchtest.List("5", "a@5"), answer)
					if !more {
						source = oneByOne{source}
					}

					i := New(source, Options{Reflector: reflector.Options{NoStreaming: true}})
					var events recorder
					if _, err := i.Handle(events.handle, HandlerOptions{}); err != nil {
						t.Fatal(err)
					}
					run(t, i)
					synctest.Wait()

					want := []string{"ADDED - > a@5 initial", "ADDED - > b@6 watch", "ADDED - > c@7 watch"}
					if diff := cmp.Diff(want, events.take()); diff != "" {
						t.Errorf("(-want +got)\n%s", diff)
					}
				})
			})
		}
	}
}

// oneByOne is a source without Event.More.
type oneByOne struct{ protocol.Source }

func (o oneByOne) Watch(ctx context.Context, options protocol.WatchOptions) (protocol.Stream, error) {
	s, err := o.Source.Watch(ctx, options)
	return oneByOneStream{s}, err
}

type oneByOneStream struct{ protocol.Stream }

func (s oneByOneStream) Next() (protocol.Event, error) {
	e, err := s.Stream.Next()
	e.More = false
	return e, err
}

func TestCatchUp_failsAfterRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1"})), Options{})
		stop := run(t, i)
		synctest.Wait()
		stop()

		if err := i.CatchUp(t.Context()); !errors.Is(err, ErrStopped) {
			t.Errorf("CatchUp = %v; want ErrStopped", err)
		}
	})
}
