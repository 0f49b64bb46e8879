package factory

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/store/selectors"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
)

var testNamespaces = []string{"default", "kube-system", "kube-public"}

// drawMap returns a ConfigMap with one of 100 owners and random labels. The
// label lN has one of N+2 values, or is missing. There are more labels than can
// get an index.
func drawMap(random *rand.Rand, n int) *corev1.ConfigMap {
	m := &corev1.ConfigMap{
		Namespace: testNamespaces[n%3],
		Name:      fmt.Sprint("m", n),
		Labels:    map[string]string{},
	}
	for label := range selectors.MaxLabels + 4 {
		if value := random.IntN(label + 3); value > 0 {
			m.Labels[fmt.Sprint("l", label)] = fmt.Sprint(value)
		}
	}

	owner := types.UID(fmt.Sprint("owner", random.IntN(100)))
	m.OwnerReferences = []metav1.OwnerReference{
		{APIVersion: "v1", Kind: "Owner", Name: "o", UID: owner, Controller: new(true)},
	}
	return m
}

// withMaps runs a test with a synced informer of 1,200 ConfigMaps, without and with a scope.
func withMaps(t *testing.T, test func(*testing.T, *harktest.Server, *Shared, *rand.Rand)) {
	set := scope.NewNamespaceSet("of the test")
	set.Set(testNamespaces)
	for _, rule := range []Rule{{}, {Set: set}} {
		synctest.Test(t, func(t *testing.T) {
			server := harktest.StartWith(t, harktest.Options{InMemory: true})
			random := rand.New(rand.NewPCG(1, 2))
			for n := range 1200 {
				must.Get(0, server.Put(drawMap(random, n)))
			}

			client := must.Get(kube.New(server.Config(), kube.Options{}))
			defer client.CloseIdle()
			kind := must.Get(client.KindFor(t.Context(), corev1.SchemeGroupVersion.WithKind("ConfigMap")))
			i := New(client, slog.New(slog.DiscardHandler)).Acquire(kind, listwatch.Options{}, rule)
			defer i.Release()
			i.Start()

			must.Get(0, i.Informer.WaitSync(t.Context()))
			synctest.Wait() // a read adds no index while the list is being committed
			test(t, server, i, random)
		})
	}
}

func TestCandidates_haveEachMatchOnce(t *testing.T) {
	withMaps(t, func(t *testing.T, server *harktest.Server, i *Shared, random *rand.Rand) {
		for range 300 {
			must.Get(0, server.Put(drawMap(random, random.IntN(1300))))
			synctest.Wait()

			term := func() string {
				forms := []string{
					"l%d=1", "l%d==2", "l%d in (1,2,1)", "l%d!=1", "l%d", "!l%d", "l%d notin (2)",
				}
				return fmt.Sprintf(forms[random.IntN(len(forms))], random.IntN(selectors.MaxLabels+4))
			}
			selector := must.Get(labels.Parse(term() + "," + term()))
			namespace := []string{"", "default"}[random.IntN(2)]
			owner := []string{"", "", "owner1"}[random.IntN(3)]

			candidates := slices.Collect(i.Candidates(namespace, owner, nil, selector))
			times := map[string]int{}
			for _, o := range candidates {
				times[o.Key().String()]++
			}

			for o := range i.Informer.Store().All() {
				isThere := namespace == "" || o.Key().Namespace == namespace
				isOwned := owner == "" || o.Owner().UID == owner
				matches := isThere && isOwned && selector.Matches(o.Labels())
				if matches && times[o.Key().String()] != 1 {
					t.Fatalf("%q, %q, %s: %s is a candidate %d times",
						namespace, owner, selector, o.Key(), times[o.Key().String()])
				}
			}
		}

		if indexes := i.selectorIndexes.Len(); indexes != selectors.MaxLabels+1 {
			t.Errorf("%d indexes; want the bound and that of the owner", indexes)
		}
	})
}

func TestCandidates_comeFromTheSmallestIndex(t *testing.T) {
	withMaps(t, func(t *testing.T, _ *harktest.Server, i *Shared, _ *rand.Rand) {
		// The order of the cases matters, because the indexes that one adds stay
		// for the next.
		for _, c := range []struct {
			namespace, owner, selector string
			most, indexes              int
		}{
			{"default", "", "l0!=1", 400, 0},
			{"", "owner1", "l0=1", 25, 1}, // the label needs no index then
			{"", "", "l0=1,l11=1", 120, 3},
			{"default", "", "l11=none", 0, 3},
		} {
			found := len(slices.Collect(
				i.Candidates(c.namespace, c.owner, nil, must.Get(labels.Parse(c.selector)))))
			if indexes := i.selectorIndexes.Len(); found > c.most || indexes != c.indexes {
				t.Errorf("%+v: %d candidates and %d indexes", c, found, indexes)
			}
		}
	})
}

// The store tests each candidate against each term.
func TestNarrow_returnsOneTermForEachIndex(t *testing.T) {
	withMaps(t, func(t *testing.T, _ *harktest.Server, i *Shared, _ *rand.Rand) {
		text := "l1 in (1,2,3,2)" + strings.Repeat(",l2 in (1,2,3,4),l1 in (3,2,none)", 3000)
		q := selectors.Query{Selectors: []labels.Selector{must.Get(labels.Parse(text))}}

		got := fmt.Sprint(i.selectorIndexes.Narrow(i.Informer, "", nil, &q))
		if want := "[{hark label l1 [2 3]} {hark label l2 [1 2 3 4]}]"; got != want {
			t.Errorf("the terms are %.200s; want %s", got, want)
		}
	})
}
