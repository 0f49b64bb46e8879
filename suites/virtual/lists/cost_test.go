package lists_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// countingSelector counts how often it is asked for its terms.
type countingSelector struct {
	labels.Selector
	calls int
}

func (s *countingSelector) Requirements() (labels.Requirements, bool) {
	s.calls++
	return s.Selector.Requirements()
}

// The terms of such a selector need not say what it matches.
func TestList_neverAsksASelectorOfTheProgramsOwnTypeForItsTerms(t *testing.T) {
	const namespaces = 4
	for _, secrets := range []int{60, 100 * namespaces} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, namespaces, true)
			for n := range secrets {
				w.put(secret(n, namespaces, map[string]string{"app": "web"}))
			}

			native, _ := w.startController(func(context.Context, *hark.Cache, hark.Key) error { return nil })
			dropIn, _ := w.startClientgo()
			for _, l := range []lister{w.startHarkctrl(), w.startInformer(), native, dropIn} {
				selector := &countingSelector{Selector: labels.ValidatedSetSelector{"app": "web"}}
				found := must.Get(l.list(t.Context(), query{selector: selector}))
				if len(found) != secrets || selector.calls != 0 {
					t.Errorf("%s has found %d of %d, and asked for the terms %d times",
						l.name, len(found), secrets, selector.calls)
				}
			}
		})
	}
}

// workload is a selector, and the Secrets that it is applied to.
type workload struct {
	secrets  int
	labelsOf func(n int) map[string]string
	terms    terms

	// namespaces is the number of namespaces, each with a watch of its own, that are
	// listed together. If it is 0, one watch serves the only namespace.
	namespaces int
}

type terms = []metav1.LabelSelectorRequirement

func in(label string, values ...string) terms {
	return terms{{Key: label, Operator: metav1.LabelSelectorOpIn, Values: values}}
}

// without returns terms that require each of the labels to be missing.
func without(names ...string) (all terms) {
	for _, name := range names {
		all = append(all, terms{{Key: name, Operator: metav1.LabelSelectorOpDoesNotExist}}...)
	}
	return all
}

// withLabels returns labels for each Secret: its own "id", "a" and "z" with the value 0,
// and some more without a value. Terms are tested in the order of their labels, so
// without("a") rules out each Secret at once, and without("z") at the very end.
func withLabels(more int) func(int) map[string]string {
	return func(n int) map[string]string {
		set := map[string]string{"a": "0", "id": fmt.Sprint(n), "z": "0"}
		for _, name := range words("m", more) {
			set[name] = ""
		}
		return set
	}
}

// ordinary returns a workload of 1,000 apps with five Secrets each.
func ordinary(selector ...terms) workload {
	return workload{secrets: 5000, terms: slices.Concat(selector...), labelsOf: func(n int) map[string]string {
		return map[string]string{
			"app": fmt.Sprint("app", n/5), "tier": "web", "old": fmt.Sprint(n < 2505), "ready": fmt.Sprint(n >= 2500),
		}
	}}
}

// hostile holds workloads in which a tenant has made two things large. Both grow with
// the scale, so a cost that is their product grows with its square.
var hostile = map[string]func(scale int) workload{
	"values,terms": func(scale int) workload {
		repeated := slices.Repeat(in("z", "0"), 1500*scale)
		all := slices.Concat(in("a", words("", 5000*scale)...), repeated, without("z"))
		return workload{secrets: 65, labelsOf: withLabels(0), terms: all}
	},
	"values,distinct-terms": func(scale int) workload {
		all := in("a", words("", 5000*scale)...)
		for _, name := range words("b", 2500*scale) {
			all = append(all, in(name, "0")...)
		}
		return workload{secrets: 65, labelsOf: withLabels(0), terms: all}
	},
	"values,objects": func(scale int) workload {
		all := slices.Concat(without("a"), in("id", words("", 1500*scale)...))
		return workload{secrets: 1500 * scale, labelsOf: withLabels(0), terms: all}
	},
	"values,namespaces": func(scale int) workload {
		all := slices.Concat(without("a"), in("id", words("", 25_000*scale)...))
		return workload{namespaces: 15 * scale, secrets: 70 * 15 * scale, labelsOf: withLabels(0), terms: all}
	},
	"terms,labels": func(scale int) workload {
		all := without(append(words("x", 1250*scale), "z")...)
		return workload{secrets: 50, labelsOf: withLabels(75 * scale), terms: all}
	},
	"terms,objects-of-32-labels": func(scale int) workload {
		all := without(append(words("x", 16*scale), "z")...)
		return workload{secrets: 1000 * scale, labelsOf: withLabels(29), terms: all}
	},
	// This is the largest number of labels that is scanned for each term.
	"terms,objects-of-8-labels": func(scale int) workload {
		all := without(append(words("x", 125*scale), "z")...)
		return workload{secrets: 250 * scale, labelsOf: withLabels(5), terms: all}
	},
}

