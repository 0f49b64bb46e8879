package harkctrl_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// aliasKind is a cluster-scoped kind for which a scheme has the Go type Role.
type aliasKind struct {
	schema.GroupVersionKind
	contentType string

	// keepsOwnKind also registers the type as Role. The scheme then cannot tell
	// the informer which of the two kinds it watches.
	keepsOwnKind bool
}

func TestCache_hasAllObjectsOfABuiltInTypeUnderAnotherKind(t *testing.T) {
	// A real server has protobuf only for built-in kinds.
	custom := schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Permission"}
	builtIn := rbacv1.SchemeGroupVersion.WithKind("ClusterRole")
	caches := map[string]cache.NewCacheFunc{"stock": cache.New, "Hark": harkctrl.NewCache}

	for name, kind := range map[string]aliasKind{
		"JSON":                {custom, runtime.ContentTypeJSON, false},
		"JSON, two kinds":     {custom, runtime.ContentTypeJSON, true},
		"protobuf":            {builtIn, runtime.ContentTypeProtobuf, false},
		"protobuf, two kinds": {builtIn, runtime.ContentTypeProtobuf, true},
	} {
		for side, newCache := range caches {
			for _, streams := range []bool{true, false} {
				t.Run(fmt.Sprintf("%s/%s/streaming=%t", name, side, streams), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						server := harktest.StartWith(t, harktest.Options{InMemory: true, NoStreamingLists: !streams})
						rig.Must(t, server.Register(harktest.Kind{GroupVersionKind: custom, ClusterScoped: true}))
						kind.listWatchAndRelist(t, server, newCache)
					})
				})
			}
		}
	}
}

func (k aliasKind) listWatchAndRelist(t *testing.T, server *harktest.Server, newCache cache.NewCacheFunc) {
	rig.Must(t, server.Put(k.object("listed"), k.object("removed")))
	informer := k.startInformer(t, server, newCache)
	wantCached := func(want ...string) {
		t.Helper()
		rig.WantEqual(t, slices.Sorted(slices.Values(informer.GetStore().ListKeys())), want)
	}
	wantCached("listed", "removed")

	var deleted rig.Lines
	must.Get(informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{DeleteFunc: func(object any) {
		deleted.Add(must.Get(toolscache.DeletionHandlingMetaNamespaceKeyFunc(object)))
	}}))
	rig.Must(t, server.Put(k.object("watched")))
	synctest.Wait()
	wantCached("listed", "removed", "watched")

	// Only a relist can find these changes.
	up := server.GoDown()
	rig.Must(t, server.Put(k.object("relisted")))
	rig.Must(t, server.Drop(k.object("removed")))
	server.Compact()
	rig.Must(t, up())

	rig.Settle(time.Minute)
	wantCached("listed", "relisted", "watched")
	rig.WantEqual(t, deleted.All(), []string{"removed"})
}

func (k aliasKind) object(name string) *unstructured.Unstructured {
	object := new(unstructured.Unstructured)
	object.SetGroupVersionKind(k.GroupVersionKind)
	object.SetName(name)
	return object
}

// startInformer runs a cache until the test ends, and returns its synced informer.
func (k aliasKind) startInformer(
	t *testing.T, server *harktest.Server, newCache cache.NewCacheFunc,
) toolscache.SharedIndexInformer {
	scheme := runtime.NewScheme()
	scheme.AddKnownTypeWithName(k.GroupVersionKind, &rbacv1.Role{})
	scheme.AddKnownTypeWithName(k.GroupVersion().WithKind(k.Kind+"List"), &rbacv1.RoleList{})
	metav1.AddToGroupVersion(scheme, k.GroupVersion())
	if k.keepsOwnKind {
		scheme.AddKnownTypes(rbacv1.SchemeGroupVersion, &rbacv1.Role{})
	}
	mapper := meta.NewDefaultRESTMapper(nil)
	mapper.Add(k.GroupVersionKind, meta.RESTScopeRoot)

	config := server.Config()
	config.ContentType = k.contentType
	config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		response, err := next.RoundTrip(r)
		if err == nil && !strings.HasPrefix(response.Header.Get("Content-Type"), k.contentType) {
			t.Errorf("the response to %s is not in %s", r.URL, k.contentType)
		}
		return response, err
	}))

	c := must.Get(newCache(config, cache.Options{Scheme: scheme, Mapper: mapper}))
	informer := must.Get(c.GetInformerForKind(t.Context(), k.GroupVersionKind))
	go func() { _ = c.Start(t.Context()) }()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if !c.WaitForCacheSync(ctx) {
		t.Fatal("the cache has not synced")
	}
	return informer.(toolscache.SharedIndexInformer)
}
