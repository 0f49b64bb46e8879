package soak

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// episode runs one random history and checks the final state.
func episode(t *testing.T, seed uint64) report {
	w := newWorld(t, seed)
	followers := newFollowers(t, w, seed)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, f := range followers {
		running.Go(func() { _ = f.informer.Run(ctx) })
	}

	for n := range *changes {
		w.change(n)
		if w.rng.IntN(12) == 0 {
			w.fault()
		}
		if seed%4 == 0 && w.rng.IntN(300) == 0 {
			w.renumber()
		}
		switch {
		case w.rng.IntN(400) == 0: // longer than the timeouts
			time.Sleep(11 * time.Minute)
		case w.rng.IntN(3) == 0:
			time.Sleep(time.Duration(w.rng.IntN(1500)) * time.Millisecond)
		}
	}

	w.settle()
	synctest.Sleep(2 * time.Hour)
	result := check(t, w, followers)

	cancel()
	running.Wait()
	return result
}

// newFollowers returns informers with different lists and selections.
func newFollowers(t *testing.T, w *world, seed uint64) []*follower {
	client, err := kube.New(w.server.Config(), kube.Options{ResponseTimeout: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.CloseIdle)
	kind, err := client.Resolve(t.Context(), "configmaps")
	if err != nil {
		t.Fatal(err)
	}

	// Every fourth episode renumbers the server's versions, so they may go back.
	strict := seed%4 != 0

	all := &follower{name: "all", selects: func(watch.Key, truth) bool { return true }}
	all.informer = informer.New(
		listwatch.New(client, kind, listwatch.Options{}),
		informer.Options{Reflector: reflectorOptions(false)},
	)
	all.handle(t, "quick", 0, strict, informer.HandlerOptions{MaxPending: 1 << 16})
	all.handle(t, "slow", 3*time.Second, strict,
		informer.HandlerOptions{MaxPending: -1, Resync: 10 * time.Minute})

	one := &follower{
		name:    "one namespace, listed as JSON",
		selects: func(k watch.Key, _ truth) bool { return k.Namespace == "default" },
	}
	one.informer = informer.New(
		listwatch.New(client, kind, listwatch.Options{Namespace: "default", JSON: true}),
		informer.Options{Reflector: reflectorOptions(true)},
	)
	one.handle(t, "quick", 0, strict, informer.HandlerOptions{MaxPending: 1 << 16})

	red := &follower{name: "red", selects: func(_ watch.Key, o truth) bool { return o.team == "red" }}
	red.informer = informer.New(
		listwatch.New(client, kind, listwatch.Options{LabelSelector: "team=red"}),
		informer.Options{Reflector: reflectorOptions(false)},
	)
	red.handle(t, "busy", 50*time.Millisecond, strict,
		informer.HandlerOptions{MaxPending: 3, Resync: time.Minute})

	return []*follower{all, one, red}
}

// reflectorOptions returns options with small pages and short backoffs.
func reflectorOptions(noStreaming bool) reflector.Options {
	return reflector.Options{NoStreaming: noStreaming, PageSize: 7, MaxBackoff: 5 * time.Second}
}

// check compares stores and handlers with the model.
func check(t *testing.T, w *world, followers []*follower) report {
	result := report{changes: *changes, faults: w.faults, met: w.server.FaultsMet()}
	for _, f := range followers {
		checkStore(t, w, f)
		for _, fold := range f.folds {
			result.events += checkFold(t, f, fold)
		}
		result.count(f.informer.Status().Reflector.Counts)
	}
	return result
}

func checkStore(t *testing.T, w *world, f *follower) {
	got := map[watch.Key]truth{}
	for o := range f.informer.Store().All() {
		m, err := codec.As[corev1.ConfigMap](o)
		if err != nil {
			t.Errorf("%s: %v", f.name, err)
			continue
		}
		got[o.Key()] = truth{n: m.Data["n"], team: m.Labels["team"], uid: string(m.UID)}
	}

	for k, want := range w.truth {
		if f.selects(k, want) && got[k] != want {
			t.Errorf("%s: store has %+v of %s; the server has %+v", f.name, got[k], k, want)
		}
	}
	for k, o := range got {
		if want, ok := w.truth[k]; !ok || !f.selects(k, want) {
			t.Errorf("%s: store has %+v of %s, which the server does not have", f.name, o, k)
		}
	}

	if t.Failed() {
		t.Logf("%s: %+v", f.name, f.informer.Status())
	}
}

// checkFold compares the result of a handler's events with the store. It returns the number of
// events.
func checkFold(t *testing.T, f *follower, fold *fold) (events int) {
	fold.mu.Lock()
	defer fold.mu.Unlock()
	for n, problem := range fold.problems {
		if n < 5 {
			t.Errorf("%s: %s", fold.name, problem)
		}
	}

	if n := f.informer.Store().Len(); n != len(fold.objects) {
		t.Errorf("%s: events lead to %d objects; the store has %d", fold.name, len(fold.objects), n)
	}
	for k, last := range fold.objects {
		if o, ok := f.informer.Store().Get(k); !ok || !o.Equal(last) {
			t.Errorf("%s: events lead to %s; the store has %v", fold.name, last, o)
		}
	}
	return fold.events
}
