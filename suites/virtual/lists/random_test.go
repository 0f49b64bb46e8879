package lists_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

const (
	namespaceCount = 3
	secretCount    = 330 // so that each namespace has enough for an index
	labelCount     = 10  // more than can get an index
)

// model is a world with random Secrets, and a plain copy of them.
type model struct {
	*world
	random  *rand.Rand
	secrets map[int]*corev1.Secret // by number
}

// inModel runs a test in virtual time, with one watch for all namespaces and with
// one for each.
func inModel(t *testing.T, test func(*model)) {
	randtest.Run(t, 10, func(t *testing.T, seed uint64) {
		for _, watchesEach := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				m := &model{
					world:   newWorld(t, namespaceCount, watchesEach),
					random:  rand.New(rand.NewPCG(seed, 0)),
					secrets: map[int]*corev1.Secret{},
				}
				direct := must.Get(client.New(m.config, client.Options{}))
				for n := range secretCount {
					m.change(direct, n)
				}
				test(m)
			})
		}
	})
}

func oneOf[T any](m *model, choices ...T) T { return choices[m.random.IntN(len(choices))] }

// drawLabel returns the name of a label, and a value for it. The label l0 has a
// hundred values, and the others have few.
func (m *model) drawLabel() (name, value string) {
	name = fmt.Sprint("l", m.random.IntN(oneOf(m, 3, labelCount)))
	return name, m.drawValue(name)
}

func (m *model) drawValue(label string) string {
	if label == "l0" {
		return fmt.Sprint(m.random.IntN(100))
	}
	return oneOf(m, "", "1", "1", "1", "2")
}

// drawSecret returns a Secret with about as many labels as are still scanned, or with
// far more.
func (m *model) drawSecret(n int) *corev1.Secret {
	s := secret(n, namespaceCount, map[string]string{})
	for _, name := range words("l", labelCount) {
		if m.random.IntN(10) > 0 {
			s.Labels[name] = m.drawValue(name)
		}
	}
	for _, name := range words("extra", oneOf(m, 0, 0, 0, 0, 30, 100)) {
		s.Labels[name] = "1"
	}
	s.Annotations = map[string]string{"words": m.drawWords(), "nonce": fmt.Sprint(m.random.Int())}
	return s
}

// drawWords returns some words for the index "words", which may repeat.
func (m *model) drawWords() string {
	var all []string
	for range oneOf(m, 0, 1, 3, 50) {
		all = append(all, fmt.Sprint(m.random.IntN(300)))
	}
	return strings.Join(all, " ")
}

// change creates, updates or deletes a Secret. before or after is nil if the Secret
// does not exist then.
func (m *model) change(through writer, n int) (before, after *corev1.Secret) {
	before = m.secrets[n]
	after = m.drawSecret(n)
	switch {
	case before == nil:
		rig.Must(m, through.Create(m.Context(), after))
	case m.random.IntN(4) == 0:
		rig.Must(m, through.Delete(m.Context(), before.DeepCopy()))
		delete(m.secrets, n)
		return before, nil
	default:
		after.ResourceVersion = before.ResourceVersion
		rig.Must(m, through.Update(m.Context(), after))
	}
	m.secrets[n] = after
	return before, after
}

// manyValues are more than the index of tracked Lists takes for one term.
var manyValues = words("many", 17_000)

// drawTerm returns a requirement with any operator. A set may repeat values.
func (m *model) drawTerm() labels.Requirement {
	name, value := m.drawLabel()
	values := []string{value}
	operator := oneOf[selection.Operator](m, "in", "in", "in", "in", "notin", "=", "==", "!=", "exists", "!", "gt")
	switch operator {
	case selection.In, selection.NotIn:
		for range oneOf(m, 0, 2, 5, 150) {
			values = append(values, m.drawValue(name))
		}
		values = append(values, words("unused", oneOf(m, 0, 0, 0, 200, 1100))...)
		if m.random.IntN(40) == 0 {
			values = append(values, manyValues...)
		}
	case selection.Exists, selection.DoesNotExist:
		values = nil
	case selection.GreaterThan:
		values = []string{"0"}
	}
	return *must.Get(labels.NewRequirement(name, operator, values))
}

