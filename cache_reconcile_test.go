package hark_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	applyappsv1 "k8s.io/client-go/applyconfigurations/apps/v1"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

func ExampleCache_Reconcile() {
	// The function under test keeps one ConfigMap, which is named after the Site's host.
	reconcile := func(ctx context.Context, c *hark.Cache, k hark.Key, site *Site) (hark.Result, error) {
		if _, err := hark.Apply[corev1.ConfigMap](ctx, c, applycorev1.ConfigMap(site.Spec.Host, k.Namespace)); err != nil {
			return hark.Result{}, err
		}
		return hark.Result{}, hark.Prune[corev1.ConfigMap](ctx, c, hark.ControlledBy(site), site.Spec.Host)
	}

	ctx := context.Background()
	cache, err := hark.NewCache(nil)
	if err != nil {
		log.Fatal(err)
	}
	site := &Site{Namespace: "shop", Name: "web"}
	for _, host := range []string{"old.example.com", "new.example.com"} {
		site.Spec.Host = host
		if _, err := cache.Reconcile(ctx, site, reconcile); err != nil {
			log.Fatal(err)
		}

		children, err := hark.List[corev1.ConfigMap](ctx, cache, hark.ControlledBy(site))
		if err != nil {
			log.Fatal(err)
		}
		for _, child := range children {
			fmt.Println("generation", site.Generation, "has", child.Name)
		}
	}
	// Output:
	// generation 1 has old.example.com
	// generation 2 has new.example.com
}

var web = hark.Key{Namespace: "shop", Name: "web"}

func newSite() *Site { return &Site{Namespace: web.Namespace, Name: web.Name} }

func cacheOf(objects ...runtime.Object) *hark.Cache { return must.Get(hark.NewCache(objects)) }

// inReconcile calls a function in a reconcile of a new Site.
func inReconcile(t *testing.T, cache *hark.Cache, f func(*hark.Cache) error, watches ...hark.Watch) error {
	return rig.ErrorOf(cache.Reconcile(t.Context(), newSite(),
		func(_ context.Context, c *hark.Cache, _ hark.Key, _ *Site) (hark.Result, error) {
			return hark.Result{}, f(c)
		}, watches...))
}

func applying[T any](t *testing.T, config runtime.ApplyConfiguration) func(*hark.Cache) error {
	return func(c *hark.Cache) error { return rig.ErrorOf(hark.Apply[T](t.Context(), c, config)) }
}

func TestCacheReconcile_showsTheChildrenAndTheStatus(t *testing.T) {
	cache, site := cacheOf(), newSite()
	site.Spec.Host = "example.com"
	reconcile := withChildren(func(*corev1.Service, *Certificate) {}).Reconcile
	versions := func() []string {
		service := must.Get(hark.Get[corev1.Service](t.Context(), cache, web))
		rig.WantEqual(t, metav1.IsControlledBy(service, site), true)
		rig.WantEqual(t, service.Spec.Ports[0].Protocol, corev1.ProtocolTCP)
		certificate := must.Get(hark.Get[Certificate](t.Context(), cache, web))
		return []string{site.ResourceVersion, service.ResourceVersion, certificate.ResourceVersion}
	}

	must.Get(cache.Reconcile(t.Context(), site, reconcile))
	rig.WantEqual(t, site.Status.Conditions[0].ObservedGeneration, 1)
	first := versions()

	must.Get(cache.Reconcile(t.Context(), site, reconcile))
	rig.WantEqual(t, versions(), first)

	site.Spec.Host = "example.org"
	must.Get(cache.Reconcile(t.Context(), site, reconcile))
	rig.WantEqual(t, must.Get(hark.Get[Site](t.Context(), cache, web)).Status.Conditions[0].ObservedGeneration, 2)
	rig.WantEqual(t, versions()[1], first[1])
	rig.WantEqual(t, versions()[2] != first[2], true)
}

func TestCacheReconcile_mergesAsAServerDoes(t *testing.T) {
	site := newSite()
	site.UID = "site"
	inherited := &appsv1.Deployment{Namespace: "shop", Name: "web", Labels: map[string]string{"foreign": "x"}}
	inherited.OwnerReferences = []metav1.OwnerReference{{Kind: "Site", UID: site.UID, Controller: new(true)}}
	cache := cacheOf(inherited)
	apply := func(config *applyappsv1.DeploymentApplyConfiguration) *appsv1.Deployment {
		must.Get(cache.Reconcile(t.Context(), site, func(_ context.Context, c *hark.Cache, _ hark.Key, _ *Site) (hark.Result, error) {
			return hark.Result{}, applying[appsv1.Deployment](t, config)(c)
		}))
		return must.Get(hark.Get[appsv1.Deployment](t.Context(), cache, web))
	}

	apply(applyappsv1.Deployment("web", "shop").WithLabels(map[string]string{"own": "x"}).
		WithSpec(applyappsv1.DeploymentSpec().WithReplicas(5)))
	last := apply(applyappsv1.Deployment("web", "shop"))
	rig.WantEqual(t, last.Labels, inherited.Labels)
	rig.WantEqual(t, *last.Spec.Replicas, 5)
}

