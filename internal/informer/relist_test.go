package informer

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/reflector/restore"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

// TestInformer_restoresDeletedObjectsOnlyFromACompleteList checks lists that
// contain a deleted object. Handlers must not get it before the list is
// complete.
func TestInformer_restoresDeletedObjectsOnlyFromACompleteList(t *testing.T) {
	start := []string{"ADDED - > a@5 initial", "ADDED - > b@9 initial", "DELETED a@11 > - watch"}
	for _, test := range []struct {
		name   string
		last   watchtest.Answer
		events []string
		store  []string
	}{
		{
			"not in the complete list",
			watchtest.List("12", "b@9"),
			nil,
			[]string{"b@9"},
		},
		{
			"restored server",
			watchtest.List("10", "b@9", "a@5"),
			[]string{"ADDED - > a@5 relist"},
			[]string{"a@5", "b@9"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := watchtest.New(
					watchtest.Stream("9", []string{"a@5", "b@9"},
						watchtest.Deleted("a@11"), watchtest.Error(watcherr.Expired)),
					watchtest.Watch(watchtest.Added("b@9"), watchtest.Added("a@5")).
						ThenEnd(io.EOF), // unfinished
					watchtest.List("9", "a@5", "b@9"), // older than asked for
					watchtest.Watch(watchtest.Added("a@5"), watchtest.Added("b@9"),
						watchtest.Modified("c@10")).ThenEnd(io.EOF),
					test.last,
					watchtest.Watch())
				i := New(source, Options{})
				var l recorder
				handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
				run(t, i)
				time.Sleep(time.Minute)

				expect(t, "requests", source.Requests(), []string{
					`watch rv="" initial`,
					`watch rv="11" initial`,
					`list rv="11"`,
					`watch rv="" initial`,
					`list rv="" limit=500`,
					`watch rv="` + test.last.Meta.ResourceVersion + `"`,
				})
				expect(t, "events", l.take(), append(start[:3:3], test.events...))
				expect(t, "store", content(i.Store()), test.store)
			})
		})
	}
}

// TestInformer_acceptsNoOlderListAfterAnUnfinishedOne checks the list after one that broke. The server has
// shown the changes in the first one, so the next must not be older.
func TestInformer_acceptsNoOlderListAfterAnUnfinishedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(
			watchtest.Stream("9", []string{"a@5", "b@9"}, watchtest.Error(watcherr.Expired)),
			watchtest.Watch(watchtest.Added("a@5"), watchtest.Added("b@12"), watchtest.Deleted("a@13")).
				ThenEnd(io.EOF),
			watchtest.List("15", "b@12", "c@15").ThenEnd(&watcherr.Error{Type: watcherr.Unavailable}),
			watchtest.List("13", "b@12"), // from another server, which is behind
			watchtest.List("15", "b@12", "c@15"),
			watchtest.Watch())
		i := New(source, Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
		run(t, i)
		time.Sleep(time.Minute)

		expect(t, "requests", source.Requests(), []string{
			`watch rv="" initial`,
			`watch rv="9" initial`,
			`list rv="13"`,
			`list rv="15"`,
			`list rv="" limit=500`,
			`watch rv="15"`,
		})
		expect(t, "events", l.take(), []string{
			"ADDED - > a@5 initial",
			"ADDED - > b@9 initial",
			"DELETED a@5 > - relist final state unknown",
			"MODIFIED b@9 > b@12 relist",
			"ADDED - > c@15 relist",
		})
	})
}

// The items of a relist are held back until the list is complete. Here, events
// change some of them before that.
func TestStoreSink_appliesChangesOfHeldItemsDuringAList(t *testing.T) {
	i := New(watchtest.New(), Options{})
	var l recorder
	r := handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
	sinkOf(i).Begin(true)
	sinkOf(i).Commit(wire.ParseVersion("20"), false)

	sinkOf(i).Begin(false)
	for _, text := range []string{"a@5", "b@6", "c@7", "d/D1@8", "new@21"} {
		if sinkOf(i).Put(watchtest.Object(text)) {
			t.Errorf("%s is stale before the end of the list", text)
		}
	}

	// The events for a@14 and d/D0@3 are older than what is held, so they are
	// ignored.
	sinkOf(i).Apply(watch.EventModified, watchtest.Object("a@15"))
	sinkOf(i).Apply(watch.EventModified, watchtest.Object("a@14"))
	sinkOf(i).Apply(watch.EventDeleted, watchtest.Object("b@16"))
	sinkOf(i).Apply(watch.EventModified, watchtest.Object("c@22"))
	sinkOf(i).Apply(watch.EventDeleted, watchtest.Object("d/D0@3"))
	expect(t, "store", content(i.Store()), nil)

	sinkOf(i).Commit(wire.ParseVersion("22"), false)
	expect(t, "store", content(i.Store()), []string{"a@15", "c@22", "d/D1@8", "new@21"})
	if n := r.Status().Pending; n != 4 {
		t.Errorf("%d events wait for the handler; want one for each object", n)
	}
}

