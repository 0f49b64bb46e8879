package informer

import (
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

func TestApply_reportsEventsThatContradictTheStore(t *testing.T) {
	for _, test := range []struct {
		event   watch.EventType
		object  string
		follows bool
		store   []string
	}{
		{watch.EventModified, "o/U2@10", true, []string{"o/U2@10"}},
		{watch.EventModified, "o/U2@9", false, []string{"o/U2@9"}},
		{watch.EventModified, "o/U2@7", false, []string{"o/U2@9"}},
		{watch.EventAdded, "new@21", true, []string{"new@21", "o/U2@9"}},
		{watch.EventDeleted, "o/U2@21", true, nil},
		{watch.EventDeleted, "o/U1@8", false, []string{"o/U2@9"}},
		{watch.EventDeleted, "other@21", false, []string{"o/U2@9"}},
		{"RENAMED", "o/U2@21", true, []string{"o/U2@9"}},
		// These events are applied, but an earlier event is missing.
		{watch.EventAdded, "o/U2@21", false, []string{"o/U2@21"}},
		{watch.EventModified, "new@21", false, []string{"new@21", "o/U2@9"}},
		{watch.EventDeleted, "o/U3@21", false, nil},
		// The store had version 20 without this object, so it may have been deleted.
		{watch.EventAdded, "new@15", false, []string{"o/U2@9"}},
	} {
		t.Run(string(test.event)+" "+test.object, func(t *testing.T) {
			i := New(watchtest.New(), Options{})
			sinkOf(i).Begin(true)
			sinkOf(i).Put(watchtest.Object("o/U2@9"))
			sinkOf(i).Commit(wire.ParseVersion("20"), false)

			if follows := sinkOf(i).Apply(test.event, watchtest.Object(test.object)); follows != test.follows {
				t.Errorf("follows = %v; want %v", follows, test.follows)
			}
			expect(t, "store", content(i.Store()), test.store)
		})
	}
}

// sinkOf returns the sink of an informer of all namespaces that does not run.
func sinkOf(i *Informer) reflector.Sink {
	i.parts.step(i.parts.followScope)
	return i.parts.watchers[placement.Shared]
}

// borrowed yields objects from a real reader, so each overwrites the one before.
func borrowed(t *testing.T, texts ...string) iter.Seq[*wire.Object] {
	const event = `{"type":"ADDED","object":{"metadata":` +
		`{"namespace":"ns","name":%q,"uid":%q,"resourceVersion":"%d"}}}` + "\n"
	var body strings.Builder
	for _, text := range texts {
		o := watchtest.Object(text)
		fmt.Fprintf(&body, event, o.Key().Name, o.UID(), o.Version().Number())
	}

	return func(yield func(*wire.Object) bool) {
		reader := wire.NewWatchReader(strings.NewReader(body.String()), wire.JSON, wire.Options{})
		for range texts {
			e, err := reader.Next()
			if err != nil {
				t.Fatal(err)
			}
			if !yield(e.Object) {
				return
			}
		}
	}
}

func TestApply_copiesTheBorrowedFinalStateOfADeletion(t *testing.T) {
	i := New(watchtest.New(), Options{})
	h := handle(t, i, func(Event) {}, HandlerOptions{})
	list(i, "10", "a@1", "b@2")
	takeEvents(t, h)

	for object := range borrowed(t, "a@11", "b@12") {
		sinkOf(i).Apply(watch.EventDeleted, object)
	}
	if got, want := takeEvents(t, h), "a@11>- b@12>-"; got != want {
		t.Errorf("events %s; want %s", got, want)
	}
}

func TestApply_givesTheFinalStateOnlyToTheLastDeletion(t *testing.T) {
	i := New(watchtest.New(), Options{})
	h := handle(t, i, func(Event) {}, HandlerOptions{})
	list(i, "10", "a@1")
	takeEvents(t, h)

	// The object leaves the selection and returns, but the watch skips both.
	i.AssumeAbsence(watchtest.Key("a"), 11)
	i.Assume(watchtest.Object("a@12"))
	sinkOf(i).Apply(watch.EventDeleted, watchtest.Object("a@13"))
	if got, want := takeEvents(t, h), "a@1>- ->a@12 a@13>-"; got != want {
		t.Errorf("events %s; want %s", got, want)
	}
}
