package harkctrl_test

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
)

type namespaces = map[string]cache.Config

func ofConfigMaps(o cache.ByObject) map[client.Object]cache.ByObject {
	return map[client.Object]cache.ByObject{&corev1.ConfigMap{}: o}
}

// mark returns a transform that stores a text in GenerateName. The function
// listed shows it after the object's name.
func mark(text string) toolscache.TransformFunc {
	return func(o any) (any, error) {
		o.(client.Object).SetGenerateName(text)
		return o, nil
	}
}

func joinSorted(words []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(words))), " ")
}

// listed describes the ConfigMaps of a cache, or the type of its error.
func listed(w *world, c cache.Cache) string {
	var list corev1.ConfigMapList
	if err := c.List(w.Context(), &list); err != nil {
		return fmt.Sprintf("%T", err)
	}

	var words []string
	for _, o := range list.Items {
		words = append(words, o.Namespace+"/"+o.Name+o.GenerateName)
	}
	return joinSorted(words)
}

func listedAfterAnUpdate(w *world, c cache.Cache) string {
	listed(w, c)
	w.label(&corev1.ConfigMap{Namespace: "a", Name: "x"}, "is", "new")
	w.pass(time.Second)
	return listed(w, c)
}

// shared returns the namespaces in which Get and List give the same memory.
func shared(w *world, c cache.Cache) string {
	var list corev1.ConfigMapList
	w.check(c.List(w.Context(), &list))

	var words []string
	for _, item := range list.Items {
		var got corev1.ConfigMap
		w.check(c.Get(w.Context(), client.ObjectKeyFromObject(&item), &got))
		if reflect.ValueOf(got.Labels).Pointer() == reflect.ValueOf(item.Labels).Pointer() {
			words = append(words, item.Namespace)
		}
	}
	return joinSorted(words)
}

// bookmarked returns the paths of the watches that ask for bookmarks.
func bookmarked(w *world, c cache.Cache) string {
	listed(w, c)

	var words []string
	for _, r := range w.server.Requests() {
		if r.Query.Get("allowWatchBookmarks") == "true" {
			words = append(words, strings.TrimPrefix(r.Path, "/api/v1/"))
		}
	}
	return joinSorted(words)
}

// resyncsIn returns a probe that waits for d. It counts the resyncs of a/x and
// b/x, which are updates with the same pointer twice, and any further lists.
func resyncsIn(d time.Duration) func(*world, cache.Cache) string {
	return func(w *world, c cache.Cache) string {
		must.Get(must.Get(c.GetInformer(w.Context(), &corev1.ConfigMap{}, cache.BlockUntilSynced(false))).
			AddEventHandler(toolscache.ResourceEventHandlerFuncs{
				UpdateFunc: func(old, o any) {
					w.seen.add("%s %t", client.ObjectKeyFromObject(o.(client.Object)), old == o)
				},
			}))
		w.pass(time.Second)
		w.server.ForgetRequests()

		w.pass(d)
		return fmt.Sprintf("a %d, b %d, lists %d",
			w.seen.count("a/x true"), w.seen.count("b/x true"), w.requests("list", "configmaps"))
	}
}

