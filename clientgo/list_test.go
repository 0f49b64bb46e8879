package clientgo_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func oneOf(random *rand.Rand, values ...string) string { return values[random.IntN(len(values))] }

func randomSelector(t testing.TB, random *rand.Rand) labels.Selector {
	if random.IntN(20) == 0 {
		return labels.Nothing()
	}

	var requirements []string
	for range random.IntN(4) {
		form := oneOf(random,
			"K=1", "K==2", "K=", "K!=1", "K in (1,3)", "K in (2,)", "K notin (2,3)", "K", "!K", "K>1", "K<3")
		requirements = append(requirements, strings.ReplaceAll(form, "K", oneOf(random, "a", "b", "c")))
	}
	selector, err := labels.Parse(strings.Join(requirements, ","))
	rig.Must(t, err)
	return selector
}

// writeAtRandom creates, relabels or deletes one of 200 objects.
func writeAtRandom(w *contract.World, random *rand.Rand) {
	o := contract.Object(fmt.Sprint(oneOf(random, "default", "kube-system"), "/o", random.IntN(100)))
	for range 3 {
		o.Labels[oneOf(random, "a", "b", "c")] = oneOf(random, "", "1", "2", "3")
	}

	api := w.Client.CoreV1().ConfigMaps(o.Namespace)
	_, err := api.Create(w.Context(), o, metav1.CreateOptions{})
	switch {
	case err == nil:
	case random.IntN(4) == 0:
		err = api.Delete(w.Context(), o.Name, metav1.DeleteOptions{})
	default:
		_, err = api.Update(w.Context(), o, metav1.UpdateOptions{})
	}
	rig.Must(w, err)
}

func TestList_returnsThePointersOfTheLister(t *testing.T) {
	randtest.Run(t, 3, func(t *testing.T, seed uint64) {
		contract.OnBoth(t, []contract.Backend{contract.Plain[0], contract.Fakes[0]}, func(w *contract.World) {
			random := rand.New(rand.NewPCG(seed, 0))
			w.Start()
			if w.Server != nil {
				w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: 10 * time.Second})
			}

			for range 400 {
				rig.Settle(time.Second)
				writeAtRandom(w, random)
				if w.Server == nil {
					synctest.Wait() // otherwise the event might come between the two lists
				}

				namespace := oneOf(random, "", "default", "kube-system", "empty")
				selector := randomSelector(w, random)
				got, err := clientgo.List[corev1.ConfigMap](w.Store, namespace, selector)
				rig.Must(w, err)
				want, err := w.Lister.ConfigMaps(namespace).List(selector)
				rig.Must(w, err)
				if len(got) != len(want) || !sets.New(got...).HasAll(want...) {
					w.Fatalf("%q in %q: got %v; want %v",
						selector, namespace, contract.ShowAll(got, nil), contract.ShowAll(want, nil))
				}
			}
		})
	})
}

func TestList_refusesAWrongType(t *testing.T) {
	contract.OnBoth(t, contract.Fakes[:1], func(w *contract.World) {
		w.Put("a=1")
		w.Start()
		contract.Expect(w, "clientgo: the indexer has a *v1.ConfigMap, but List was called for a *v1.Pod",
			contract.ShowAll(clientgo.List[corev1.Pod](w.Store, "", nil)))
	})
}

func TestList_needsNoIndexOfNamespaces(t *testing.T) {
	indexer := clientgo.NewSharedIndexInformer(&cache.ListWatch{}, &corev1.ConfigMap{}, 0, nil).GetIndexer()
	rig.Must(t, indexer.Replace([]any{contract.Object("a=1"), contract.Object("other/b=1")}, ""))
	contract.Expect(t, "[b=1]", contract.ShowAll(clientgo.List[corev1.ConfigMap](indexer, "other", nil)))
}
