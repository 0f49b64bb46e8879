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

	"github.com/gocampus/hark/internal/informer/protocol"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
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

func handle(t *testing.T, i *Informer, f func(Event), o HandlerOptions) *Registration {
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
			watchtest.Modified("a@11"), watchtest.Added("c@12"), watchtest.Deleted("b@13"), watchtest.Bookmark("20")))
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
		source := watchtest.New(watchtest.Refuse(watch.ErrorInvalid), watchtest.List("10", "a@3", "b@4"),
			watchtest.Watch(watchtest.Modified("a@11")))
		i := New(source, Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
		run(t, i)
		synctest.Wait()
		expect(t, "events", l.take(), []string{"ADDED - > a@3 initial", "ADDED - > b@4 initial", "MODIFIED a@3 > a@11 watch"})
		expect(t, "requests", source.Requests(), []string{`watch rv="" initial`, `list rv="" limit=500`, `watch rv="10"`})
	})
}

// TestCase01_RelistDoesNotRestoreADeletedObject has an object that is added and deleted before the handler gets it. Only
// a list shows the deletion.
func TestCase01_RelistDoesNotRestoreADeletedObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(watchtest.Stream("5", nil, watchtest.Added("o@6")).ThenEnd(io.ErrUnexpectedEOF),
			watchtest.Refuse(watch.ErrorExpired), watchtest.Stream("9", nil))
		i := New(source, Options{})
		block := make(chan struct{})
		var slow, quick recorder
		handle(t, i, func(e Event) { <-block; slow.handle(e) }, HandlerOptions{})
		handle(t, i, quick.handle, HandlerOptions{MaxPending: 10})
		run(t, i)
		time.Sleep(time.Minute)
		close(block)
		synctest.Wait()
		expect(t, "store", content(i.Store()), nil)
		expect(t, "quick handler", quick.take(), []string{"ADDED - > o@6 watch", "DELETED o@6 > - relist final state unknown"})
		expect(t, "slow handler", slow.take(), []string{"ADDED - > o@6 watch", "DELETED o@6 > - relist final state unknown"})
	})
}

// TestCase03_ChangeDuringDisconnectionReachesEveryHandler has handlers with and without a resync. No
// handler may get an event for an unchanged object.
func TestCase03_ChangeDuringDisconnectionReachesEveryHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(watchtest.Stream("5", []string{"o@5", "same@4"}, watchtest.Bookmark("5")).ThenEnd(io.ErrUnexpectedEOF),
			watchtest.Refuse(watch.ErrorExpired), watchtest.Stream("7", []string{"o@7", "same@4"}))
		i := New(source, Options{})
		var plain, resyncing recorder
		handle(t, i, plain.handle, HandlerOptions{MaxPending: 10})
		handle(t, i, resyncing.handle, HandlerOptions{MaxPending: 10, Resync: 10 * time.Hour})
		run(t, i)
		time.Sleep(time.Minute)
		want := []string{"ADDED - > o@5 initial", "ADDED - > same@4 initial", "MODIFIED o@5 > o@7 relist"}
		expect(t, "plain", plain.take(), want)
		expect(t, "resyncing", resyncing.take(), want)
	})
}

func TestCase04_AddAndDeleteWhileTheConsumerIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("4", []string{"x@1"}, watchtest.Added("o@5"), watchtest.Deleted("o@6"))), Options{})
		block := make(chan struct{})
		var l recorder
		handle(t, i, func(e Event) { <-block; l.handle(e) }, HandlerOptions{})
		run(t, i)
		synctest.Wait()
		close(block)
		synctest.Wait()
		expect(t, "events", l.take(), []string{"ADDED - > x@1 initial", "ADDED - > o@5 watch", "DELETED o@6 > - watch"})
		expect(t, "store", content(i.Store()), []string{"x@1"})
	})
}

// TestCase05_ResyncDoesNotUndoAPendingChange has changes and two resyncs while the handler is blocked.
func TestCase05_ResyncDoesNotUndoAPendingChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		late := make(chan struct{})
		deleted, modified := watchtest.Deleted("gone@6"), watchtest.Modified("o@7")
		deleted.When, modified.When = late, late
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2", "gone@4", "o@5"}, deleted, modified)), Options{})
		block := make(chan struct{})
		state := fold{t: t} // checks each event
		handle(t, i, func(e Event) {
			if e.Cause == watch.CauseResync {
				<-block
			}
			state.handle(e)
		}, HandlerOptions{Resync: time.Minute})
		run(t, i)
		time.Sleep(time.Minute + time.Second)
		close(late)
		time.Sleep(time.Minute)
		close(block)
		synctest.Wait()
		expect(t, "state", state.content(), []string{"a@1", "b@2", "o@7"})
	})
}