// Each row is a statement of the documentation of cache.Options, cache.ByObject
// or cache.Config. The options that replace a part of the cache are in
// TestNewManager_takesTheUsersParts.
func TestCache_keepsTheContractOfItsOptions(t *testing.T) {
	type options = cache.Options
	type kind = cache.ByObject
	is := func(name string) labels.Selector { return labels.SelectorFromSet(labels.Set{"is": name}) }
	called := func(name string) fields.Selector { return fields.OneTermEqualSelector("metadata.name", name) }
	const all = "a/x a/y b/x b/y"

	for _, row := range []struct {
		rule    string
		options options
		probe   func(*world, cache.Cache) string
		want    string
	}{
		{"Scheme maps types to kinds", options{
			Scheme: runtime.NewScheme(),
		}, listed, "*runtime.notRegisteredErr"},
		{"Mapper maps kinds to resources", options{
			Mapper: meta.NewDefaultRESTMapper(nil),
		}, listed, "*meta.NoKindMatchError"},
		{"a read starts an informer", options{}, listed, all},
		{"ReaderFailOnMissingInformer", options{
			ReaderFailOnMissingInformer: true,
		}, listed, "*internal.ErrResourceNotCached"},

		{"resyncs come each ten hours", options{}, resyncsIn(12 * time.Hour), "a 1, b 1, lists 0"},
		{"SyncPeriod", options{
			SyncPeriod: new(time.Minute),
		}, resyncsIn(150 * time.Second), "a 2, b 2, lists 0"},
		{"SyncPeriod of a kind and a namespace", options{
			ByObject: ofConfigMaps(kind{
				SyncPeriod: new(time.Minute),
				Namespaces: namespaces{"a": {}, "b": {SyncPeriod: new(2 * time.Minute)}},
			}),
		}, resyncsIn(150 * time.Second), "a 2, b 1, lists 0"},

		{"only DefaultNamespaces are watched", options{
			DefaultNamespaces: namespaces{"a": {}},
		}, listed, "a/x a/y"},
		{"AllNamespaces are the others", options{
			DefaultNamespaces: namespaces{"a": {LabelSelector: is("x")}, cache.AllNamespaces: {}},
		}, listed, "a/x b/x b/y"},
		{"AllNamespaces of a kind", options{
			ByObject: ofConfigMaps(kind{
				Namespaces: namespaces{"a": {}, cache.AllNamespaces: {LabelSelector: is("x")}},
			}),
		}, listed, "a/x a/y b/x"},
		{"a kind has its own Namespaces", options{
			DefaultNamespaces: namespaces{"a": {}},
			ByObject:          ofConfigMaps(kind{Namespaces: namespaces{"b": {}}}),
		}, listed, "b/x b/y"},
		{"nil Namespaces are the default", options{
			DefaultNamespaces: namespaces{"a": {}},
			ByObject:          ofConfigMaps(kind{}),
		}, listed, "a/x a/y"},
		{"empty Namespaces are all", options{
			DefaultNamespaces: namespaces{"a": {}},
			ByObject:          ofConfigMaps(kind{Namespaces: namespaces{}}),
		}, listed, all},
		{"ByObject is for one kind", options{
			ByObject: map[client.Object]kind{&corev1.Secret{}: {Label: is("x")}},
		}, listed, all},

		{"Label", options{
			DefaultLabelSelector: is("x"),
			ByObject:             ofConfigMaps(kind{Label: is("y")}),
		}, listed, "a/y b/y"},
		{"Field", options{
			DefaultFieldSelector: called("x"),
			ByObject:             ofConfigMaps(kind{Field: called("y")}),
		}, listed, "a/y b/y"},
		{"only a nil LabelSelector is defaulted", options{
			DefaultLabelSelector: is("x"),
			DefaultNamespaces:    namespaces{"a": {}, "b": {LabelSelector: labels.Everything()}},
		}, listed, "a/x b/x b/y"},
		{"only a nil FieldSelector is defaulted", options{
			DefaultFieldSelector: called("x"),
			DefaultNamespaces:    namespaces{"a": {}, "b": {FieldSelector: fields.Everything()}},
		}, listed, "a/x b/x b/y"},

		{"a transform gets new and updated objects", options{
			DefaultTransform: mark("1"),
		}, listedAfterAnUpdate, "a/x1 a/y1 b/x1 b/y1"},
		{"a namespace precedes the default", options{
			DefaultTransform:  mark("1"),
			DefaultNamespaces: namespaces{"a": {}, "b": {Transform: mark("2")}},
		}, listed, "a/x1 a/y1 b/x2 b/y2"},
		{"a kind precedes DefaultNamespaces, but not its own", options{
			DefaultNamespaces: namespaces{"a": {Transform: mark("1")}},
			ByObject: ofConfigMaps(kind{
				Transform:  mark("2"),
				Namespaces: namespaces{"a": {}, "b": {Transform: mark("3")}},
			}),
		}, listed, "a/x2 a/y2 b/x3 b/y3"},

		{"reads are copies", options{}, shared, ""},
		{"UnsafeDisableDeepCopy of a kind", options{
			ByObject: ofConfigMaps(kind{UnsafeDisableDeepCopy: new(true)}),
		}, shared, "a b"},
		{"DefaultUnsafeDisableDeepCopy", options{
			DefaultUnsafeDisableDeepCopy: new(true),
			DefaultNamespaces:            namespaces{"a": {}, "b": {UnsafeDisableDeepCopy: new(false)}},
		}, shared, "a"},

		{"watches ask for bookmarks", options{}, bookmarked, "configmaps"},
		{"EnableWatchBookmarks of a kind", options{
			ByObject: ofConfigMaps(kind{EnableWatchBookmarks: new(false)}),
		}, bookmarked, ""},
		{"DefaultEnableWatchBookmarks", options{
			DefaultEnableWatchBookmarks: new(false),
			DefaultNamespaces:           namespaces{"a": {}, "b": {EnableWatchBookmarks: new(true)}},
		}, bookmarked, "namespaces/b/configmaps"},
	} {
		t.Run(row.rule, func(t *testing.T) {
			onBoth(t, func(w *world) {
				// A streaming list needs bookmarks, which some rows turn off.
				w.withoutStreamingLists()
				w.createNamespaces("a", "b")
				for key := range strings.FieldsSeq(all) {
					namespace, name, _ := strings.Cut(key, "/")
					w.check(w.server.Put(&corev1.ConfigMap{
						Namespace: namespace,
						Name:      name,
						Labels:    labels.Set{"is": name},
					}))
				}

				mgr := w.newManager(ctrl.Options{Cache: row.options})
				w.start(mgr)
				if got := row.probe(w, mgr.GetCache()); got != row.want {
					w.Errorf("got %q, want %q", got, row.want)
				}
			})
		})
	}
}

