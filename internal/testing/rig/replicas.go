package rig

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/replicas"
)

// ReplicaGroup runs replicas of one controller, and measures how long its work
// stalls. The controller reconciles a ConfigMap in each of several namespaces.
// Each reconcile also reads Secrets, so it needs the caches of both kinds.
type ReplicaGroup struct {
	t       *testing.T
	rig     Rig
	options replicas.Options

	mu sync.Mutex
	// round counts the calls of changeAll, and is stored in each ConfigMap.
	round int
	// pending has the keys that no reconcile has seen in the current round.
	pending map[hark.Key]bool
	// restarts counts the replicas that have ended because they lost a Lease.
	restarts int
}

// groupObjects is the number of ConfigMaps, and of their namespaces.
const groupObjects = 8

// NewReplicaGroup creates the objects, but starts no replica yet. Of the options,
// only those that concern shards need to be set.
func NewReplicaGroup(t *testing.T, r Rig, o replicas.Options) *ReplicaGroup {
	o.Namespace = "default"
	o.Name = "group"
	o.Logger = Quiet
	g := &ReplicaGroup{t: t, rig: r, options: o, pending: map[hark.Key]bool{}}

	for i := range groupObjects {
		Must(t, r.Put(&corev1.Namespace{Name: fmt.Sprint("team-", i)}))
	}
	g.changeAll()
	return g
}

// Start starts a replica whose requests pass through network. It runs until stop
// is called or the test ends, and is restarted if it loses its Lease.
func (g *ReplicaGroup) Start(network flaky.Interceptor) (stop func() error) {
	r := g.rig.Through(network)
	return Start(g.t, RunFunc(func(ctx context.Context) error {
		for restarts := 0; ; restarts++ {
			err := g.run(ctx, r)
			if !errors.Is(err, replicas.ErrLeaseLost) {
				return err
			}

			g.mu.Lock()
			g.restarts++
			g.mu.Unlock()
			if sleep.For(ctx, RestartPause(restarts)) != nil {
				return err
			}
		}
	}))
}

// RestartPause returns how long the kubelet takes to restart a container that it
// has restarted some times before.
func RestartPause(restarts int) time.Duration {
	if restarts == 0 {
		return time.Second
	}
	return min(5*time.Second<<min(restarts, 6), 5*time.Minute)
}

// Restarts returns how often replicas have ended because they lost a Lease.
func (g *ReplicaGroup) Restarts() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.restarts
}

// run runs one process of a replica.
func (g *ReplicaGroup) run(ctx context.Context, r Rig) error {
	elector, err := replicas.New(r.Client, g.options)
	if err != nil {
		return err
	}

	manager := r.ManagerWith(hark.ManagerOptions{Replicas: elector})
	hark.New(manager, hark.Options[corev1.ConfigMap]{
		Reconcile: g.reconcile,
		Watches:   []hark.Watch{hark.Owns[corev1.Secret]()},
	})
	return manager.Run(ctx)
}

func (g *ReplicaGroup) reconcile(
	ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap,
) (hark.Result, error) {
	if _, err := hark.List[corev1.Secret](ctx, c, hark.InNamespace(k.Namespace)); err != nil {
		return hark.Result{}, err
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if m.Data["round"] == strconv.Itoa(g.round) {
		delete(g.pending, k)
	}
	return hark.Result{}, nil
}

// changeAll begins a round by changing every ConfigMap.
func (g *ReplicaGroup) changeAll() {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.round++
	for i := range groupObjects {
		m := ConfigMap("a", "round", strconv.Itoa(g.round))
		m.Namespace = fmt.Sprint("team-", i)
		g.pending[hark.Key{Namespace: m.Namespace, Name: m.Name}] = true
		Must(g.t, g.rig.Put(m))
	}
}

// WantSettledWithin changes all objects every 5 s of virtual time, and ends the
// test unless the replicas settle within limit. They have settled if, for the
// following three minutes, each change is reconciled before the next one.
func (g *ReplicaGroup) WantSettledWithin(limit time.Duration) {
	g.t.Helper()
	const interval, calmPeriod = 5 * time.Second, 3 * time.Minute

	start := time.Now()
	calmSince := start
	for time.Since(calmSince) < calmPeriod {
		g.changeAll()
		Settle(interval)

		g.mu.Lock()
		pending := len(g.pending)
		g.mu.Unlock()
		if pending == 0 {
			continue
		}

		calmSince = time.Now()
		if time.Since(start) > limit {
			g.t.Fatalf("not settled after %v: %d of %d objects wait; want at most %v",
				time.Since(start), pending, groupObjects, limit)
		}
	}
	g.t.Logf("settled after %v", calmSince.Sub(start))
}

// ListDelays makes lists slow: they send nothing for a while, and then answer as
// usual. Other requests stay fast, such as those for a Lease. The zero value delays
// nothing, and is safe for concurrent use.
type ListDelays struct {
	delays sync.Map // from a resource to its time.Duration
}

// Set sets the delay of all later lists of a resource, such as "secrets".
func (l *ListDelays) Set(resource string, delay time.Duration) { l.delays.Store(resource, delay) }

// Intercept is a flaky.Interceptor.
func (l *ListDelays) Intercept(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	resource := path.Base(r.URL.Path)
	if delay, isSlow := l.delays.Load(resource); isSlow && IsListOf(resource, r) {
		if err := sleep.For(r.Context(), delay.(time.Duration)); err != nil {
			return nil, err
		}
	}
	return next.RoundTrip(r)
}

// IsListOf reports whether a request is an ordinary or a streaming list of a
// resource.
func IsListOf(resource string, r *http.Request) bool {
	query := r.URL.Query()
	isPlainWatch := query.Has("watch") && !query.Has("sendInitialEvents")
	readsCollection := r.Method == http.MethodGet && path.Base(r.URL.Path) == resource
	return readsCollection && !isPlainWatch
}
