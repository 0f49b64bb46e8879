package untyped

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/protocol"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

// slowSource answers each watch after a second. It follows one script for all namespaces.
type slowSource struct{ protocol.Source }

func (s slowSource) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	time.Sleep(time.Second)
	return s.Source.Watch(ctx, o)
}

func (s slowSource) InNamespace(string) protocol.Source { return s }
func (s slowSource) Empty() protocol.Source             { return s }
func (s slowSource) Namespaced() bool                   { return true }

func TestScope_listsAShardThatEntersDuringTheFirstList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scope := NewScope(ScopeOptions{PartOf: func(namespace string) string { return "shard of " + namespace }})
		scope.Set([]string{"shard of a"})
		i := NewScoped(slowSource{watchtest.New(watchtest.Stream("5", nil), watchtest.Stream("6", nil))}, scope, Options{})
		run(t, i)
		synctest.Wait()
		scope.SetBeforeRefresh([]string{"shard of a", "shard of b"})
		time.Sleep(time.Minute)
		if _, err := i.BeginRead("b"); err != nil || !chans.IsClosed(i.Synced()) {
			t.Errorf("BeginRead: %v, synced: %t; want a synced informer with the shard", err, chans.IsClosed(i.Synced()))
		}
	})
}

func TestBeginReadAll_keepsThePartsUntilItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scope := NewScope(ScopeOptions{})
		scope.Set([]string{"a"})
		i := NewScoped(slowSource{watchtest.New(watchtest.Stream("5", nil))}, scope, Options{})
		run(t, i)
		time.Sleep(time.Minute)
		end, err := i.BeginReadAll()
		if err != nil {
			t.Fatal(err)
		}
		scope.Set(nil)
		synctest.Wait()
		expect(t, "parts during the read", i.Parts(), []string{"a"})
		end()
		synctest.Wait()
		expect(t, "parts after it", i.Parts(), nil)
	})
}

func TestRefreshTogether_waitsLongerIfTheCallsComeSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("5", nil), watchtest.Stream("6", nil), watchtest.Stream("7", nil)), Options{})
		run(t, i)
		synctest.Wait()
		for _, gap := range []time.Duration{200, 500, 1000, 0} {
			go func() { _ = i.RefreshTogether(t.Context()) }()
			time.Sleep(gap * time.Millisecond)
		}
		time.Sleep(gatherLimit)
		if relists := i.Status().Reflector.Counts.Relists; relists != 1 {
			t.Errorf("%d lists; want 1", relists)
		}
	})
}

func (slowSource) CanOmit(context.Context, watch.Key) (bool, error) { return false, nil }
