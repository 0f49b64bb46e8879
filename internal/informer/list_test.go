package informer

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

// TestInformer_restoresDeletedObjectsOnlyFromACompleteList checks lists that contain a deleted object. Handlers must
// not get it before the list is complete.
func TestInformer_restoresDeletedObjectsOnlyFromACompleteList(t *testing.T) {
	start := []string{"ADDED - > a@5 initial", "ADDED - > b@9 initial", "DELETED a@11 > - watch"}
	for _, test := range []struct {
		name   string
		last   watchtest.Answer
		events []string
		store  []string
	}{
		{"not in the complete list", watchtest.List("12", "b@9"), nil, []string{"b@9"}},
		{"restored server", watchtest.List("10", "b@9", "a@5"), []string{"ADDED - > a@5 relist"}, []string{"a@5", "b@9"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := watchtest.New(
					watchtest.Stream("9", []string{"a@5", "b@9"}, watchtest.Deleted("a@11"), watchtest.Error(watch.ErrorExpired)),
					watchtest.Watch(watchtest.Added("b@9"), watchtest.Added("a@5")).ThenEnd(io.EOF), // unfinished
					watchtest.List("9", "a@5", "b@9"), // older than asked for
					watchtest.Watch(watchtest.Added("a@5"), watchtest.Added("b@9"), watchtest.Modified("c@10")).ThenEnd(io.EOF),
					test.last,
					watchtest.Watch())
				i := New(source, Options{})
				var l recorder
				handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
				run(t, i)
				time.Sleep(time.Minute)
				expect(t, "requests", source.Requests(), []string{`watch rv="" initial`,
					`watch rv="11" initial`, `list rv="11"`, `watch rv="" initial`, `list rv="" limit=500`, `watch rv="` + test.last.Meta.ResourceVersion + `"`})
				expect(t, "events", l.take(), append(start[:3:3], test.events...))
				expect(t, "store", content(i.Store()), test.store)
			})
		})
	}
}

// TestInformer_acceptsNoOlderListAfterAnUnfinishedOne checks the list after one that broke. Handlers already know the
// changes in the first one, so the next must not be older.
func TestInformer_acceptsNoOlderListAfterAnUnfinishedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(
			watchtest.Stream("9", []string{"a@5", "b@9"}, watchtest.Error(watch.ErrorExpired)),
			watchtest.Watch(watchtest.Added("a@5"), watchtest.Added("b@12"), watchtest.Deleted("a@13")).ThenEnd(io.EOF),
			watchtest.List("15", "b@12", "c@15").ThenEnd(&watch.Error{Type: watch.ErrorUnavailable}),
			watchtest.List("13", "b@12"), // from another server, which is behind
			watchtest.List("15", "b@12", "c@15"),
			watchtest.Watch())
		i := New(source, Options{})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 100})
		run(t, i)
		time.Sleep(time.Minute)
		expect(t, "requests", source.Requests(), []string{`watch rv="" initial`,
			`watch rv="9" initial`, `list rv="13"`, `list rv="15"`, `list rv="" limit=500`, `watch rv="15"`})
		expect(t, "events", l.take(), []string{"ADDED - > a@5 initial", "ADDED - > b@9 initial",
			"MODIFIED b@9 > b@12 relist", "DELETED a@13 > - watch", "ADDED - > c@15 relist"})
	})
}

// Items that are older than the store are held until the list is complete. Here they change before.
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
	expect(t, "store", content(i.Store()), []string{"new@21"})
	sinkOf(i).Apply(watch.EventModified, watchtest.Object("a@15"))
	sinkOf(i).Apply(watch.EventModified, watchtest.Object("a@14"))
	sinkOf(i).Apply(watch.EventDeleted, watchtest.Object("b@16"))
	sinkOf(i).Apply(watch.EventModified, watchtest.Object("c@22"))
	sinkOf(i).Apply(watch.EventDeleted, watchtest.Object("d/D0@3"))
	expect(t, "store", content(i.Store()), []string{"c@22", "new@21"})
	sinkOf(i).Commit(wire.ParseVersion("22"), false)
	expect(t, "store", content(i.Store()), []string{"a@15", "c@22", "d/D1@8", "new@21"})
	if n := r.Status().Pending; n != 4 {
		t.Errorf("%d events wait for the handler; want one for each object", n)
	}
}

// A store has no version before its first complete list.
func TestStoreSink_keepsADeletionFromBeforeTheFirstCompleteList(t *testing.T) {
	i := New(watchtest.New(), Options{})
	sinkOf(i).Begin(true)
	sinkOf(i).Put(watchtest.Object("a@5"))
	sinkOf(i).Apply(watch.EventDeleted, watchtest.Object("a@7"))
	for range 2 {
		sinkOf(i).Begin(true)
		sinkOf(i).Put(watchtest.Object("a@5"))
		sinkOf(i).Put(watchtest.Object("b@8"))
		expect(t, "store", content(i.Store()), []string{"b@8"})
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
	if n := r.Status().Pending; n != 5+4 {
		t.Errorf("%d events wait for the handler; want 5 and one each for a, b, c and d", n)
	}
}
