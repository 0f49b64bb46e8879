package informer

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/scope/placement"
	"github.com/gocampus/hark/internal/support/chans"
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

// letterShards has the namespace a in shard 0, b in shard 1, and so on.
type letterShards struct {
	mu      sync.Mutex
	held    []int
	changed chan struct{}
}

func (*letterShards) ShardOf(namespace string) int { return int(namespace[0] - 'a') }

func (s *letterShards) Held() ([]int, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held, s.changed
}

func (s *letterShards) take(shard int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = append(slices.Clip(s.held), shard)
	close(s.changed)
	s.changed = make(chan struct{})
}

func TestScope_listsAShardThatEntersDuringTheFirstList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shards := &letterShards{held: []int{0}, changed: make(chan struct{})}
		i := New(
			slowSource{watchtest.New(watchtest.Stream("5", nil), watchtest.Stream("6", nil))},
			Options{Scope: scope.Scope{Shards: shards}},
		)
		run(t, i)
		synctest.Wait()

		shards.take(1)
		time.Sleep(time.Minute)
		if _, err := i.BeginRead(t.Context(), Read{Key: watch.Key{Namespace: "b"}}); err != nil ||
			!chans.IsClosed(i.Synced()) {
			t.Errorf("BeginRead: %v, synced: %t; want a synced informer with the shard",
				err, chans.IsClosed(i.Synced()))
		}
	})
}

func TestBeginRead_keepsThePartsUntilItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := scope.NewNamespaceSet("of the test")
		set.Set([]string{"a"})
		i := New(
			slowSource{watchtest.New(watchtest.Stream("5", nil))},
			Options{Scope: scope.Scope{Namespaces: set}},
		)
		run(t, i)
		time.Sleep(time.Minute)

		end, err := i.BeginRead(t.Context(), Read{})
		if err != nil {
			t.Fatal(err)
		}
		set.Set(nil)
		synctest.Wait()
		expect(t, "parts during the read", i.Parts(), []string{"a"})

		end()
		synctest.Wait()
		expect(t, "parts after it", i.Parts(), nil)
	})
}

func TestScope_takesOneListForShardsThatEnterEverMoreSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shards := &letterShards{changed: make(chan struct{})}
		source := slowSource{watchtest.New(
			watchtest.Stream("5", nil), watchtest.Stream("6", nil), watchtest.Stream("7", nil),
		)}
		i := New(source, Options{Scope: scope.Scope{Shards: shards}})
		run(t, i)
		time.Sleep(5 * time.Second)

		// The shards enter one by one, with growing gaps in milliseconds.
		for shard, gap := range []time.Duration{200, 500, 1000, 0} {
			shards.take(shard)
			time.Sleep(gap * time.Millisecond)
		}
		time.Sleep(debounceLimit)
		if relists := i.Status().Reflector.Counts.Relists; relists != 1 || len(i.Unlisted()) > 0 {
			t.Errorf("%d lists, and %v are unlisted; want 1 for all", relists, i.Unlisted())
		}
	})
}

// missingSource is a kind that the server lacks.
type missingSource struct{}

func (missingSource) List(context.Context, protocol.ListOptions) (protocol.ListStream, error) {
	return nil, &watcherr.Error{Type: watcherr.NotFound, Code: 404}
}

func (missingSource) Watch(context.Context, protocol.WatchOptions) (protocol.Stream, error) {
	return nil, &watcherr.Error{Type: watcherr.NotFound, Code: 404}
}

// clusterSource is a cluster-scoped kind, so requests for a namespace get 404.
// It claims to be namespaced until isConfirmed is set.
type clusterSource struct {
	slowSource
	isConfirmed *atomic.Bool
}

func (clusterSource) InNamespace(string) protocol.Source { return missingSource{} }
func (s clusterSource) Namespaced() bool                 { return !s.isConfirmed.Load() }

func TestOnMissedChanges_reportsAnOptionalKindThatAnotherWatcherFinds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := scope.NewNamespaceSet("of the test")
		set.Set([]string{"a", "b"})
		source := clusterSource{slowSource{watchtest.New(watchtest.Stream("5", nil))}, new(atomic.Bool)}
		i := New(source, Options{Scope: scope.Scope{Namespaces: set}, Optional: true})

		var overflows atomic.Int32
		if _, err := i.Handle(func(Event) {}, HandlerOptions{
			OnMissedChanges: func() { overflows.Add(1) },
		}); err != nil {
			t.Fatal(err)
		}
		run(t, i)

		time.Sleep(time.Minute)
		set.Set([]string{"a"})
		time.Sleep(time.Minute)
		if i.Check(Read{Partial: true}) == nil || overflows.Load() != 0 {
			t.Fatalf("Check = %v after %d calls; want a missing kind, and no call",
				i.Check(Read{Partial: true}), overflows.Load())
		}

		// The wait stays below the idle timeout of 150 s, after which the end of
		// the script would count as a silent server.
		source.isConfirmed.Store(true)
		time.Sleep(2 * time.Minute)
		if i.Check(Read{Partial: true}) != nil || overflows.Load() != 1 {
			t.Errorf("Check = %v after %d calls; want the kind, and one call",
				i.Check(Read{Partial: true}), overflows.Load())
		}
	})
}

