package controller_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/rig"
)

// nodeFor creates a Node whose mapping in keysOfNode names a key in a namespace.
func nodeFor(t *testing.T, w rig.Rig, name, namespace string) {
	t.Helper()
	rig.Must(t, w.Create(t.Context(), &corev1.Node{
		Name: name, Labels: map[string]string{"for": namespace},
	}))
}

func keysOfNode(node *corev1.Node) []hark.Key {
	return []hark.Key{{Namespace: node.Labels["for"], Name: "absent"}}
}

func TestScope_mapsOnlyTheObjectsThatHaveNamedANamespaceWhichEnters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		createTenant(t, w, "comes", false)
		createTenant(t, w, "unnamed", false)
		nodeFor(t, w, "early", "comes")
		nodeFor(t, w, "deleted", "comes")
		for n := range 30 {
			nodeFor(t, w, fmt.Sprint("node-", n), "elsewhere")
		}

		var mappings atomic.Int32
		var seen rig.Lines
		o := notingValues(&seen)
		o.Watches = []hark.Watch{hark.Watches(func(
			_ context.Context, _ *hark.Cache, node *corev1.Node,
		) ([]hark.Key, error) {
			mappings.Add(1)
			return keysOfNode(node), nil
		})}
		rig.Start(t, hark.New(rig.ManagerIn(w, webTeam), o))
		rig.Settle(time.Minute)
		nodeFor(t, w, "late", "comes")
		rig.Must(t, w.Delete(t.Context(), &corev1.Node{Name: "deleted"}))
		rig.Settle(time.Minute)

		mappings.Store(0)
		labelTenant(t, w, "unnamed", true)
		rig.Settle(time.Minute)
		seen.Want(t, "unnamed")

		labelTenant(t, w, "comes", true)
		rig.Settle(time.Minute)
		if got := strings.Join(seen.All(), ", "); !strings.Contains(got, "comes gone") || mappings.Load() != 2 {
			t.Errorf("reconciled %q after %d mappings; "+
				"want the key without an object, after those of its 2 Nodes",
				got, mappings.Load())
		}
	})
}

func TestScope_forgetsTheFailingKeysOfANamespaceThatLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		for _, name := range []string{"stays", "leaves"} {
			createTenant(t, w, name, true)
			nodeFor(t, w, name, name)
		}

		c := hark.New(rig.ManagerIn(w, webTeam), hark.Options[corev1.ConfigMap]{
			Queue: hark.QueueOptions{MaxTries: 2},
			Watches: []hark.Watch{hark.Watches(func(
				_ context.Context, _ *hark.Cache, node *corev1.Node,
			) ([]hark.Key, error) {
				return keysOfNode(node), nil
			})},
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, errors.New("it fails")
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)
		before := opaque.Unwrap(c).Status().Queue.Parked

		labelTenant(t, w, "leaves", false)
		rig.Settle(time.Second)
		if after := opaque.Unwrap(c).Status().Queue.Parked; before != 4 || after != 2 {
			t.Errorf("%d keys are parked before, and %d after; want 2 in each namespace that is watched",
				before, after)
		}
	})
}

// twoTenants creates the namespaces shop and blog, each with its ConfigMap, and
// returns a set that selects both.
func twoTenants(t *testing.T) (rig.Rig, *informer.NamespaceSet) {
	w := rig.New(t)
	createTenant(t, w, "shop", false)
	createTenant(t, w, "blog", false)
	set := informer.NewNamespaceSet()
	rig.Must(t, set.Set("shop", "blog"))
	return w, set
}