func (m *model) drawSelector() labels.Selector {
	switch m.random.IntN(12) {
	case 0:
		return oneOf(m, labels.Everything(), labels.Nothing())
	case 1, 2:
		// This may have more terms than are considered for an index.
		name, value := m.drawLabel()
		set := labels.ValidatedSetSelector{name: value}
		for _, name := range words("extra", oneOf(m, 0, 5, 40)) {
			set[name] = "1"
		}
		return set
	}

	var terms []labels.Requirement
	for range 1 + m.random.IntN(3) {
		terms = append(terms, m.drawTerm())
	}
	terms = slices.Repeat(terms, oneOf(m, 1, 1, 3))

	// All objects pass these terms, which come before or after the others.
	for _, name := range words(oneOf(m, "absent", "missing"), oneOf(m, 0, 0, 5, 100)) {
		terms = append(terms, *must.Get(labels.NewRequirement(name, selection.DoesNotExist, nil)))
	}
	return labels.NewSelector().Add(terms...)
}

func (m *model) drawQuery() query {
	return query{namespace: oneOf(m, "", namespaceNumber(m.random.IntN(namespaceCount))), selector: m.drawSelector()}
}

// matches is the naive test of one Secret, which may be nil.
func (q query) matches(s *corev1.Secret) bool {
	if s == nil || (q.namespace != "" && q.namespace != s.Namespace) {
		return false
	}
	return q.selector.Matches(labels.Set(s.Labels))
}

// compare checks that a read has found each matching Secret once, in its newest version.
func (m *model) compare(read string, found []*corev1.Secret, matches func(*corev1.Secret) bool) {
	var got, want []string
	for _, s := range found {
		got = append(got, s.Name+"@"+s.ResourceVersion)
	}
	for _, s := range m.secrets {
		if matches(s) {
			want = append(want, s.Name+"@"+s.ResourceVersion)
		}
	}

	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		m.Fatalf("%.400s, with watches for %v:\ngot  %v\nwant %v", read, m.watched, got, want)
	}
}

func TestList_agreesWithAScan(t *testing.T) {
	inModel(t, func(m *model) {
		// No time passes during a round of reads, so the writes before it are pending.
		const lag = 5 * time.Second
		m.server.Inject(harktest.Fault{Verb: "watch", EventDelay: lag})

		native, _ := m.startController(func(context.Context, *hark.Cache, hark.Key) error { return nil })
		dropIn, indexer := m.startClientgo()
		for _, l := range []lister{m.startHarkctrl(), m.startInformer(), native, dropIn} {
			for _, writes := range []int{0, 30, 0} {
				rig.Settle(time.Minute)
				start := time.Now()
				for range writes {
					m.change(l.writer, m.random.IntN(secretCount))
				}

				for range 40 {
					q := m.drawQuery()
					m.compare(fmt.Sprint(l.name, " ", q), must.Get(l.list(m.Context(), q)), q.matches)
					if l.name == dropIn.name {
						m.compareIndex(indexer.Index)
					}
				}
				if time.Since(start) >= lag {
					m.Fatalf("%s has waited for its watch, so no write was pending", l.name)
				}
			}
		}
	})
}

// compareIndex checks client-go's Index, which finds the Secrets that share a word
// with an example.
func (m *model) compareIndex(index func(name string, example any) ([]any, error)) {
	// The example may have more words than the index has.
	example := m.drawSecret(0)
	example.Annotations["words"] += " " + strings.Join(words("unused", oneOf(m, 0, 400)), " ")
	wanted := strings.Fields(example.Annotations["words"])

	var found []*corev1.Secret
	for _, object := range must.Get(index("words", example)) {
		found = append(found, object.(*corev1.Secret))
	}
	m.compare(fmt.Sprint("Index ", wanted), found, func(s *corev1.Secret) bool {
		isWanted := func(word string) bool { return slices.Contains(wanted, word) }
		return slices.ContainsFunc(strings.Fields(s.Annotations["words"]), isWanted)
	})
}