// manyNamespaces returns enough names for a shared watch. They do not include
// "ns", the namespace of watchtest's objects.
func manyNamespaces() (names []string) {
	for n := range placement.MaxOwnWatches + 1 {
		names = append(names, fmt.Sprint("ns-", n))
	}
	return names
}

func TestScope_keepsNoListedObjectOfANamespaceThatEntersLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := scope.NewNamespaceSet("of the test")
		set.Set(manyNamespaces())
		source := watchtest.New(
			watchtest.Stream("5", []string{"a@3", "b@4"}, watchtest.Deleted("a@6")),
			watchtest.List("6", "b@4"))
		i := New(slowSource{source}, Options{Scope: scope.Scope{Namespaces: set}})
		run(t, i)
		time.Sleep(5 * time.Second)

		set.Set(append(manyNamespaces(), "ns"))
		time.Sleep(5 * time.Second)
		expect(t, "store", content(i.Store()), []string{"b@4"})
	})
}

func TestScope_joinsAtTheVersionOfARestoredServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := scope.NewNamespaceSet("of the test")
		set.Set(manyNamespaces())
		source := watchtest.New(
			watchtest.Stream("20", nil, watchtest.Bookmark("21"), watchtest.Error(watcherr.Expired)),
			watchtest.Refuse(watcherr.Expired),
			watchtest.Stream("5", nil),
			watchtest.List("5", "a@4"))
		i := New(slowSource{source}, Options{Scope: scope.Scope{Namespaces: set}})
		run(t, i)
		time.Sleep(30 * time.Second)

		set.Set(append(manyNamespaces(), "ns"))
		time.Sleep(5 * time.Second)
		expect(t, "store", content(i.Store()), []string{"a@4"})
		if n := len(i.Watches()); n != 1 {
			t.Errorf("%d watches; want only the shared one", n)
		}
	})
}

// sharedOnlySource follows its script only for the watch of all namespaces.
// The watches of single namespaces stay silent.
type sharedOnlySource struct{ slowSource }

func (sharedOnlySource) InNamespace(string) protocol.Source { return watchtest.New() }

func TestScope_assumesWritesOnceAForbiddenWatchIsAllowedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := scope.NewNamespaceSet("of the test")
		set.Set(append(manyNamespaces(), "ns"))
		expired := watchtest.Error(watcherr.Expired)
		expired.Wait = 10 * time.Second
		source := watchtest.New(watchtest.Stream("5", nil, expired))
		i := New(sharedOnlySource{slowSource{source}}, Options{Scope: scope.Scope{Namespaces: set}})
		run(t, i)
		time.Sleep(5 * time.Second)

		// The pin keeps the namespace from moving to a watch of its own.
		unpin, ok := i.Pin("ns")
		if !ok {
			t.Fatal("the namespace is not readable")
		}
		defer unpin()
		source.Then(slices.Repeat([]watchtest.Answer{watchtest.Refuse(watcherr.Forbidden)}, 100)...)
		time.Sleep(time.Minute)
		if i.CanAssume("ns") {
			t.Fatal("the forbidden watch still takes writes")
		}

		source.Then(watchtest.Stream("7", nil))
		time.Sleep(2 * time.Minute)
		i.Assume(watchtest.Object("a@8"))
		expect(t, "store", content(i.Store()), []string{"a@8"})
	})
}

func TestScope_isIgnoredOnceAListShowsThatTheKindIsClusterScoped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := scope.NewNamespaceSet("of the test")
		set.Set(manyNamespaces())
		answer := watchtest.Stream("5", []string{"a@4"})
		source := clusterSource{slowSource{watchtest.New(answer, answer)}, new(atomic.Bool)}
		i := New(source, Options{Scope: scope.Scope{Namespaces: set}, Optional: true})
		run(t, i)
		synctest.Wait()

		source.isConfirmed.Store(true)
		time.Sleep(10 * time.Second)
		expect(t, "store", content(i.Store()), []string{"a@4"})
	})
}