func TestFirstList_leavesNothingIfItBreaksOff(t *testing.T) {
	i := New(watchtest.New(), Options{})
	sinkOf(i).Begin(true)
	sinkOf(i).Put(watchtest.Object("a@5"))

	sinkOf(i).Begin(true)
	sinkOf(i).Put(watchtest.Object("b@8"))
	expect(t, "store", content(i.Store()), nil)

	sinkOf(i).Commit(wire.ParseVersion("8"), false)
	expect(t, "store", content(i.Store()), []string{"b@8"})
}

// list passes a consistent list to an informer that does not run.
func list(i *Informer, version string, objects ...string) {
	sinkOf(i).Begin(true)
	for _, text := range objects {
		sinkOf(i).Put(watchtest.Object(text))
	}
	sinkOf(i).Commit(wire.ParseVersion(version), false)
}

// An index function runs in the middle of a relist, so it can play a concurrent
// reader and writer.
func TestRelist_isOneStepForReaders(t *testing.T) {
	i := New(watchtest.New(), Options{})
	list(i, "3", "a@1", "b@2", "c@3")

	calls := 0
	err := i.AddIndex("reader", func(dst []string, _ *wire.Object) ([]string, error) {
		calls++
		expect(t, "store during the list", content(i.Store()), []string{"a@1", "b@2", "c@3"})
		return append(dst, "all"), nil
	})
	if err != nil {
		t.Fatal(err)
	}

	list(i, "9", "c@7", "d@8", "e@9")
	expect(t, "store", content(i.Store()), []string{"c@7", "d@8", "e@9"})
	if calls != 6 {
		t.Errorf("%d calls of the index function; want one for each version", calls)
	}
}

// takeEvents empties the FIFO of a handler whose informer does not run. It
// writes each event as "old>new", with "-" for no object.
func takeEvents(t *testing.T, h *Handler) string {
	var events []string
	for h.fifo.Len() > 0 {
		e, _ := h.fifo.Pop(t.Context())
		if e.Type != delta.Mark {
			events = append(events, watchtest.Text(e.Old)+">"+watchtest.Text(e.New))
		}
	}
	return strings.Join(events, " ")
}

func TestRelist_deliversDeletionsThenSkippedStatesThenCurrentOnes(t *testing.T) {
	for _, test := range []struct{ name, known, written, listed, want string }{
		{"no writes", "z@1 y@2 m@3", "", "n@12 m@11", "y@2>- z@1>- ->n@12 m@3>m@11"},
		{"created again", "z/U1@1", "", "a@12 z/U2@13", "z/U1@1>- ->a@12 ->z/U2@13"},
		{"a listed write", "a@1", "a@11", "a@11", "a@1>a@11"},
		{"a dead object", "old@1", "z@11 b@13", "b@13", "old@1>- ->z@11 z@11>- ->b@13"},
		{"changed, then deleted", "z@1", "z@11 a@13", "a@14", "z@1>z@11 z@11>- ->a@13 a@13>a@14"},
		{"keys in turn", "", "b@11 a@12 b@13", "a@14 b@15", "->b@11 ->a@12 b@11>b@13 a@12>a@14 b@13>b@15"},
		{"one name twice", "", "a/U1@11 b@13 a/U2@15", "",
			"->a/U1@11 a/U1@11>- ->b@13 b@13>- ->a/U2@15 a/U2@15>-"},
	} {
		i := New(watchtest.New(), Options{})
		h := handle(t, i, func(Event) {}, HandlerOptions{})
		list(i, "10", strings.Fields(test.known)...)
		takeEvents(t, h)

		for text := range strings.FieldsSeq(test.written) {
			i.Assume(watchtest.Object(text))
		}
		list(i, "20", strings.Fields(test.listed)...)
		if got := takeEvents(t, h); got != test.want {
			t.Errorf("%s:\ngot  %s\nwant %s", test.name, got, test.want)
		}
	}
}