func TestCacheReconcile_adoptsOnlyWithTheWatch(t *testing.T) {
	labels := map[string]string{"site": "web"}
	cache := cacheOf(&corev1.Secret{Namespace: "shop", Name: "web", Labels: labels})
	apply := applying[corev1.Secret](t, applycorev1.Secret("web", "shop").WithLabels(labels))
	adopt := hark.Owns[corev1.Secret]().Adopt()
	rig.WantEqual(t, errors.Is(inReconcile(t, cache, apply), hark.ErrNotOwned), true)

	// As in a controller, a reconcile that has only listed the kind must run again.
	err := inReconcile(t, cache, func(c *hark.Cache) error {
		must.Get(hark.List[corev1.Secret](t.Context(), c))
		return apply(c)
	}, adopt)
	rig.WantEqual(t, apierrors.IsConflict(err), true)
	rig.Must(t, inReconcile(t, cache, apply, adopt))
}

func TestCacheReconcile_followsAGivenCRD(t *testing.T) {
	crd := &unstructured.Unstructured{}
	rig.Must(t, yaml.Unmarshal([]byte(`
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: certificates.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: certificates, kind: Certificate}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {host: {type: string}}}}`), crd))
	cache := cacheOf(crd)
	with := func(field string) func(*hark.Cache) error {
		return applying[Certificate](t, hark.Fields{"metadata": hark.Fields{"name": "web"}, field: "a"})
	}
	rig.WantError(t, inReconcile(t, cache, with("hots")), ".hots: field not declared in schema")
	rig.Must(t, inReconcile(t, cache, with("host")))
}

func TestCacheReconcile_takesTheKindOfACustomTypeFromItsConfiguration(t *testing.T) {
	cache := cacheOf()
	config := hark.Fields{"apiVersion": "example.com/v2", "kind": "Cert", "metadata": hark.Fields{"name": "web"}}
	prune := func(c *hark.Cache) error { return hark.Prune[Certificate](t.Context(), c, hark.InNamespace("shop")) }
	rig.Must(t, inReconcile(t, cache, func(c *hark.Cache) error {
		rig.WantEqual(t, apierrors.IsNotFound(rig.ErrorOf(hark.Get[Certificate](t.Context(), c, web))), true)
		return errors.Join(prune(c), applying[Certificate](t, config)(c))
	}))

	untyped := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "example.com/v2", "kind": "Cert"}}
	rig.Must(t, cache.Get(t.Context(), web, untyped))
	rig.WantEqual(t, untyped.GetOwnerReferences()[0].APIVersion, "hark.test/v1")

	rig.Must(t, inReconcile(t, cache, prune))
	rig.WantEqual(t, len(must.Get(hark.List[Certificate](t.Context(), cache))), 0)
}

func TestCacheReconcile_letsAClusterScopedOwnerFillANamespace(t *testing.T) {
	cache := cacheOf()
	must.Get(cache.Reconcile(t.Context(), &Site{Name: "tenant"},
		func(_ context.Context, c *hark.Cache, _ hark.Key, _ *Site) (hark.Result, error) {
			secret := applying[corev1.Secret](t, applycorev1.Secret("web", "shop"))
			rig.WantError(t, secret(c), `namespaces "shop" not found`)
			return hark.Result{}, errors.Join(applying[corev1.Namespace](t, applycorev1.Namespace("shop"))(c), secret(c))
		}))
	must.Get(hark.Get[corev1.Secret](t.Context(), cache, web))
}

func TestCacheReconcile_isSafeForConcurrentUse(t *testing.T) {
	cache := cacheOf()
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			site := &Site{Namespace: "shop", Name: fmt.Sprint("web-", i)}
			if _, err := cache.Reconcile(t.Context(), site, withChildren(func(*corev1.Service, *Certificate) {}).Reconcile); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	rig.WantEqual(t, len(must.Get(hark.List[corev1.Service](t.Context(), cache))), 8)
}

func TestCacheReconcile_namesAMistake(t *testing.T) {
	nothing := func(*hark.Cache) error { return nil }
	rig.WantError(t, inReconcile(t, new(hark.Cache), nothing), "needs a Cache from hark.NewCache")
	rig.WantError(t, rig.ErrorOf(cacheOf().Reconcile(t.Context(), (*Site)(nil), nil)), "needs an object")
	rig.WantError(t, rig.ErrorOf(cacheOf().Reconcile(t.Context(), &Site{}, nil)), "name")

	// An object that no server would hold matters only to a reconcile that uses its kind.
	cache := cacheOf(&corev1.Secret{Name: "web"})
	rig.Must(t, inReconcile(t, cache, nothing))
	rig.WantError(t, inReconcile(t, cache, applying[corev1.Secret](t, applycorev1.Secret("web", "shop"))),
		"Secret web: it needs a namespace")
}

func TestNewCache_takesTheStatusOfAGivenObject(t *testing.T) {
	pod := &corev1.Pod{Namespace: "shop", Name: "web"}
	outdated := pod.DeepCopy()
	cache := cacheOf(pod)
	for _, message := range []string{"first", "second"} {
		pod.Status.Message = message
		rig.Must(t, hark.UpdateStatus(t.Context(), cache, pod))
		rig.WantEqual(t, must.Get(hark.Get[corev1.Pod](t.Context(), cache, web)).Status.Message, message)
	}
	rig.WantEqual(t, apierrors.IsConflict(hark.UpdateStatus(t.Context(), cache, outdated)), true)
}