func TestScope_losesNoKeyOfAMappingThatCannotReadItsNamespace(t *testing.T) {
	secret := func() *corev1.Secret {
		return &corev1.Secret{Namespace: "blog", Name: "s"}
	}
	afterRead := func(k hark.Key) hark.Watch {
		return hark.Watches(func(ctx context.Context, c *hark.Cache, s *corev1.Secret) ([]hark.Key, error) {
			time.Sleep(time.Millisecond)
			if _, err := hark.Get[corev1.ConfigMap](
				ctx, c, hark.Key{Namespace: s.Namespace, Name: "a"},
			); err != nil {
				return nil, err
			}
			return []hark.Key{k}, nil
		})
	}

	t.Run("that enters, for a cluster-scoped key", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, set := twoTenants(t)
			rig.Must(t, set.Set("shop"))
			nodeFor(t, w, "node", "none")
			rig.Must(t, w.Create(t.Context(), secret()))

			var runs atomic.Int32
			rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), hark.Options[corev1.Node]{
				Watches: []hark.Watch{hark.Reads[corev1.ConfigMap](), afterRead(hark.Key{Name: "node"})},
				Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Node) (hark.Result, error) {
					runs.Add(1)
					return hark.Result{}, nil
				},
			}))
			rig.Settle(time.Minute)

			w.Inject(harktest.Fault{Resource: "configmaps", Delay: time.Second})
			rig.Must(t, set.Set("shop", "blog"))
			rig.Settle(time.Minute)
			if runs.Load() != 2 {
				t.Errorf("%d reconciles; want one at the start, and one for the Secret", runs.Load())
			}
		})
	})

	t.Run("that leaves, for a key of another one", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, set := twoTenants(t)
			rig.Must(t, w.Create(t.Context(), secret()))

			var seen rig.Lines
			o := notingValues(&seen)
			o.Watches = []hark.Watch{afterRead(hark.Key{Namespace: "shop", Name: "a"})}
			rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), o))
			rig.Settle(time.Minute)
			seen.Clear()

			rig.Must(t, set.Set("shop"))
			rig.Settle(time.Minute)
			seen.Want(t, "shop")
		})
	})
}

func TestScope_runsNoOtherKeyWhenANamespaceWithAForbiddenOptionalKindLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, set := twoTenants(t)
		w.Inject(harktest.Fault{Resource: "secrets", Namespace: "blog", Code: http.StatusForbidden})

		var seen rig.Lines
		o := notingValues(&seen)
		o.Watches = []hark.Watch{hark.Owns[corev1.Secret]().Optional()}
		rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), o))
		rig.Settle(time.Minute)
		seen.Clear()

		rig.Must(t, set.Set("shop"))
		rig.Settle(time.Minute)
		seen.Want(t, "")
	})
}

func TestScope_losesNoDeletionWhileANamespaceMovesFromAForbiddenSharedWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isRevoked atomic.Bool
		w := forbidding(rig.New(t), func(r *http.Request) bool {
			return isRevoked.Load() && r.URL.Path == "/api/v1/configmaps"
		})
		// These are more namespaces than placement.MaxOwnWatches, so they share a
		// watch.
		for n := range 20 {
			createTenant(t, w, fmt.Sprint("ns-", n), true)
		}

		var seen rig.Lines
		rig.Start(t, hark.New(rig.ManagerIn(w, webTeam), notingValues(&seen)))
		rig.Settle(time.Minute)
		seen.Clear()

		isRevoked.Store(true)
		w.CloseWatches()
		rig.Settle(time.Second)
		rig.Must(t, w.Delete(t.Context(), mapIn("ns-7")))
		rig.Settle(time.Minute)
		if got := strings.Join(seen.All(), ", "); !strings.Contains(got, "ns-7 gone") ||
			strings.Count(got, "gone") != 1 {
			t.Errorf("reconciled %s; want the one deletion", got)
		}
	})
}

func TestTerm_beginsWithoutABrokenNamespaceAndNeverReadsItsOldState(t *testing.T) {
	for _, code := range []int{
		http.StatusForbidden, http.StatusInternalServerError, http.StatusTooManyRequests,
	} {
		synctest.Test(t, func(t *testing.T) {
			w, _ := twoTenants(t)

			startReplica := func(seen *rig.Lines) func() error {
				manager := rig.ElectedManager(t, w, informer.NamedNamespaces("shop", "blog"))
				defer rig.Settle(5 * time.Second)
				return rig.Start(t, hark.New(manager, notingValues(seen)))
			}

			var seen rig.Lines
			stopLeader := startReplica(new(rig.Lines))
			startReplica(&seen)

			mend := w.Inject(harktest.Fault{Resource: "configmaps", Namespace: "blog", Code: code})
			w.CloseWatches()
			rig.Settle(2 * time.Second)
			setValue(t, w, "blog", " changed")
			rig.Must(t, stopLeader())
			rig.Settle(10 * time.Second)
			seen.Want(t, "shop")

			w.ForgetRequests()
			rig.Settle(time.Minute)
			if n := rig.CountMapRequests(w, func(harktest.Request) bool { return true }); n > 100 {
				t.Errorf("%d: %d requests in a minute; want retries with pauses", code, n)
			}

			mend()
			rig.Settle(time.Minute)
			seen.DropRepeats() // its event and the end of its wait may each run it
			seen.Want(t, "blog changed")
		})
	}
}