func TestRelist_reportsMissedChangesOnlyAfterALongOutage(t *testing.T) {
	for writes, want := range map[int]string{3: "3 updates, missed: false", 500: "16 updates, missed: true"} {
		synctest.Test(t, func(t *testing.T) {
			expired := watchtest.Error(watcherr.Expired)
			expired.Wait = time.Second
			last := fmt.Sprint(1 + writes)
			i := New(watchtest.New(
				watchtest.Stream("1", []string{"a@1"}, expired),
				watchtest.Stream(last, []string{"a@" + last}),
			), Options{})

			var events recorder
			var hasMissed atomic.Bool
			handle(t, i, events.handle, HandlerOptions{OnMissedChanges: func() { hasMissed.Store(true) }})
			run(t, i)
			synctest.Wait()
			events.take()

			for n := range writes {
				i.Assume(watchtest.Object(fmt.Sprint("a@", 2+n)))
			}
			time.Sleep(time.Minute)
			if got := fmt.Sprint(len(events.take()), " updates, missed: ", hasMissed.Load()); got != want {
				t.Errorf("%d writes: %s; want %s", writes, got, want)
			}
		})
	}
}

// The server was restored from a backup, so the objects of its list are older than the store's.
func TestStoreSink_replacesNewerObjectsAtTheEndOfAConsistentList(t *testing.T) {
	i := New(watchtest.New(), Options{})
	var l recorder
	r := handle(t, i, l.handle, HandlerOptions{MaxPending: 100})

	sinkOf(i).Begin(true)
	before := []string{"a@20", "b@20", "c@20", "d@20", "e@20"}
	for _, text := range before {
		sinkOf(i).Put(watchtest.Object(text))
	}
	sinkOf(i).Commit(wire.ParseVersion("20"), false)

	// The first of these two lists breaks off, and must change nothing.
	for _, end := range []bool{false, true} {
		sinkOf(i).Begin(true)
		for _, text := range []string{"a@1", "b@2", "c@3", "d/D2@4", "e@5"} {
			if !sinkOf(i).Put(watchtest.Object(text)) {
				t.Errorf("%s is not stale", text)
			}
		}
		expect(t, "store before the end", content(i.Store()), before)
		if !end {
			continue
		}

		sinkOf(i).Apply(watch.EventModified, watchtest.Object("b@6"))
		sinkOf(i).Apply(watch.EventModified, watchtest.Object("b@7"))
		sinkOf(i).Apply(watch.EventDeleted, watchtest.Object("c@8"))
		sinkOf(i).Apply(watch.EventModified, watchtest.Object("e@20"))
		sinkOf(i).Commit(wire.ParseVersion("9"), false)
	}

	expect(t, "store", content(i.Store()), []string{"a@1", "b@7", "d/D2@4", "e@20"})
	if n := r.Status().Pending; n != 5+5 {
		t.Errorf("%d events wait for the handler; want 5, one each for a, b and c, and two for d", n)
	}
}

func TestRelist_isNotStaleBecauseAnEarlierOneWas(t *testing.T) {
	i := New(watchtest.New(), Options{})
	list(i, "20", "a@20")
	sinkOf(i).Begin(false)
	if !sinkOf(i).Put(watchtest.Object("a@5")) {
		t.Fatal("a@5 is not stale")
	}

	sinkOf(i).Begin(true)
	if sinkOf(i).Put(watchtest.Object("a@21")) {
		t.Error("a@21 is stale in the next list")
	}
}

// The objects of a real reader are borrowed, unlike those of watchtest, so the
// next event overwrites them.
func TestRelist_keepsTheFinalStateOfADeletionDuringTheList(t *testing.T) {
	i := New(watchtest.New(), Options{})
	h := handle(t, i, func(Event) {}, HandlerOptions{})
	list(i, "10", "a/A@1")
	takeEvents(t, h)

	const body = `{"type":"DELETED","object":{"metadata":{"namespace":"ns","name":"a","uid":"A","resourceVersion":"11"}}}
{"type":"ADDED","object":{"metadata":{"namespace":"ns","name":"b","uid":"B","resourceVersion":"12"}}}
`
	reader := wire.NewWatchReader(strings.NewReader(body), wire.JSON, wire.Options{})

	sinkOf(i).Begin(true)
	sinkOf(i).Put(watchtest.Object("a/A@1"))
	for range 2 {
		e, err := reader.Next()
		if err != nil {
			t.Fatal(err)
		}
		sinkOf(i).Apply(watch.EventType(e.Type), e.Object)
	}
	sinkOf(i).Commit(wire.ParseVersion("12"), false)

	expect(t, "store", content(i.Store()), []string{"b/B@12"})
	if got, want := takeEvents(t, h), "a/A@11>- ->b/B@12"; got != want {
		t.Errorf("events %s; want %s", got, want)
	}
}