// TestCase07_EndBookmarkNeverComes checks that the informer uses LIST and WATCH then.
func TestCase07_EndBookmarkNeverComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(watchtest.Watch(watchtest.Added("a@3"), watchtest.Added("b@4"), watchtest.Bookmark("10")),
			watchtest.List("12", "a@3", "b@4"), watchtest.Watch())
		i := New(source, Options{})
		var l recorder
		r := handle(t, i, l.handle, HandlerOptions{MaxPending: 10})
		run(t, i)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := r.WaitSync(ctx); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // until the watch is open
		expect(t, "events", l.take(), []string{"ADDED - > a@3 initial", "ADDED - > b@4 initial"})
		expect(t, "requests", source.Requests(), []string{`watch rv="" initial`, `list rv="" limit=500`, `watch rv="12"`})
	})
}

func TestCase08_TooLargeVersionLeadsToAConsistentList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(watchtest.List("100", "a@90", "b@100"),
			watchtest.Watch(watchtest.Error(watch.ErrorExpired)),
			watchtest.Refuse(watch.ErrorTooLargeVersion), watchtest.List("50", "a@40"), watchtest.Watch())
		i := New(source, Options{Reflector: reflector.Options{NoStreaming: true}})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 10})
		run(t, i)
		time.Sleep(time.Minute)
		expect(t, "requests", source.Requests(), []string{
			`list rv="" limit=500`, `watch rv="100"`, `list rv="100"`, `list rv="" limit=500`, `watch rv="50"`})
		expect(t, "store, with lower versions", content(i.Store()), []string{"a@40"})
		expect(t, "events", l.take(), []string{"ADDED - > a@90 initial", "ADDED - > b@100 initial",
			"MODIFIED a@90 > a@40 relist", "DELETED b@100 > - relist final state unknown"})
	})
}

func TestCase11_OneBadObjectLeavesTheOthersUsable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := watchtest.Step{Err: &watch.Error{Type: watch.ErrorBadObject, Message: "item 2"}}
		answer := watchtest.Answer{
			Steps: []watchtest.Step{watchtest.Added("one@1"), bad, watchtest.Added("three@3"), watchtest.InitialEnd("5"),
				bad, watchtest.Modified("three@6"), watchtest.Added("two@7")},
		}
		reports := 0
		i := New(watchtest.New(answer), Options{Reflector: reflector.Options{OnBadObject: func(*watch.Error) { reports++ }}})
		run(t, i)
		synctest.Wait()
		expect(t, "store", content(i.Store()), []string{"one@1", "three@6", "two@7"})
		if n := i.Status().Reflector.Counts.BadObjects; n != 2 || reports != 2 {
			t.Errorf("%d bad objects counted, %d reported; want 2 of each", n, reports)
		}
	})
}

// TestCase12_ForbiddenIsAStateWithAReason also checks that the informer recovers without a restart.
func TestCase12_ForbiddenIsAStateWithAReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var answers []watchtest.Answer
		for range 20 {
			answers = append(answers, watchtest.Answer{Err: &watch.Error{Type: watch.ErrorForbidden, Code: 403, Message: `pods is forbidden`}})
		}
		i := New(watchtest.New(append(answers, watchtest.Stream("5", []string{"a@5"}))...), Options{})
		run(t, i)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		err := i.WaitSync(ctx)
		known, ok := errors.AsType[*watch.Error](err)
		if !ok || known.Type != watch.ErrorForbidden || !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "pods is forbidden") {
			t.Fatalf("WaitSync = %v; want the deadline and the reason", err)
		}
		began := time.Now()
		if err := i.WaitSync(t.Context()); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(began); waited > 20*36*time.Second {
			t.Errorf("waited %s; the pause must be bounded", waited)
		}
		if s := i.Status().Reflector; s.Reason != nil || s.Phase != watch.PhaseWatching {
			t.Errorf("status after the recovery: %s, %v", s.Phase, s.Reason)
		}
	})
}

// TestCase15_AnotherUIDIsDeleteAndAdd replaces an object during a watch and between two watches.
func TestCase15_AnotherUIDIsDeleteAndAdd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(
			watchtest.Stream("5", []string{"o/U1@5"}, watchtest.Bookmark("5")).ThenEnd(io.ErrUnexpectedEOF),
			watchtest.Refuse(watch.ErrorExpired),
			watchtest.Stream("9", []string{"o/U2@8"}, watchtest.Deleted("o/U2@10"), watchtest.Added("o/U3@11")))
		i := New(source, Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 10})
		run(t, i)
		time.Sleep(time.Minute)
		expect(t, "events", l.take(), []string{
			"ADDED - > o/U1@5 initial",
			"DELETED o/U1@5 > - relist final state unknown", "ADDED - > o/U2@8 relist",
			"DELETED o/U2@10 > - watch", "ADDED - > o/U3@11 watch",
		})
	})
}

