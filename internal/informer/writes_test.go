package informer

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

// TestCase25_ReadsSeeAWriteBeforeTheWatchDeliversIt also checks that handlers get a write only when
// the watch has reached it.
func TestCase25_ReadsSeeAWriteBeforeTheWatchDeliversIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		more := make(chan struct{})
		echo, gone := watchtest.Modified("o@7"), watchtest.Deleted("o@9")
		echo.When = more
		gone.Wait = time.Minute
		i := New(watchtest.New(watchtest.Stream("5", []string{"o@5"}, echo, gone)), Options{})
		var early, late recorder
		handle(t, i, early.handle, HandlerOptions{Resync: 40 * time.Second})
		run(t, i)
		synctest.Wait()

		if !i.Assume(watchtest.Object("o@7")) || !i.Assume(watchtest.Object("new@8")) {
			t.Fatal("a response was not stored")
		}
		expect(t, "store", content(i.Store()), []string{"new@8", "o@7"})

		handle(t, i, late.handle, HandlerOptions{})
		time.Sleep(50 * time.Second)
		expect(t, "early handler", early.take(),
			[]string{"ADDED - > o@5 initial", "MODIFIED o@5 > o@5 resync"})
		expect(t, "late handler", late.take(), []string{"ADDED - > o@5 initial"})

		close(more)
		synctest.Wait()
		expect(t, "early handler", early.take(), []string{"MODIFIED o@5 > o@7 watch"})
		expect(t, "store", content(i.Store()), []string{"new@8", "o@7"})

		time.Sleep(2 * time.Minute)
		expect(t, "late handler", late.take(), []string{
			"MODIFIED o@5 > o@7 watch", "DELETED o@9 > - watch",
			// The watch is past version 8 without the object, which readers have seen.
			"ADDED - > new@8 relist", "DELETED new@8 > - relist final state unknown",
		})
		expect(t, "store", content(i.Store()), nil)
	})
}

// TestCase25_ListThatIsOlderThanAWriteIsNotStale checks that the list is accepted, and that reads still
// see the write.
func TestCase25_ListThatIsOlderThanAWriteIsNotStale(t *testing.T) {
	i := New(watchtest.New(), Options{})
	sinkOf(i).Begin(true)
	sinkOf(i).Put(watchtest.Object("o@5"))
	sinkOf(i).Commit(wire.ParseVersion("5"), false)
	i.Assume(watchtest.Object("o@8"))

	sinkOf(i).Begin(false)
	if stale := sinkOf(i).Put(watchtest.Object("o@6")); stale {
		t.Error("a list newer than the watch is stale")
	}
	sinkOf(i).Commit(wire.ParseVersion("7"), false)
	expect(t, "store", content(i.Store()), []string{"o@8"})

	sinkOf(i).Apply(watch.EventDeleted, watchtest.Object("o@9"))
	sinkOf(i).Advance(wire.ParseVersion("9"))
	expect(t, "store", content(i.Store()), nil)
}

// The response to an earlier write arrives after Apply has deleted the object,
// but before Advance has raised the version of the store.
func TestCase25_NoResponseIsStoredWhileADeletionIsApplied(t *testing.T) {
	i := New(watchtest.New(), Options{})
	sinkOf(i).Begin(true)
	for _, text := range []string{"o@5", "p@4"} {
		sinkOf(i).Put(watchtest.Object(text))
	}
	sinkOf(i).Commit(wire.ParseVersion("5"), false)

	sinkOf(i).Apply(watch.EventDeleted, watchtest.Object("o@9"))
	if i.Assume(watchtest.Object("o@7")) {
		t.Error("a response from before the deletion was stored")
	}

	sinkOf(i).Advance(wire.ParseVersion("9"))
	expect(t, "store", content(i.Store()), []string{"p@4"})
}

func TestAssume_endsIfAWorkingWatchNeverConfirmsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(), Options{})
		w := sinkOf(i)
		w.Begin(true)
		w.Put(watchtest.Object("o@5"))
		w.Commit(wire.ParseVersion("5"), false)
		i.Assume(watchtest.Object("foreign@900"))
		isBelieved := func() bool { return i.Store().Len() == 2 && i.HasCaughtUp() }

		time.Sleep(24 * time.Hour)
		w.Advance(wire.ParseVersion("6"))
		if !isBelieved() {
			t.Error("an outage has ended the assumption")
		}

		for range 10 {
			time.Sleep(time.Minute)
			w.Advance(wire.ParseVersion("6"))
		}
		if isBelieved() {
			t.Error("the assumption has outlasted ten bookmarks")
		}
	})
}
