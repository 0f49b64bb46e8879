package controller_test

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
)

// replica is a process with a Lease.
type replica struct {
	*hark.Controller[corev1.ConfigMap]
	stop func() error
	seen rig.Lines // see describe
	// cut holds the name of a resource or group whose new requests fail. With the
	// prefix "hang ", as in "hang secrets", they get no answer instead.
	cut atomic.Value
}

// startReplica starts a process that also reads Secrets, and lets a second pass.
func startReplica(t *testing.T, w rig.Rig, shards int, cut string, o hark.Options[corev1.ConfigMap]) *replica {
	return startReplicaWith(t, w, shards, cut, hark.ManagerOptions{}, o)
}

func startReplicaWith(
	t *testing.T, w rig.Rig, shards int, cut string,
	shared hark.ManagerOptions, o hark.Options[corev1.ConfigMap],
) *replica {
	r := &replica{}
	r.cut.Store(cut)
	w = w.Through(func(next http.RoundTripper, request *http.Request) (*http.Response, error) {
		if "hang "+path.Base(request.URL.Path) == r.cut.Load() {
			<-request.Context().Done()
		}
		if cut := r.cut.Load().(string); cut != "" && strings.Contains(request.URL.Path, cut) {
			return nil, errors.New("no route")
		}
		return next.RoundTrip(request)
	})

	shared.Logger = cmp.Or(shared.Logger, rig.Quiet)
	// The filter drops all updates, because a late event would cause a further
	// reconcile.
	o.Watches = append(o.Watches, hark.Reads(func(_, _ *corev1.Secret) bool { return false }))
	var err error
	shared.Replicas, err = replicas.New(w.Client, replicas.Options{
		Namespace: "default", Name: "x", Shards: shards, Logger: shared.Logger,
	})
	rig.Must(t, err)

	work := o.Reconcile
	o.Reconcile = func(
		ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap,
	) (hark.Result, error) {
		r.seen.Add(describe(k, m))
		return work(ctx, c, k, m)
	}

	r.Controller = hark.New(hark.NewManager(w.Client, shared), o)
	r.stop = rig.Start(t, r.Controller)
	rig.Settle(time.Second)
	return r
}

// The standby's watches deliver nothing, and report no failure.
func TestTerm_beginsWithCurrentCaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		for _, name := range []string{"again", "changed", "gone"} {
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap(name, "v", "old")))
		}
		leader := startReplica(t, w, 1, "", rig.Idle)

		w.Inject(harktest.Fault{
			Resource: "configmaps", Verb: "watch", Times: 1, AfterEvents: 4, DropEvents: 100,
		})
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "first", "changed")))
		w.Inject(harktest.Fault{Resource: "secrets", Verb: "watch", Times: 1, AfterEvents: 1, DropEvents: 100})
		var counts sync.Map
		standby := startReplica(t, w, 1, "", hark.Options[corev1.ConfigMap]{Reconcile: countSecrets(&counts)})

		rig.Must(t, w.Delete(t.Context(), rig.ConfigMap("again")))
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("again", "v", "new")))
		rig.Must(t, w.Update(t.Context(), rig.ConfigMap("changed", "v", "new")))
		rig.Must(t, w.Delete(t.Context(), rig.ConfigMap("gone")))
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "second", "changed")))
		rig.Settle(time.Second)
		if len(rig.List[corev1.Secret](t, standby.Cache())) != 1 {
			t.Fatal("the standby is not behind")
		}

		rig.Must(t, leader.stop())
		rig.Settle(time.Second)
		standby.seen.DropRepeats() // the term does not wait for the mapping of the second Secret
		standby.seen.Want(t, "again present new, changed present new, gone absent")
		wantCount(t, &counts, "changed", 2)
	})
}

// The standby's first watch delivers no change, and reports no failure.
func TestTerm_listsALargeKindOnlyIfNoBookmarkProvesItsCache(t *testing.T) {
	for _, hasBookmarks := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			wantLists := func(want int) {
				t.Helper()
				lists := slices.DeleteFunc(w.Requests(), func(r harktest.Request) bool {
					isList := r.Verb == "list" && r.Query.Get("limit") != "1" ||
						r.Query.Has("sendInitialEvents")
					return r.Resource != "configmaps" || !isList
				})
				if len(lists) != want {
					t.Errorf("with bookmarks %t: %d lists, want %d", hasBookmarks, len(lists), want)
				}
			}

			large := rig.ConfigMap("large", "v", "old")
			large.Annotations = map[string]string{"padding": strings.Repeat("x", 100_000)}
			rig.Must(t, w.Create(t.Context(), large))
			leader := startReplica(t, w, 1, "", rig.Idle)
			rig.Settle(time.Second)
			leader.seen.Want(t, "large present old")
			wantLists(1)

			w.Inject(harktest.Fault{
				Resource: "configmaps", Verb: "watch", Times: 1, AfterEvents: 1, DropEvents: 100,
			})
			standby := startReplica(t, w, 1, "", rig.Idle)
			rig.Must(t, w.Update(t.Context(), rig.ConfigMap("large", "v", "new")))

			lists := 2
			if !hasBookmarks {
				w.Inject(harktest.Fault{Resource: "configmaps", Verb: "watch", Times: 2, NoBookmarks: true})
				lists++
			}

			rig.Must(t, leader.stop())
			rig.Settle(7 * time.Second)
			standby.seen.Want(t, "large present new")
			wantLists(lists)
		})
	}
}

