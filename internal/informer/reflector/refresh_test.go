package reflector

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

// discardSink is a Sink that keeps nothing.
type discardSink struct{}

func (discardSink) Begin(bool)                               {}
func (discardSink) Put(*wire.Object) bool                    { return false }
func (discardSink) Commit(wire.Version, bool)                {}
func (discardSink) Apply(watch.EventType, *wire.Object) bool { return true }
func (discardSink) Advance(wire.Version)                     {}
func (discardSink) Flush()                                   {}

func TestRefresh_returnsAfterAListWithAnUnreadableObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unreadable := watchtest.Step{Err: &watch.Error{Type: watch.ErrorBadObject}}
		list := watchtest.Watch(watchtest.Added("a@1"), unreadable, watchtest.InitialEnd("5"))
		r := New(watchtest.New(list, list), discardSink{}, Options{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go r.Run(ctx)
		if err := r.Refresh(ctx); err != nil {
			t.Fatal(err)
		}
	})
}
