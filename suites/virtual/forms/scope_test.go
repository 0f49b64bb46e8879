package forms_test

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

const finalizer = "example.com/test"

// world.authorize checks in every test that named namespaces cause no request
// for the whole cluster.
func TestNamedNamespaces_haveOneWatchEach(t *testing.T) {
	forEach(t, func(w *world) {
		w.startSynced()

		var watched []string
		for _, r := range w.requests() {
			if r.Verb == "watch" {
				watched = append(watched, r.Namespace)
			}
		}
		if join(watched) != join(w.names) {
			w.t.Errorf("the watches are for [%s]; want [%s]", join(watched), join(w.names))
		}
	}, func(c combination) bool { return c.scope.choice == byName })
}

// replaceNamespaces changes the namespaces with objects in a scope, and keeps
// the empty ones.
func (w *world) replaceNamespaces(namespaces ...string) {
	changed := w.scope
	changed.namespaces = namespaces
	w.setNamespaces(changed.allNamespaces()...)
}

func TestNamespace_entersAndLeavesWithoutADeletion(t *testing.T) {
	forEach(t, func(w *world) {
		w.startSynced()

		w.replaceNamespaces(shop, admin)
		if w.user == handler {
			w.wantSeen("admin/web=1", "blog/web left")
		} else {
			w.wantSeen("admin/web=1")
		}

		w.update(admin, "2")
		w.update(blog, "2")
		w.wantSeen("admin/web=2")
		w.wantUnknown(blog, hark.ErrOutsideSelection)
		w.wantList(query{}, "admin/web=2", "shop/web=1")
		if !w.form.onDemand {
			w.wantList(query{value: "1"}, "shop/web=1")
		}
		w.wantObjects(2)

		w.replaceNamespaces(shop, admin, blog)
		w.wantSeen("blog/web=2")
		w.wantValue(webIn(blog), "2")
	}, canChange)
}

func TestFinalizer_cleansUpOnlyWithinTheScope(t *testing.T) {
	forEach(t, func(w *world) {
		w.finalizer = finalizer
		w.startSynced()

		for _, namespace := range []string{shop, blog, admin} {
			w.delete(namespace)
		}
		w.wantSeen(w.inScope("/web cleaned up")...)
		w.wantObjects(0)
	}, isReconciler)
}

func TestFinalizer_staysWhileItsNamespaceIsAway(t *testing.T) {
	forEach(t, func(w *world) {
		w.finalizer = finalizer
		w.startSynced()

		w.replaceNamespaces(shop)
		w.wantSeen()
		w.delete(blog)
		rig.Settle(time.Minute)
		w.wantSeen()
		// The Secret must still exist, because nobody may remove its finalizer.
		rig.Must(w.t, w.server.Get(w.t.Context(), secret(blog, web, "")))

		w.replaceNamespaces(shop, blog)
		w.wantSeen("blog/web cleaned up")
		w.wantValue(webIn(blog), "")
	}, isReconciler, canChange)
}

func TestFinalizer_isSharedByControllersOfOtherNamespaces(t *testing.T) {
	forEach(t, func(w *world) {
		w.finalizer = finalizer
		w.startSynced()

		namespaces := informer.NamedNamespaces(admin)
		if w.scope.choice == bySet {
			set := informer.NewNamespaceSet()
			rig.Must(w.t, set.Set(admin))
			namespaces = set.Namespaces()
		}

		manager := hark.NewManager(w.client, hark.ManagerOptions{
			Namespaces: namespaces,
			Logger:     rig.Quiet,
		})
		hark.New(manager, hark.Options[corev1.Secret]{
			Reconcile: func(
				context.Context, *hark.Cache, hark.Key, *corev1.Secret,
			) (hark.Result, error) {
				return hark.Result{}, nil
			},
			Finalizer: hark.Finalizer[corev1.Secret]{
				Name: finalizer,
				Cleanup: func(
					_ context.Context, _ *hark.Cache, key hark.Key, _ *corev1.Secret,
				) (hark.Result, error) {
					w.record(key.String() + " cleaned up by the second")
					return hark.Result{}, nil
				},
			},
		})
		w.run(manager.Run)
		rig.Settle(time.Second)

		w.delete(shop)
		w.delete(admin)
		w.wantSeen("shop/web cleaned up", "admin/web cleaned up by the second")
	}, isReconciler, func(c combination) bool {
		return c.scope.choice == byName || c.scope.choice == bySet
	})
}
