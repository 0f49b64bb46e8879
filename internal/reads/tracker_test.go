package reads

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/watch"
)

func keyNamed(name string) resourcekey.Key { return resourcekey.Key{Name: name} }

func TestTracker_allocatesNothingForRepeatedReads(t *testing.T) {
	tracker := New(nil)
	kind := tracker.AddKind(KindOptions{})
	query := &Query{
		Namespace: "shop",
		Owner:     "uid",
		Selectors: []labels.Selector{labels.SelectorFromSet(labels.Set{"app": "web"})},
	}
	var names []watch.Key
	for n := range 100 {
		names = append(names, watch.Key{Namespace: "shop", Name: fmt.Sprint(n)})
	}

	r := keyNamed("a")
	allocations := testing.AllocsPerRun(100, func() {
		run := tracker.Begin(r)
		for _, name := range names {
			kind.RecordGet(run, name)
		}
		kind.RecordList(run, query)
		tracker.EndRun(r, true)
	})

	if allocations > 0 {
		t.Errorf("a repeated reconcile takes %v allocations", allocations)
	}
}

// modelReader is what a key should depend on: the names that its last success, all
// failures since then, and its running reconcile have read.
type modelReader struct {
	success, failures, running []string

	run       Run
	isRunning bool
}

// longName takes two fifths of the limit for the reads of earlier failures, so
// two such names are within the limit, and three are not.
var longName = strings.Repeat("n", 400<<10)

// fail ends the running reconcile with a failure.
func (m *modelReader) fail() {
	onlyEarlierBytes := 0
	for _, name := range slices.Compact(slices.Sorted(slices.Values(m.failures))) {
		if !slices.Contains(m.success, name) && !slices.Contains(m.running, name) {
			onlyEarlierBytes += len(name)
		}
	}
	if onlyEarlierBytes > 1<<20 {
		m.failures = nil
	}
	*m = modelReader{success: m.success, failures: append(m.failures, m.running...)}
}

func TestTracker_agreesWithAModel(t *testing.T) {
	keys := []string{"a", "b", "c"}
	names := []string{"s", "t", "u", "v", "w" + longName, "x" + longName, "y" + longName, "z" + longName}
	events := map[string]informer.Event{}
	for _, name := range names {
		events[name] = creationOf(t, name)
	}

	randtest.Run(t, 200, func(t *testing.T, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 0))
		tracker := New(nil)
		kind := tracker.AddKind(KindOptions{})
		model := map[string]*modelReader{"a": {}, "b": {}, "c": {}}

		for step := range 300 {
			key := keys[random.IntN(len(keys))]
			m := model[key]

			switch choice := random.IntN(20); {
			case choice == 0:
				tracker.ForgetIf(keyNamed(key), func() bool { return true })
				*m = modelReader{}
			case choice == 1 && !m.isRunning:
				// A reconcile may end before it has begun to read, which changes nothing.
				tracker.EndRun(keyNamed(key), random.IntN(2) == 0)
			case !m.isRunning:
				m.run = tracker.Begin(keyNamed(key))
				m.isRunning = true
			case choice < 4:
				tracker.EndRun(keyNamed(key), true)
				*m = modelReader{success: m.running}
			case choice < 10:
				tracker.EndRun(keyNamed(key), false)
				m.fail()
			default:
				name := names[random.IntN(len(names))]
				kind.RecordGet(m.run, watch.Key{Name: name})
				m.running = append(m.running, name)
			}

			for _, name := range names {
				got := readersOf(t, kind, events[name])
				if want := modelReadersOf(model, name); !slices.Equal(got, want) {
					t.Fatalf("step %d: a change of %.1s wakes %v; want %v", step, name, got, want)
				}
			}
		}
	})
}

