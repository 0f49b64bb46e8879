package informer

import (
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
