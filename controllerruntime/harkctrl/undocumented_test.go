package harkctrl_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/harktest"
)

// These tests fail if controller-runtime changes a detail that Hark relies on.
// See contributing/undocumented.md.

// The result of a read proves nothing, because the stock reader would give the
// same. But a read is tracked only if informerFor has found its informer, and a
// Wrapper reconciles only if informersBehind has found some.
func TestRoute_findsTheInformersInEachLayoutOfTheCache(t *testing.T) {
	byKind := func(o cache.ByObject) cache.Options {
		return cache.Options{ByObject: map[client.Object]cache.ByObject{
			&corev1.ConfigMap{}: o,
			&corev1.Secret{}:    o,
		}}
	}

	for name, layout := range map[string]cache.Options{
		"plain":                 {},
		"by namespace":          inTwoNamespaces,
		"other namespaces":      {DefaultNamespaces: namespaces{"a": {}, cache.AllNamespaces: {}}},
		"by kind":               byKind(cache.ByObject{}),
		"by kind and namespace": byKind(cache.ByObject{Namespaces: inTwoNamespaces.DefaultNamespaces}),
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.createConfigMap("a")
				mgr := w.newManager(ctrl.Options{Cache: layout})
				w.buildWrapped(mgr, readsSecrets, w.getsItsSecret(mgr))
				w.start(mgr)
				w.expect("a:")

				w.createSecret("a")
				w.expect("a:swordfish")
			})
		})
	}
}

// This is why a read cannot get its informer from GetInformer.
func TestGet_needsOnlyItsNamespaceUnlikeGetInformer(t *testing.T) {
	onBoth(t, func(w *world) {
		w.createSecret("a")
		w.server.Inject(harktest.Fault{Namespace: "kube-system", Code: http.StatusForbidden})
		mgr := w.newManager(ctrl.Options{Cache: inTwoNamespaces})
		w.start(mgr)
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()

		w.check(mgr.GetCache().Get(ctx, keyOf("a"), &corev1.Secret{}))
		for _, r := range w.server.Requests() {
			if strings.Contains(r.Path, "kube-system") {
				w.Errorf("Get has caused a request for %s", r.Path)
			}
		}

		if _, err := mgr.GetCache().GetInformer(ctx, &corev1.Secret{}); !apierrors.IsTimeout(err) {
			w.Errorf("GetInformer returns %v, want a timeout", err)
		}
	})
}

func TestList_usesTheStringsOfTheStockCache(t *testing.T) {
	onBoth(t, func(w *world) {
		w.createSecret("a")
		mgr, informer := w.startWithSecrets(cache.Options{})
		byName := func(o client.Object) []string { return []string{o.GetName()} }
		w.check(mgr.GetCache().IndexField(w.Context(), &corev1.Secret{}, "name", byName))

		// Look at the index itself. If it had another name, lists would still
		// succeed, because they would fall back to the stock reader.
		indexer := informer.(toolscache.SharedIndexInformer).GetIndexer()
		values := joinSorted(indexer.ListIndexFuncValues("field:name"))
		if want := "__all_namespaces/a default/a"; values != want {
			w.Errorf("the index has the values %q, want %q", values, want)
		}

		var list corev1.SecretList
		w.check(mgr.GetCache().List(w.Context(), &list, client.MatchingFields{"name": "a"}))
		if len(list.Items) != 1 || list.Continue != "continue-not-supported" {
			w.Errorf("the list has %d items and the token %q", len(list.Items), list.Continue)
		}
	})
}

// harktest.Check looks for these words, but its module cannot import
// controller-runtime to test them.
func TestStockController_refusesADuplicateNameInKnownWords(t *testing.T) {
	options := controller.Options{Reconciler: reconcile.Func(new(world).note)}
	var err error
	for range 2 {
		_, err = controller.NewUnmanaged("duplicate", options)
	}

	for _, words := range []string{"name", "already exists"} {
		if !strings.Contains(fmt.Sprint(err), words) {
			t.Errorf("the error lacks %q: %v", words, err)
		}
	}
}