// readers are ConfigMaps whose reconciles each make one List.
type readers struct {
	mu      sync.Mutex
	queries map[string]query // by the name of the ConfigMap
	runs    map[string]bool  // since takeRuns, as "CONTROLLER NAME"
}

// start notes a reconcile, and returns its query.
func (r *readers) start(controller, name string) query {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.runs[controller+" "+name] = true
	return r.queries[name]
}

func (r *readers) setQuery(name string, q query) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queries[name] = q
}

// takeRuns returns the reconciles since the last call, sorted.
func (r *readers) takeRuns() []string {
	rig.Settle(time.Minute)
	r.mu.Lock()
	defer r.mu.Unlock()
	defer clear(r.runs)
	return slices.Sorted(maps.Keys(r.runs))
}

// startWrapped starts a controller of the readers under harkctrl.Wrap.
func (m *model) startWrapped(r *readers) {
	var secrets lister
	started := make(chan struct{})
	reconciler := reconcile.Func(func(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
		<-started
		if !strings.HasPrefix(request.Name, "reader") {
			return ctrl.Result{}, nil
		}
		_, err := secrets.list(ctx, r.start("Wrap", request.Name))
		return ctrl.Result{}, err
	})

	mgr := must.Get(harkctrl.NewManager(m.config, m.managerOptions()))
	o := harkctrl.WrapOptions{For: &corev1.ConfigMap{}, Reads: []client.Object{&corev1.Secret{}}}
	wrapper := must.Get(harkctrl.Wrap(mgr, reconciler, o))
	builder := ctrl.NewControllerManagedBy(mgr).For(o.For).WatchesRawSource(wrapper.Source())
	rig.Must(m, builder.Complete(wrapper.Reconciler()))
	secrets = m.startManager("Wrap", mgr)
	close(started)
}

func TestReads_wakeTheKeysThatAScanFinds(t *testing.T) {
	inModel(t, func(m *model) {
		r := &readers{queries: map[string]query{}, runs: map[string]bool{}}
		native, _ := m.startController(func(ctx context.Context, c *hark.Cache, k hark.Key) error {
			_, err := listIn(ctx, c, r.start("hark", k.Name))
			return err
		})
		m.startWrapped(r)

		for step := range 60 {
			// A reader gets a new query, so that the record of its old one is removed.
			edited := reader(fmt.Sprint("reader", m.random.IntN(20)))
			edited.Data = map[string]string{"step": fmt.Sprint(step)}
			r.setQuery(edited.Name, m.drawQuery())
			m.put(edited)
			r.takeRuns()

			before, after := m.change(native.writer, m.random.IntN(secretCount))
			var want []string
			for name, q := range r.queries {
				if q.matches(before) || q.matches(after) {
					want = append(want, "Wrap "+name, "hark "+name)
				}
			}
			slices.Sort(want)
			if got := r.takeRuns(); !slices.Equal(got, want) {
				m.Fatalf("step %d, with watches for %v:\nwoken %v\nwant  %v", step, m.watched, got, want)
			}
		}
	})
}

func TestIndex_leavesTheValuesOfItsExampleAlone(t *testing.T) {
	byFinalizer := func(object any) ([]string, error) { return object.(*corev1.Secret).Finalizers, nil }
	i := clientgo.NewSharedIndexInformer(&cache.ListWatch{}, &corev1.Secret{}, 0, cache.Indexers{"f": byFinalizer})

	example := secret(0, 1, nil)
	example.Finalizers = []string{"b", "a", "b"}
	must.Get(i.GetIndexer().Index("f", example))
	rig.WantEqual(t, example.Finalizers, []string{"b", "a", "b"})
}
