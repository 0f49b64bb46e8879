package forms_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestReads_selectWithinTheScopeAndFailOutside(t *testing.T) {
	forEach(t, func(w *world) {
		red := map[string]string{"color": "red"}
		owner := &corev1.ConfigMap{ObjectMeta: meta(shop, web, "")}
		rig.Must(w.t, w.server.Get(w.t.Context(), owner))
		for _, namespace := range []string{shop, blog, admin} {
			s := secret(namespace, "red", "2")
			s.Labels = red
			rig.Must(w.t, w.server.Put(s))
		}

		child := secret(shop, "child", "3")
		child.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
		}
		rig.Must(w.t, w.server.Put(child))

		w.startSynced()
		w.server.ForgetRequests()

		w.wantValue(hark.Key{Namespace: shop, Name: "red"}, "2")
		w.wantValue(hark.Key{Namespace: shop, Name: "missing"}, "")
		w.wantList(query{},
			slices.Concat(w.inScope("/web=1"), w.inScope("/red=2"), []string{"shop/child=3"})...)
		w.wantList(query{namespace: shop}, "shop/web=1", "shop/red=2", "shop/child=3")
		w.wantList(query{labels: red}, w.inScope("/red=2")...)
		w.wantList(query{namespace: shop, labels: red}, "shop/red=2")
		if w.user != handler {
			w.wantList(query{owner: owner}, "shop/child=3")
		}

		if hasOutside(w.combination) {
			w.wantUnknown(admin, hark.ErrOutsideSelection)
		}

		// A kind that is read on demand has no index here, and its reads may send
		// requests.
		if w.form.onDemand {
			return
		}
		w.wantList(query{value: "2"}, w.inScope("/red=2")...)
		if sent := w.requests(); len(sent) > 0 {
			w.t.Errorf("reads have sent %+v", sent)
		}
	})
}

func TestOwnWrites_areReadBeforeTheWatchHasThem(t *testing.T) {
	forEach(t, func(w *world) {
		w.startSynced()
		lift := w.server.Inject(harktest.Fault{
			Resource:   "secrets",
			Verb:       "watch",
			EventDelay: time.Hour,
		})
		clientset, err := kubernetes.NewForConfig(w.client.Config())
		rig.Must(w.t, err)
		ctx, secrets := w.t.Context(), clientset.CoreV1().Secrets(shop)

		_, err = secrets.Create(ctx, secret(shop, "new", "1"), metav1.CreateOptions{})
		rig.Must(w.t, err)
		w.wantList(query{namespace: shop}, "shop/new=1", "shop/web=1")

		_, err = secrets.Patch(ctx, "new", types.MergePatchType,
			[]byte(`{"metadata":{"annotations":{"value":"2"}}}`), metav1.PatchOptions{})
		rig.Must(w.t, err)
		w.wantValue(hark.Key{Namespace: shop, Name: "new"}, "2")
		if !w.form.onDemand {
			w.wantList(query{value: "2"}, "shop/new=2")
		}

		rig.Must(w.t, secrets.Delete(ctx, web, metav1.DeleteOptions{}))
		w.wantValue(webIn(shop), "")
		w.wantList(query{namespace: shop}, "shop/new=2")

		// A write outside of the scope must not add its object to the cache.
		if hasOutside(w.combination) {
			before, _ := w.list(query{})
			_, err = clientset.CoreV1().Secrets(admin).
				Create(ctx, secret(admin, "new", "1"), metav1.CreateOptions{})
			rig.Must(w.t, err)
			w.wantList(query{}, before...)
		}

		lift()
		if seen := w.takeSeen(); !slices.Contains(seen, "shop/web gone") {
			w.t.Errorf("the %s has got [%s]; want the deletion", w.user, join(seen))
		}
	})
}

func TestGet_allocatesNothingForEachNamespace(t *testing.T) {
	allocations := func(w *world) float64 {
		w.startSynced()

		// Until a garbage collection, a read may copy what a handler has decoded,
		// which takes fewer allocations.
		heaptest.Collect()
		return testing.AllocsPerRun(10, func() { _, _ = w.get(webIn(shop)) })
	}

	forEach(t, func(w *world) {
		whole := newWorld(w.t, combination{w.user, scopes[0], w.form})
		if many, all := allocations(w), allocations(whole); many >= all+enoughToShare {
			w.t.Errorf("Get takes %.0f allocations, and %.0f with all namespaces", many, all)
		}
	}, func(c combination) bool { return c.scope.empty > 0 })
}

func TestOnDemand_fetchesNothingOutsideTheScope(t *testing.T) {
	forEach(t, func(w *world) {
		// With this many objects, one list replaces the requests for single ones.
		const each = 10
		for _, namespace := range []string{shop, blog, admin} {
			for n := range each {
				rig.Must(w.t, w.server.Put(secret(namespace, fmt.Sprint("s", n), "1")))
			}
		}

		w.startSynced()
		w.server.ForgetRequests()
		if all, err := w.list(query{}); err != nil || len(all) != (each+1)*len(w.scope.namespaces) {
			w.t.Errorf("List = [%s], %v; want all of the scope", join(all), err)
		}

		sent := w.requests()
		isOutside := func(r harktest.Request) bool {
			return !slices.Contains(w.scope.namespaces, r.Namespace)
		}
		if len(sent) != len(w.scope.namespaces) || slices.ContainsFunc(sent, isOutside) {
			w.t.Errorf("List has sent %+v; want one request for each of %q", sent, w.scope.namespaces)
		}
	}, hasOutside, func(c combination) bool { return c.form.onDemand })
}