func TestRelist_endsAPendingWriteOnlyIfItIsConsistent(t *testing.T) {
	i := New(watchtest.New(), Options{})
	list(i, "10")
	write := i.AddPendingWrite(PendingWrite{Key: watchtest.Key("a")})

	sinkOf(i).Begin(true) // breaks off
	sinkOf(i).Begin(false)
	sinkOf(i).Commit(wire.ParseVersion("11"), false)
	if write.hasEnded() {
		t.Error("a list that may be outdated has ended the wait")
	}

	list(i, "12", "a@12")
	if !write.hasEnded() {
		t.Error("a consistent list has not ended the wait")
	}
}

func TestOnMissedChanges_reportsThatAMissingKindIsNowForbidden(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forbidden := watchtest.Refuse(watcherr.Forbidden)
		source := watchtest.New(append(gone(3), slices.Repeat([]watchtest.Answer{forbidden}, 100)...)...)
		i := New(source, Options{Optional: true})
		var calls atomic.Int32
		handle(t, i, func(Event) {}, HandlerOptions{OnMissedChanges: func() { calls.Add(1) }})
		run(t, i)

		time.Sleep(5 * time.Minute)
		if n := calls.Load(); n != 1 {
			t.Errorf("%d calls; want one, when the reason changes", n)
		}
	})
}

func TestRelist_isStaleOnlyIfItHasARemovedObject(t *testing.T) {
	i := New(watchtest.New(), Options{})
	list(i, "10", "a/A@5")
	i.AssumeRemoval(watchtest.Key("a"), "A", 5)

	sinkOf(i).Begin(false)
	if stale := sinkOf(i).Put(watchtest.Object("a/A@5")); !stale {
		t.Error("a list with the removed object is not stale")
	}

	sinkOf(i).Begin(true)
	if stale := sinkOf(i).Put(watchtest.Object("b@12")); stale {
		t.Error("the next list is stale without that object")
	}
}

func TestRelist_reportsARestoreIfAConsistentListGoesBack(t *testing.T) {
	for _, test := range []struct {
		name, version, object string
		wentBack              bool
	}{
		{"newer state", "20", "a@15", false},
		{"older list", "9", "a@5", true},
		{"older object", "20", "a@4", true},
		{"removed object", "20", "b/B@6", true},
	} {
		for _, isConsistent := range []bool{false, true} {
			var restores restore.Notifier
			isReported := false
			restores.Listen(func() { isReported = true })
			i := New(watchtest.New(), Options{Restores: &restores})
			list(i, "10", "a@5", "b/B@6")
			i.AssumeRemoval(watchtest.Key("b"), "B", 6)

			sinkOf(i).Begin(isConsistent)
			sinkOf(i).Put(watchtest.Object(test.object))
			sinkOf(i).Commit(wire.ParseVersion(test.version), false)
			if want := test.wentBack && isConsistent; isReported != want {
				t.Errorf("%s, consistent %t: reported = %t; want %t",
					test.name, isConsistent, isReported, want)
			}
		}
	}
}

func TestOnMissedChanges_reportsThatARemovedObjectIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expired := watchtest.Error(watcherr.Expired)
		expired.Wait = time.Second
		i := New(watchtest.New(
			watchtest.Stream("10", []string{"a/A@5"}, expired),
			watchtest.Stream("20", []string{"a/A@5"}), // rejected as stale
			watchtest.Stream("20", []string{"a/A@5"}),
		), Options{})
		var calls atomic.Int32
		handle(t, i, func(Event) {}, HandlerOptions{OnMissedChanges: func() { calls.Add(1) }})
		run(t, i)
		synctest.Wait()

		i.AssumeRemoval(watchtest.Key("a"), "A", 5)
		time.Sleep(time.Minute)
		expect(t, "store", content(i.Store()), []string{"a/A@5"})
		if n := calls.Load(); n != 1 {
			t.Errorf("%d calls; want one", n)
		}
	})
}

func TestFirstList_deliversSkippedWritesBeforeTheirSuccessors(t *testing.T) {
	i := New(watchtest.New(), Options{})
	h := handle(t, i, func(Event) {}, HandlerOptions{})
	sinkOf(i).Begin(true)
	i.Assume(watchtest.Object("a@5"))
	sinkOf(i).Put(watchtest.Object("b@7"))
	sinkOf(i).Commit(wire.ParseVersion("10"), false)

	if got, want := takeEvents(t, h), "->a@5 a@5>- ->b@7"; got != want {
		t.Errorf("events %s; want %s", got, want)
	}
}

func TestRelist_copiesBorrowedObjects(t *testing.T) {
	i := New(watchtest.New(), Options{})
	list(i, "10")

	sinkOf(i).Begin(true)
	for object := range borrowed(t, "a@11", "b@12") {
		sinkOf(i).Put(object)
	}
	sinkOf(i).Commit(wire.ParseVersion("12"), false)
	expect(t, "store", content(i.Store()), []string{"a@11", "b@12"})
}