// BenchmarkList converts a selector and lists with it, as an operator does with the
// one in a spec. It reports the time as a multiple of controller-runtime's. With
// -cpu 1, that includes the garbage collector.
func BenchmarkList(b *testing.B) {
	for _, c := range []struct {
		name string
		workload
	}{
		{"one-label", ordinary(in("app", "app7"))},
		{"two-common-labels", ordinary(in("old", "true"), in("ready", "true"))},
		{"300-values", ordinary(in("app", append(words("other", 300), "app7")...))},
		{"scan", ordinary(without("tier"))},
		{"scan-by-4-terms", ordinary(without("canary", "debug", "paused", "tier"))},
	} {
		b.Run("ordinary/"+c.name, c.run)
	}

	for _, name := range slices.Sorted(maps.Keys(hostile)) {
		for _, scale := range []int{1, 4} {
			b.Run(fmt.Sprintf("hostile/%s/scale-%d", name, scale), hostile[name](scale).run)
		}
	}
}

// run measures each way to list.
func (load workload) run(b *testing.B) {
	namespaces := max(load.namespaces, 1)
	w := newWorld(b, namespaces, load.namespaces > 0)
	for n := range load.secrets {
		w.put(secret(n, namespaces, load.labelsOf(n)))
	}
	namespace := namespaceNumber(0)
	if load.namespaces > 0 {
		namespace = ""
	}

	dropIn, _ := w.startClientgo()
	native, tracked := w.startTracked()
	var peer time.Duration
	for _, l := range []lister{w.startPeer(), w.startHarkctrl(), dropIn, w.startInformer(), native, tracked} {
		list := func() {
			selector := must.Get(metav1.LabelSelectorAsSelector(&metav1.LabelSelector{MatchExpressions: load.terms}))
			must.Get(l.list(b.Context(), query{namespace: namespace, selector: selector}))
		}
		b.Run(l.name, func(b *testing.B) { measure(b, &peer, list) })
	}
}

// measure reports the time of f, and its ratio to that of the peer, whose benchmark
// runs first. A first call, which may build an index, does not count.
func measure(b *testing.B, peer *time.Duration, f func()) {
	f()
	b.ReportAllocs()
	for b.Loop() {
		f()
	}

	perCall := b.Elapsed() / time.Duration(b.N)
	if strings.HasSuffix(b.Name(), "/peer") {
		*peer = perCall
	}
	if *peer > 0 {
		b.ReportMetric(float64(perCall)/float64(*peer), "x-peer")
	}
}

// startTracked returns two listers of one controller. The second lists in a reconcile,
// and then runs another reconcile that reads nothing. Each call thus includes the cost
// of recording the List, and of removing that record.
func (w *world) startTracked() (untracked, tracked lister) {
	work := make(chan func(context.Context, *hark.Cache))
	object := reader("reader")
	untracked, controller := w.startController(func(ctx context.Context, c *hark.Cache, _ hark.Key) error {
		(<-work)(ctx, c)
		return nil
	})
	reconcile := func(f func(context.Context, *hark.Cache)) {
		rig.Must(w, controller.Enqueue(hark.Key{Namespace: object.Namespace, Name: object.Name}, 0))
		work <- f
	}

	// The reads of a key without an object would be forgotten at once anyway.
	w.put(object)
	work <- func(context.Context, *hark.Cache) {}

	list := func(_ context.Context, q query) (found []*corev1.Secret, err error) {
		reconcile(func(ctx context.Context, c *hark.Cache) { found, err = listIn(ctx, c, q) })
		reconcile(func(context.Context, *hark.Cache) {})
		return found, err
	}
	return untracked, lister{name: "Reads", list: list}
}

// BenchmarkIndex looks up many values of client-go's Index, while the write of an
// object with as many other values is pending.
func BenchmarkIndex(b *testing.B) {
	for _, count := range []int{5000, 20_000} {
		b.Run(fmt.Sprint("values-", count), func(b *testing.B) {
			withWords := func(prefix string) *corev1.Secret {
				s := secret(0, 1, nil)
				s.Annotations = map[string]string{"words": strings.Join(words(prefix, count), " ")}
				return s
			}
			written := withWords("a")
			example := withWords("b")

			w := newWorld(b, 1, false)
			l, ours := w.startClientgo()
			w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Hour})
			rig.Must(b, l.writer.Create(b.Context(), written))
			theirs := cache.NewIndexer(cache.MetaNamespaceKeyFunc, indexers)
			rig.Must(b, theirs.Add(written))

			var peer time.Duration
			b.Run("peer", func(b *testing.B) {
				measure(b, &peer, func() { must.Get(theirs.Index("words", example)) })
			})
			b.Run("clientgo", func(b *testing.B) {
				measure(b, &peer, func() { must.Get(ours.Index("words", example)) })
			})
		})
	}
}
