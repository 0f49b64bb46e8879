package harkctrl_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// form returns an empty object and an empty list of a core kind.
type form func(kind string) (client.Object, client.ObjectList)

func withKind[T runtime.Object](object T, kind string) T {
	object.GetObjectKind().SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind))
	return object
}

var forms = []form{
	func(kind string) (client.Object, client.ObjectList) {
		if kind == "Node" {
			return &corev1.Node{}, &corev1.NodeList{}
		}
		return &corev1.ConfigMap{}, &corev1.ConfigMapList{}
	},
	func(kind string) (client.Object, client.ObjectList) {
		return withKind(&unstructured.Unstructured{}, kind), withKind(&unstructured.UnstructuredList{}, kind+"List")
	},
	func(kind string) (client.Object, client.ObjectList) {
		return withKind(&metav1.PartialObjectMetadata{}, kind), withKind(&metav1.PartialObjectMetadataList{}, kind+"List")
	},
}

func cacheOptions() map[string]cache.Options {
	isRed := labels.SelectorFromSet(labels.Set{"color": "red"})
	annotate := func(object any) (any, error) {
		object.(client.Object).SetAnnotations(map[string]string{"transformed": "yes"})
		return object, nil
	}
	of := func(o cache.ByObject) map[client.Object]cache.ByObject {
		return map[client.Object]cache.ByObject{&corev1.ConfigMap{}: o}
	}
	return map[string]cache.Options{
		"default":    {},
		"namespaces": {DefaultNamespaces: map[string]cache.Config{"a": {}, "b": {}}},
		"one, with a selector and without managed fields": {
			DefaultNamespaces: map[string]cache.Config{"a": {}}, DefaultLabelSelector: isRed, DefaultTransform: cache.TransformStripManagedFields(),
		},
		"a name": {ByObject: of(cache.ByObject{Field: fields.OneTermEqualSelector("metadata.name", "x")})},
		"options for each namespace": {
			DefaultNamespaces: map[string]cache.Config{"c": {LabelSelector: labels.Everything()}},
			ByObject: of(cache.ByObject{Label: isRed, Namespaces: map[string]cache.Config{
				"a": {LabelSelector: labels.Everything(), Transform: annotate}, cache.AllNamespaces: {},
			}}),
		},
	}
}

// describeRead describes the result of a read. The items of a list are sorted, because the stock cache has no order.
func describeRead(result runtime.Object, err error) string {
	if err != nil {
		return fmt.Sprintf("not found: %t, no kind: %t", apierrors.IsNotFound(err), meta.IsNoMatchError(err))
	}
	objects := []runtime.Object{result}
	if meta.IsListType(result) {
		objects = must(meta.ExtractList(result))
	}
	var texts []string
	for _, object := range objects {
		texts = append(texts, string(must(json.Marshal(object))))
	}
	slices.Sort(texts)
	return strings.Join(texts, " ")
}

func TestCache_readsEqualThoseOfTheStockCache(t *testing.T) {
	for name, options := range cacheOptions() {
		t.Run(name, func(t *testing.T) {
			randtest.Run(t, 2, func(t *testing.T, seed uint64) {
				inWorld(t, func(w *world) { compareReads(w, rand.New(rand.NewPCG(seed, 0)), options) })
			})
		})
	}
}

func compareReads(w *world, random *rand.Rand, options cache.Options) {
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	for _, name := range []string{"a", "b", "c"} {
		w.check(w.server.Create(w.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}))
	}
	var caches []cache.Cache
	for _, isStock := range []bool{true, false} {
		w.isStock = isStock
		mgr := w.newManager(ctrl.Options{Cache: options})
		for _, form := range forms {
			for _, label := range []string{"color", "size"} {
				object, _ := form("ConfigMap")
				w.check(mgr.GetFieldIndexer().IndexField(w.Context(), object, label, func(o client.Object) []string {
					return []string{o.GetLabels()[label], "any"}
				}))
			}
		}
		w.start(mgr)
		caches = append(caches, mgr.GetCache())
	}

	for range 25 {
		metadata := metav1.ObjectMeta{Name: pick("x", "y", "z"), Labels: map[string]string{"color": pick("red", "blue"), "size": pick("s", "l")}}
		var changed harktest.Object = &corev1.Node{ObjectMeta: metadata}
		if metadata.Namespace = pick("a", "b", "c", ""); metadata.Namespace != "" {
			changed = &corev1.ConfigMap{ObjectMeta: metadata, Data: map[string]string{"text": pick("one", "two")}}
		}
		switch random.IntN(8) {
		case 0:
			w.check(client.IgnoreNotFound(w.server.Delete(w.Context(), changed)))
		case 1: // the watches miss the change, and list again
			w.server.CloseWatches()
			w.check(w.server.Put(changed))
			w.server.Compact()
			w.pass(time.Minute)
		default:
			w.check(w.server.Put(changed))
		}
		w.pass(time.Second)

		for range 20 {
			kind, form := pick("ConfigMap", "ConfigMap", "Node", "Missing"), forms[random.IntN(len(forms))]
			key := client.ObjectKey{Namespace: pick("a", "b", "c", ""), Name: pick("x", "y", "z", "")}
			listOptions := []client.ListOption{client.InNamespace(key.Namespace)}
			for _, option := range []client.ListOption{
				client.MatchingLabels{"color": "red"}, client.HasLabels{"none"}, client.MatchingFields{pick("color", "unknown"): pick("blue", "any")},
				client.MatchingFields{"color": "any", "size": "s"}, client.MatchingFieldsSelector{Selector: fields.OneTermNotEqualSelector("size", "s")},
				client.Continue("more"), client.Limit(100),
			} {
				if kind != "Missing" && random.IntN(6) == 0 { // of two errors either may come
					listOptions = append(listOptions, option)
				}
			}
			var gets, lists []string
			for _, c := range caches {
				object, list := form(kind)
				gets = append(gets, describeRead(object, c.Get(w.Context(), key, object)))
				lists = append(lists, describeRead(list, c.List(w.Context(), list, listOptions...)))
				clear(object.GetLabels()) // no later read may show that
			}
			if gets[0] != gets[1] || lists[0] != lists[1] {
				object, _ := form(kind)
				w.Fatalf("%s as %T, %v, %v:\nGet:\n%s\n%s\nList:\n%s\n%s", kind, object, key, listOptions, gets[0], gets[1], lists[0], lists[1])
			}
		}
	}
}

func TestCache_failsAsTheStockCacheDoes(t *testing.T) {
	likeStock(t, func(w *world) {
		mgr := w.newManager(ctrl.Options{Cache: cache.Options{ReaderFailOnMissingInformer: true}})
		c := mgr.GetCache()
		get := func(object client.Object) { w.seen.add("%T", c.Get(w.Context(), keyOf("a"), object)) }
		must(c.GetInformerForKind(w.Context(), schema.GroupVersionKind{Version: "v1", Kind: "Secret"}))
		get(&corev1.Secret{})
		w.start(mgr)
		get(&corev1.ConfigMap{})
		w.seen.add("%v", c.Get(w.Context(), keyOf("a"), &corev1.Secret{}))
		for range 2 {
			err := c.IndexField(w.Context(), &corev1.Secret{}, "field", func(client.Object) []string { return nil })
			w.seen.add("%t", err != nil && strings.Contains(err.Error(), "indexer conflict"))
		}
	})
}
