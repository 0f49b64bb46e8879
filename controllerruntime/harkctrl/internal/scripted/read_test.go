package scripted_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/heaptest"
)

// A List by two fields reads the map of indexers without a lock, so a write to
// the map at that moment would crash the process.
func TestList_byLabelsLeavesTheMapOfIndexersAlone(t *testing.T) {
	compareWithStock(t, modes[0], cache.Options{}, func(w *world) {
		// A small cache builds no index of labels, so this needs many pods.
		for n := range 70 {
			w.send("ADDED", w.put(fmt.Sprint("p", n)))
		}
		indexers := w.informer.GetIndexer().GetIndexers()
		w.settle()

		w.list(client.MatchingLabels{"size": "1"})
		w.see(slices.Sorted(maps.Keys(indexers)))
	})
}

// sizeTwo matches other pods than its embedded selector.
type sizeTwo struct{ labels.Selector }

func (sizeTwo) Matches(l labels.Labels) bool {
	set, _ := l.(labels.Set)
	return set["size"] == "2"
}

func TestList_appliesASelectorOfTheProgramsOwnType(t *testing.T) {
	compareWithStock(t, modes[0], cache.Options{}, func(w *world) {
		for n := range 70 {
			w.send("ADDED", w.put(fmt.Sprint("p", n)))
		}
		w.settle()

		for _, embedded := range []labels.Selector{labels.Set{"size": "1"}.AsSelector(), labels.Everything()} {
			w.list(&client.ListOptions{LabelSelector: sizeTwo{embedded}})
			w.list(client.MatchingLabelsSelector{Selector: sizeTwo{embedded}})
		}
	})
}

// A scan would make a map of the labels of each pod.
func TestList_usesAnIndexForMatchingLabelsSelector(t *testing.T) {
	list := listPods(client.MatchingLabelsSelector{Selector: labels.Set{"name": "object-1"}.AsSelector()})
	servePods(1).run(t, harkctrl.NewCache, cache.Options{}, func(ctx context.Context, c cache.Cache) {
		list(ctx, c) // this builds the index
		if got := heaptest.Allocated(func() { list(ctx, c) }); got > 100_000 {
			t.Errorf("a list of one in 1,000 pods allocates %d bytes", got)
		}
	})
}

// The scheme cannot name the kind of such an object, unless its TypeMeta does.
func TestGet_withoutACopyWorksForATypeWithTwoKinds(t *testing.T) {
	formerKind := schema.GroupVersionKind{Group: "former.example.com", Version: "v1", Kind: "Pod"}
	scheme := runtime.NewScheme()
	scheme.AddKnownTypeWithName(formerKind, &corev1.Pod{})
	utilruntime.Must(corev1.AddToScheme(scheme))

	newPod := func() *corev1.Pod {
		return &corev1.Pod{APIVersion: "v1", Kind: "Pod"}
	}
	server := serveProtobuf("Pod", &corev1.PodList{Items: []corev1.Pod{{ObjectMeta: uniqueMeta(0, 1)}}})

	expectGet := func(name string, o cache.Options, opts ...client.GetOption) {
		o.Scheme = scheme
		for _, newCache := range []cache.NewCacheFunc{cache.New, harkctrl.NewCache} {
			server.run(t, newCache, o, func(ctx context.Context, c cache.Cache) {
				// The list creates the informer, from a pod without TypeMeta.
				listPods()(ctx, c)
				if err := c.Get(ctx, client.ObjectKey{Namespace: "n", Name: "object-0"},
					newPod(), opts...); err != nil {
					t.Errorf("%s, %T: %v", name, c, err)
				}
			})
		}
	}

	expectGet("in the read", cache.Options{}, client.UnsafeDisableDeepCopy)
	expectGet("in the options", cache.Options{
		ByObject: map[client.Object]cache.ByObject{newPod(): {UnsafeDisableDeepCopy: new(true)}},
	})
}
