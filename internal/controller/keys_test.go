package controller_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
)

// hugeKey returns a key that exceeds the limit for parked keys without an object
// by itself, so that the next such key evicts it.
func hugeKey(name string) hark.Key {
	return hark.Key{Namespace: "default", Name: name + strings.Repeat("-", 1<<20)}
}

// slowLog is a log that takes a second for each line. A failure is logged after the
// key is parked, but before the observers learn of it.
type slowLog struct{ slog.Handler }

func (slowLog) Enabled(context.Context, slog.Level) bool { return true }
func (l slowLog) WithAttrs([]slog.Attr) slog.Handler     { return l }

func (slowLog) Handle(context.Context, slog.Record) error {
	time.Sleep(time.Second)
	return nil
}

// startParking starts a controller with eight workers and an observer, and sets its
// namespaces to default. Each reconcile takes a second, and parks its key. causes
// gets the first letter of each key that starts, and the reason for its reconcile.
func startParking(
	t *testing.T, namespaces *informer.NamespaceSet, causes *rig.Lines,
) *hark.Controller[corev1.ConfigMap] {
	rig.Must(t, namespaces.Set("default"))
	observer := rig.Hooks{Started: func(ctx context.Context, r *telemetry.Reconcile) context.Context {
		causes.Add(fmt.Sprintf("%.1s %s", r.Item.Name, r.Causes[0].Reason))
		return ctx
	}}
	manager := rig.New(t).ManagerWith(hark.ManagerOptions{
		Namespaces: namespaces.Namespaces(),
		Logger:     slog.New(slowLog{slog.DiscardHandler}),
		Observers:  []observe.Observer{telemetry.Public(observer)},
	})
	c := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Workers: 8,
		// The default name of a lane points into the first key of its namespace, and
		// would keep that one in memory.
		Queue: hark.QueueOptions{Lane: func(context.Context, *hark.Cache, hark.Key) string { return "all" }},
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			time.Sleep(time.Second)
			return hark.Result{}, hark.Permanent(errors.New("there is no such object"))
		},
	})

	rig.Start(t, c)
	<-c.Synced()
	rig.Settle(time.Minute)
	causes.Clear()
	return c
}

// New keys evict the others at random moments: while those are idle, queued,
// running, or about to be reported.
func TestParked_leavesNothingOfAnEvictedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random := randtest.New(t)
		c := startParking(t, informer.NewNamespaceSet(), new(rig.Lines))
		before := heaptest.Live()

		for step := range 200 {
			name := fmt.Sprint(step/2 + random.IntN(4))
			delay := time.Duration(random.IntN(3)) * time.Second
			rig.Must(t, c.Enqueue(hugeKey(name), delay))
			time.Sleep(time.Duration(random.IntN(8)) * 100 * time.Millisecond)
		}
		rig.Settle(time.Hour)

		// An ordinary key evicts the last huge one.
		rig.Must(t, c.Enqueue(rig.KeyA, 0))
		rig.Settle(time.Hour)
		if kept := heaptest.Live() - before; kept > 1<<19 {
			t.Errorf("%d KiB stay; want less than one huge key", kept>>10)
		}
		rig.WantEqual(t, len(c.Parked()), 1)
	})
}

func TestParked_evictsNoKeyThatWasWoken(t *testing.T) {
	for when, after := range map[string]time.Duration{
		"while it runs":        500 * time.Millisecond,
		"while it is reported": 1500 * time.Millisecond,
		"while it is parked":   time.Minute,
	} {
		// wakeAndEvict parks a, wakes it with a long delay, and lets b take its place.
		wakeAndEvict := func(t *testing.T, c *hark.Controller[corev1.ConfigMap]) {
			rig.Must(t, c.Enqueue(hugeKey("a"), 0))
			rig.Settle(after)
			rig.Must(t, c.Enqueue(hugeKey("a"), time.Hour))
			rig.Must(t, c.Enqueue(hugeKey("b"), 0))
			rig.Settle(time.Minute)
		}

		t.Run(when+"/keeps its cause", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var causes rig.Lines
				wakeAndEvict(t, startParking(t, informer.NewNamespaceSet(), &causes))
				causes.Clear()

				rig.Settle(time.Hour)
				causes.Want(t, "a program")
			})
		})

		// The controller finds a key without an object only if it is noted as unfinished.
		t.Run(when+"/leaves with its namespace", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				namespaces := informer.NewNamespaceSet()
				c := startParking(t, namespaces, new(rig.Lines))
				wakeAndEvict(t, c)

				rig.Must(t, namespaces.Set())
				rig.Settle(time.Minute)
				rig.WantEqual(t, opaque.Unwrap(c).Status().Queue.Delayed, 0)
			})
		})
	}
}