func TestCase17_PanicInAHandlerDoesNotStopItsSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported *PanicError
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2", "c@3"})),
			Options{OnPanic: func(p *PanicError) { reported = p }})
		var l recorder
		r := handle(t, i, func(e Event) {
			if e.Key.Name == "b" {
				panic("cannot handle b")
			}
			l.handle(e)
		}, HandlerOptions{Name: "picky"})
		run(t, i)
		if err := r.WaitSync(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		expect(t, "events", l.take(), []string{"ADDED - > a@1 initial", "ADDED - > c@3 initial"})
		if s := r.Status(); s.Panics != 1 || reported == nil || reported.Event.Key.Name != "b" || len(reported.Stack) == 0 {
			t.Errorf("status %+v, reported %v", s, reported)
		}
	})
}

// TestCase19_HalfOpenWatchIsEndedAndResumed has two hours of silence.
func TestCase19_HalfOpenWatchIsEndedAndResumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(watchtest.Stream("5", []string{"o@5"}), watchtest.Watch(watchtest.Modified("o@6")))
		i := New(source, Options{})
		run(t, i)
		time.Sleep(3 * time.Minute)
		expect(t, "store", content(i.Store()), []string{"o@6"})
		if s := i.Status().Reflector; s.Counts.Timeouts != 1 {
			t.Errorf("counts %+v; want one timeout", s.Counts)
		}
	})
}

// TestCase23_StopInterruptsABackoffAtOnce checks that no time passes between cancel and the return of
// Run.
func TestCase23_StopInterruptsABackoffAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var answers []watchtest.Answer
		for range 1000 {
			answers = append(answers, watchtest.Refuse(watch.ErrorUnavailable))
		}
		i := New(watchtest.New(answers...), Options{})
		stop := run(t, i)
		time.Sleep(5 * time.Minute)
		if s := i.Status().Reflector; s.Phase != watch.PhaseWaiting || s.Reason == nil || !s.Retry.After(time.Now()) {
			t.Fatalf("status %+v; want a pause with reason", s)
		}
		before := time.Now()
		stop()
		if passed := time.Since(before); passed != 0 {
			t.Errorf("Run returned after %s", passed)
		}
		if s := i.Status().Reflector; s.Phase != watch.PhaseStopped {
			t.Errorf("phase %s; want stopped", s.Phase)
		}
	})
}

// TestCase24_DeletionOfAnUnknownObject checks that such a deletion causes no event.
func TestCase24_DeletionOfAnUnknownObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("5", nil, watchtest.Deleted("o@6"), watchtest.Added("p@7"))), Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{})
		run(t, i)
		synctest.Wait()
		expect(t, "events", l.take(), []string{"ADDED - > p@7 watch"})
		var nothing Event
		if nothing.Object() != nil {
			t.Error("Object returns an object for an event without objects")
		}
	})
}

func TestCase26_HandlerSyncIsNotStoreSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2", "c@3"})), Options{})
		block := make(chan struct{})
		var l recorder
		r := handle(t, i, func(e Event) {
			if e.Key.Name == "b" {
				<-block
			}
			l.handle(e)
		}, HandlerOptions{Name: "slow"})
		run(t, i)
		synctest.Wait()
		if !i.Status().Reflector.Synced || r.Status().Synced {
			t.Fatalf("store synced %v, handler synced %v; want true, false", i.Status().Reflector.Synced, r.Status().Synced)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := r.WaitSync(ctx); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), `"slow" is still handling initial events, 1 wait`) {
			t.Errorf("WaitSync = %v; want the number of waiting events", err)
		}
		close(block)
		synctest.Wait()
		if !r.Status().Synced || len(l.take()) != 3 {
			t.Error("not synced after the third was handled")
		}
	})
}

// TestCase28_NoCallStartsAfterClose also checks that Done is closed after the running call.
func TestCase28_NoCallStartsAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		more := make(chan struct{})
		late := watchtest.Added("z@9")
		late.When = more
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2"}, late)), Options{})
		block := make(chan struct{})
		var l recorder
		r := handle(t, i, func(e Event) { <-block; l.handle(e) }, HandlerOptions{})
		run(t, i)
		synctest.Wait()
		r.Close()
		synctest.Wait()
		select {
		case <-r.Done():
			t.Fatal("done while a call was running")
		default:
		}
		close(block)
		<-r.Done()
		close(more)
		synctest.Wait()
		expect(t, "events", l.take(), []string{"ADDED - > a@1 initial"})
		r.Close()
		if n := len(i.Status().Handlers); n != 0 {
			t.Errorf("%d handlers are left", n)
		}
	})
}

func TestClose_doesNotDeadlockWithinTheHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2"})), Options{})
		var l recorder
		var r *Registration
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
		var one, two *Registration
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
			"ADDED - > a@1 initial", "MODIFIED a@1 > a@1 resync", "MODIFIED a@1 > a@1 resync"})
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
			watchtest.Stream("5", []string{"a@5"}, watchtest.Modified("a@6"), watchtest.Modified("a@6"),
				watchtest.Deleted("a@7"), watchtest.Deleted("a@7"), watchtest.Added("a@5"), watchtest.Added("b@8")),
			watchtest.Stream("9", []string{"b@8"}))
		i := New(source, Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
		run(t, i)
		time.Sleep(time.Minute)
		expect(t, "events", l.take(), []string{
			"ADDED - > a@5 initial", "MODIFIED a@5 > a@6 watch", "DELETED a@7 > - watch", "ADDED - > b@8 watch"})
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
			watchtest.Stream("9", []string{"a@5", "b@9"}, watchtest.Modified("b@10"), watchtest.Deleted("a@11"),
				watchtest.Error(watch.ErrorExpired)),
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
			"ADDED - > a@5 initial", "ADDED - > b@9 initial", "MODIFIED b@9 > b@10 watch", "DELETED a@11 > - watch",
			"MODIFIED b@10 > b@12 watch", "ADDED - > c@13 relist"})
		expect(t, "store", content(i.Store()), []string{"b@12", "c@13"})
		expect(t, "requests", source.Requests(), []string{`watch rv="" initial`, `watch rv="11" initial`, `list rv="12"`, `watch rv="13"`})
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
		o := reflector.Options{OnStatus: func(s watch.Status) {
			text := s.Phase.String()
			if s.Reason != nil {
				text += ": " + s.Reason.Error()
			}
			seen = append(seen, text)
		}}
		i := New(watchtest.New(watchtest.Refuse(watch.ErrorUnavailable), watchtest.Refuse(watch.ErrorUnavailable),
			watchtest.Stream("5", nil, watchtest.Bookmark("6")).ThenEnd(&watch.Error{Type: watch.ErrorUnavailable, Message: "cut"}),
			watchtest.Watch()), Options{Reflector: o})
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

// TestInformer_doesNotTakeAnUnreadableItemForADeletion has a list with a malformed item. No object may be
// deleted because it is missing there. A later complete list may delete it.
func TestInformer_doesNotTakeAnUnreadableItemForADeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := watchtest.Step{Err: &watch.Error{Type: watch.ErrorBadObject, Message: "item 2 is no object"}}
		source := watchtest.New(
			watchtest.Stream("5", []string{"a@3", "b@4", "c@5"}).ThenEnd(io.ErrUnexpectedEOF),
			watchtest.Refuse(watch.ErrorExpired),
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
		time.Sleep(time.Minute)
		expect(t, "store after a clean one", content(i.Store()), []string{"a@3", "b@8"})
		expect(t, "events", l.take()[3:], []string{"MODIFIED b@4 > b@8 relist", "DELETED c@5 > - relist final state unknown"})
		if s := i.Status().Reflector; s.Reason != nil {
			t.Errorf("reason %v; want none", s.Reason)
		}
	})
}

// TestInformer_listsAfterAnUnreadableEvent checks that a list delivers the change of a malformed event.
func TestInformer_listsAfterAnUnreadableEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := watchtest.Step{Err: &watch.Error{Type: watch.ErrorBadObject}}
		source := watchtest.New(watchtest.Stream("5", []string{"a@5"}, bad, watchtest.Modified("b@7")), watchtest.Stream("8", []string{"a@6", "b@7"}))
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
		"silence":     watchtest.Watch(),
		"a wait":      watchtest.Watch(watchtest.Step{Wait: time.Hour, Event: protocol.Event{Type: protocol.EventBookmark, ResourceVersion: "9"}}),
		"an end":      watchtest.Watch().ThenEnd(io.EOF),
		"a break":     watchtest.Watch().ThenEnd(errors.New("broken")),
		"a bad frame": watchtest.Watch(watchtest.Step{Err: &watch.Error{Type: watch.ErrorBadObject}}),
		"a bookmark":  watchtest.Watch(watchtest.Bookmark("9")),
	} {
		for _, more := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, more %t", name, more), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					answer := watchtest.Watch(append([]watchtest.Step{watchtest.Added("b@6"), watchtest.Added("c@7")}, tail.Steps...)...)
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