// creationOf returns the event for a new object.
func creationOf(t *testing.T, name string) informer.Event {
	object, err := codec.Encode(&metav1.PartialObjectMetadata{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	return informer.Event{Key: object.Key(), New: object}
}

// readersOf returns the names of the keys that an event wakes.
func readersOf(t *testing.T, kind *Kind, e informer.Event) (keys []string) {
	readers, err := kind.Readers(e)
	if err != nil {
		t.Fatal(err)
	}

	for _, k := range readers {
		keys = append(keys, k.Name)
	}
	slices.Sort(keys)
	return keys
}

func modelReadersOf(model map[string]*modelReader, name string) (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(model)) {
		m := model[key]
		if slices.Contains(slices.Concat(m.success, m.failures, m.running), name) {
			keys = append(keys, key)
		}
	}
	return keys
}

// readKinds are ways in which a reconcile reads something new each time. Of each,
// the reads of within failures are below the limit, and those of beyond are above it.
var readKinds = map[string]struct {
	record         func(kind *Kind, run Run, n int)
	within, beyond int
}{
	"Get": {within: 4000, beyond: 5500, record: func(kind *Kind, run Run, n int) {
		kind.RecordGet(run, watch.Key{Namespace: "default", Name: fmt.Sprint("some-secret-", n)})
	}},
	"Get of a long name": {within: 9, beyond: 12, record: func(kind *Kind, run Run, n int) {
		kind.RecordGet(run, watch.Key{Name: fmt.Sprint(n, longName[:100_000])})
	}},
	"List": {within: 1500, beyond: 3500, record: func(kind *Kind, run Run, n int) {
		selector := labels.SelectorFromSet(labels.Set{"app": fmt.Sprint(n)})
		kind.RecordList(run, &Query{Namespace: "default", Selectors: []labels.Selector{selector}})
	}},
	"List by many values": {within: 8, beyond: 20, record: func(kind *Kind, run Run, n int) {
		kind.RecordList(run, queryIn("app", fmt.Sprint(n, "-"), 1000))
	}},
	"List by a long field": {within: 9, beyond: 12, record: func(kind *Kind, run Run, n int) {
		kind.RecordList(run, &Query{Fields: []Field{{emptyIndex, fmt.Sprint(n, longName[:100_000])}}})
	}},
}

var emptyIndex = &Index{Values: func(*wire.Object) ([]string, error) { return nil, nil }}

// queryIn returns a query for a label that has any of count values with a prefix.
func queryIn(label, prefix string, count int) *Query {
	values := make([]string, count)
	for n := range values {
		values[n] = fmt.Sprint(prefix, n)
	}
	requirement := must.Get(labels.NewRequirement(label, selection.In, values))
	return &Query{Selectors: []labels.Selector{labels.NewSelector().Add(*requirement)}}
}

func TestTracker_dropsTheReadsOfEarlierFailuresOnlyBeyondTheLimit(t *testing.T) {
	for name, c := range readKinds {
		for count, want := range map[int]string{c.within: "early last success", c.beyond: "last success"} {
			tracker := New(nil)
			kind := tracker.AddKind(KindOptions{})
			key := keyNamed("a")

			kind.RecordGet(tracker.Begin(key), watch.Key{Name: "success"})
			tracker.EndRun(key, true)

			// The reads of the latest failure have no limit, so these all stay for now.
			run := tracker.Begin(key)
			kind.RecordGet(run, watch.Key{Name: "early"})
			for n := range count {
				c.record(kind, run, n)
			}
			tracker.EndRun(key, false)
			if len(tracker.reads) != count+2 {
				t.Errorf("%s: one failure with %d reads keeps %d", name, count, len(tracker.reads))
			}

			kind.RecordGet(tracker.Begin(key), watch.Key{Name: "last"})
			tracker.EndRun(key, false)

			var waking []string
			for _, object := range []string{"early", "last", "success"} {
				if len(readersOf(t, kind, creationOf(t, object))) > 0 {
					waking = append(waking, object)
				}
			}
			if got := strings.Join(waking, " "); got != want {
				t.Errorf("%s: after %d reads, %q wake the key; want %q", name, count, got, want)
			}
		}
	}
}

// The limit applies to an estimate, which must be near the true size.
func TestTracker_keepsLittleForAKeyThatKeepsFailing(t *testing.T) {
	randtest.SkipInRepetition(t)
	for name, c := range readKinds {
		tracker := New(nil)
		kind := tracker.AddKind(KindOptions{})
		before := heaptest.Live()

		const failures = 40
		readsPerFailure := max(c.within/8, 1)
		for failure := range failures {
			run := tracker.Begin(keyNamed("a"))
			for n := range readsPerFailure {
				c.record(kind, run, failure*readsPerFailure+n)
			}
			tracker.EndRun(keyNamed("a"), false)

			if kept := heaptest.Live() - before; kept > 5<<19 {
				t.Fatalf("%s: %d failures keep %d KiB", name, failure+1, kept>>10)
			}
		}
		runtime.KeepAlive(tracker)
	}
}

// countingSelector counts the objects that it is asked about.
type countingSelector struct {
	labels.Selector
	calls *int
}

func (s countingSelector) Matches(l labels.Labels) bool {
	*s.calls++
	return s.Selector.Matches(l)
}

// countSelectorCalls wraps the selectors of the recorded lists. RecordList would leave such a
// wrapper out, because it is no standard selector.
func countSelectorCalls(tracker *Tracker, calls *int) {
	for _, r := range tracker.reads {
		r.list.Selectors[0] = countingSelector{r.list.Selectors[0], calls}
	}
}

func TestReaders_asksFewOfManyLists(t *testing.T) {
	for format, want := range map[string]int{
		"app=web,site=sN":         1,
		"app=web,site in (sN,tN)": 1,
		"app!=web":                0, // all keys have the same list
	} {
		tracker := New(nil)
		kind := tracker.AddKind(KindOptions{})
		calls := 0
		for n := range 1000 {
			selector, err := labels.Parse(strings.ReplaceAll(format, "N", fmt.Sprint(n)))
			if err != nil {
				t.Fatal(err)
			}
			r := keyNamed(fmt.Sprint(n))
			kind.RecordList(tracker.Begin(r), &Query{Selectors: []labels.Selector{selector}})
			tracker.EndRun(r, true)
		}
		countSelectorCalls(tracker, &calls)

		object, err := codec.Encode(&metav1.PartialObjectMetadata{
			Name: "x", Labels: labels.Set{"app": "web", "site": "s7"},
		})
		if err != nil {
			t.Fatal(err)
		}
		keys, err := kind.Readers(informer.Event{Key: object.Key(), New: object})
		if err != nil || len(keys) != want || calls > 3 {
			t.Errorf("%s: got %v, %v after asking %d lists", format, keys, err, calls)
		}
	}
}