func TestTerm_goesToAReplicaThatCanSync(t *testing.T) {
	for _, shards := range []int{1, 4} {
		for _, cutAtStart := range []string{"secrets", ""} {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				broken := startReplica(t, w, shards, cutAtStart, rig.Idle)
				broken.cut.Store("secrets")
				w.CloseWatches()
				rig.Settle(time.Minute)
				if !opaque.Unwrap(broken).Status().Replicas.Leases[0].Working {
					t.Errorf("alone, with %q cut at the start: it does not work", cutAtStart)
				}

				healthy := startReplica(t, w, shards, "", rig.Idle)
				rig.Settle(10 * time.Second)
				if shards == 1 {
					rig.Settle(handOverPatience)
				}
				for _, name := range []string{"a", "b", "c", "d"} {
					rig.Must(t, w.Create(t.Context(), rig.ConfigMap(name)))
				}
				rig.Settle(time.Second)
				healthy.seen.Want(t, "a present, b present, c present, d present")
			})
		}
	}
}

// A cache that may not watch follows the server by lists alone. Working with it
// is better than having no leader at all.
func TestTerm_beginsIfNoReplicaMayWatch(t *testing.T) {
	for _, shards := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			w.Inject(harktest.Fault{Resource: "secrets", Verb: "watch", Code: http.StatusForbidden})
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

			first := startReplica(t, w, shards, "", rig.Idle)
			rig.Settle(30 * time.Second)
			first.seen.Want(t, "a present")

			second := startReplica(t, w, shards, "", rig.Idle)
			rig.Settle(time.Minute) // it may ask for Leases before its first watch has failed
			before := opaque.Unwrap(second).Status().Replicas.Leases
			rig.Settle(5 * time.Minute)
			if after := opaque.Unwrap(second).Status().Replicas.Leases; !slices.EqualFunc(
				before, after,
				func(a, b membership.LeaseStatus) bool { return a.Since.Equal(b.Since) },
			) {
				t.Errorf("the Leases keep moving: %v, then %v", before, after)
			}

			// The first replica can no longer renew its Leases.
			first.cut.Store("coordination")
			rig.Settle(30 * time.Second)
			second.seen.Want(t, "a present")
		})
	}
}

func TestHandOver_waitsOnlyForRunningReconciles(t *testing.T) {
	for drain, want := range map[time.Duration]error{time.Minute: nil, time.Second: hark.ErrUnfinished} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			first := startReplicaWith(t, w, 1, "", hark.ManagerOptions{DrainTimeout: drain},
				hark.Options[corev1.ConfigMap]{
					Workers: 1,
					Reconcile: func(
						ctx context.Context, _ *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
					) (hark.Result, error) {
						select {
						case <-time.After(10 * time.Second):
						case <-ctx.Done():
						}
						return hark.Result{}, ctx.Err()
					},
				})

			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("b")))
			second := startReplica(t, w, 1, "", rig.Idle)

			if err := first.stop(); !errors.Is(err, want) {
				t.Errorf("Run = %v; want %v", err, want)
			}
			rig.Settle(time.Second)
			first.seen.Want(t, "a present")
			second.seen.Want(t, "a present, b present")
		})
	}
}

// Nobody works for ten minutes. The key "s" has no object: only a mapping names it.
func TestTerm_reconcilesKeysWithoutObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "s", "s")))

		lift := w.Inject(harktest.Fault{Resource: "leases", Code: 403})
		r := startReplica(t, w, 1, "", hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{rig.Watches(toTeam)},
		})
		if err := r.Enqueue(rig.KeyA, 0); !errors.Is(err, hark.ErrNotWorking) {
			t.Errorf("Enqueue on a standby = %v", err)
		}

		rig.Must(t, w.Delete(t.Context(), rig.ConfigMap("a")))
		rig.Settle(10 * time.Minute)
		if opaque.Unwrap(r).Status().Counts.Runs != 0 {
			t.Errorf("a standby counts %d reconciles", opaque.Unwrap(r).Status().Counts.Runs)
		}

		lift()
		rig.Settle(time.Minute)
		r.seen.Want(t, "s absent")
	})
}

func TestHandOver_doesNotWaitForAnObserver(t *testing.T) {
	randtest.SkipIfShort(t)
	for _, hook := range []string{"Started", "Ended"} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

			blocked := rig.Hooks{Ended: func(context.Context, *telemetry.Reconcile) { time.Sleep(time.Hour) }}
			want := "a present"
			if hook == "Started" {
				blocked, want = rig.Hooks{
					Started: func(ctx context.Context, _ *telemetry.Reconcile) context.Context {
						time.Sleep(time.Hour)
						return ctx
					},
				}, ""
			}

			leader := startReplicaWith(t, w, 1, "", hark.ManagerOptions{
				Observers: []observe.Observer{telemetry.Public(blocked)},
			}, rig.Idle)
			standby := startReplica(t, w, 1, "", rig.Idle)

			go func() { _ = leader.stop() }()
			rig.Settle(time.Second)
			standby.seen.Want(t, "a present")

			// Let the observer finish its sleep.
			rig.Settle(2 * time.Hour)
			leader.seen.Want(t, want)
		})
	}
}

func TestTerm_goesToAnotherReplicaIfItsListsHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		leader, stuck := startReplica(t, w, 1, "", rig.Idle), startReplica(t, w, 1, "", rig.Idle)

		stuck.cut.Store("hang secrets")
		rig.Must(t, leader.stop())
		rig.Settle(time.Second)

		healthy := startReplica(t, w, 1, "", rig.Idle)
		rig.Settle(handOverPatience + 25*time.Second)
		stuck.seen.Want(t, "a present") // it reads no Secret
		healthy.seen.Want(t, "a present")
	})
}