// withoutStreamingLists replaces the server by an empty one that has no
// streaming lists. Call it before creating any objects.
func (w *world) withoutStreamingLists() {
	w.server = harktest.StartWith(w.T, harktest.Options{InMemory: true, NoStreamingLists: true})
	w.config = w.server.Config()
}

func (w *world) newCache(config *rest.Config, o cache.Options) (cache.Cache, error) {
	if w.isStock {
		return cache.New(config, o)
	}
	return harkctrl.NewCache(config, o)
}

func TestNewCache_refusesNamespacesForAClusterScopedKind(t *testing.T) {
	likeStock(t, func(w *world) {
		_, err := w.newCache(w.config, cache.Options{ByObject: map[client.Object]cache.ByObject{
			&corev1.Node{}: {Namespaces: namespaces{"a": {}}},
		}})
		w.seen.add("%s", err.Error())
	})
}

// notingCache adds "used" to a journal at each Get.
type notingCache struct {
	cache.Cache
	seen *journal
}

func (c *notingCache) Get(
	ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption,
) error {
	c.seen.add("used")
	return c.Cache.Get(ctx, key, into, options...)
}

func (w *world) notingHTTPClient() *http.Client {
	config := w.server.Config()
	config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		w.seen.add("used")
		return next.RoundTrip(r)
	}))
	return must.Get(rest.HTTPClientFor(config))
}

// Each part must be used, and Hark must still show own writes.
func TestNewManager_takesTheUsersParts(t *testing.T) {
	for name, set := range map[string]func(*world, *ctrl.Options){
		"Cache.HTTPClient":  func(w *world, o *ctrl.Options) { o.Cache.HTTPClient = w.notingHTTPClient() },
		"Client.HTTPClient": func(w *world, o *ctrl.Options) { o.Client.HTTPClient = w.notingHTTPClient() },
		"Client.Cache.Reader": func(w *world, o *ctrl.Options) {
			o.Client.Cache = &client.CacheOptions{Reader: &notingCache{seen: &w.seen}}
		},
		"NewCache": func(w *world, o *ctrl.Options) {
			o.NewCache = func(config *rest.Config, o cache.Options) (cache.Cache, error) {
				return &notingCache{must.Get(w.newCache(config, o)), &w.seen}, nil
			}
		},
		"Cache.NewInformer": func(w *world, o *ctrl.Options) {
			o.Cache.NewInformer = func(
				lw toolscache.ListerWatcher, example runtime.Object,
				resync time.Duration, x toolscache.Indexers,
			) toolscache.SharedIndexInformer {
				w.seen.add("used")
				if w.isStock {
					return toolscache.NewSharedIndexInformer(lw, example, resync, x)
				}
				return clientgo.NewSharedIndexInformer(lw, example, resync, x)
			}
		},
		"Cache.DefaultWatchErrorHandler": func(w *world, o *ctrl.Options) {
			w.server.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusForbidden, Times: 4})
			o.Cache.DefaultWatchErrorHandler = func(_ context.Context, _ *toolscache.Reflector, err error) {
				if apierrors.IsForbidden(err) {
					w.seen.add("used")
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, func(w *world) {
				w.readsOwnWrites = true
				var o ctrl.Options
				set(w, &o)
				mgr := w.newManager(o)
				if o.Client.Cache != nil { // its reader is a second cache
					second := must.Get(w.newCache(mgr.GetConfig(), cache.Options{}))
					o.Client.Cache.Reader.(*notingCache).Cache = second
					w.check(mgr.Add(second))
				}
				w.start(mgr)
				w.check(mgr.GetClient().List(w.Context(), &corev1.SecretList{}))

				// The watch is late, so only Hark finds the new Secret.
				w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
				w.check(mgr.GetClient().Create(w.Context(), &corev1.Secret{ObjectMeta: named("own")}))
				if err := mgr.GetClient().Get(w.Context(), keyOf("own"), &corev1.Secret{}); (err != nil) != w.isStock {
					w.Errorf("the read of an own write returns %v", err)
				}

				if w.seen.count("used") == 0 {
					w.Error("the option has no effect")
				}
			})
		})
	}
}
