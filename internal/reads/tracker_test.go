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

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/watch"
)

func keyNamed(name string) resourcekey.Key { return resourcekey.Key{Key: watch.Key{Name: name}} }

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

// modelReader is what a key should depend on: the names that its last success, the
// last failure since then, and its running reconcile have read.
type modelReader struct {
	success, failure, running []string

	run       Run
	isRunning bool
}

func TestTracker_agreesWithAModel(t *testing.T) {
	keys := []string{"a", "b", "c"}
	names := []string{"u", "v", "w", "x", "y", "z"}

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
				*m = modelReader{success: m.success, failure: m.running}
			default:
				name := names[random.IntN(len(names))]
				kind.RecordGet(m.run, watch.Key{Name: name})
				m.running = append(m.running, name)
			}

			for _, name := range names {
				got := readersOf(t, kind, name)
				if want := modelReadersOf(model, name); !slices.Equal(got, want) {
					t.Fatalf("step %d: a change of %s wakes %v; want %v", step, name, got, want)
				}
			}
		}
	})
}

// readersOf returns the names of the keys that the creation of an object wakes.
func readersOf(t *testing.T, kind *Kind, name string) (keys []string) {
	object, err := codec.Encode(&metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Name: name}})
	if err != nil {
		t.Fatal(err)
	}
	readers, err := kind.Readers(informer.Event{Key: object.Key(), New: object})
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
		if slices.Contains(slices.Concat(m.success, m.failure, m.running), name) {
			keys = append(keys, key)
		}
	}
	return keys
}

func TestTracker_freesTheReadsOfEarlierFailures(t *testing.T) {
	const nameBytes = 100_000
	tracker := New(nil)
	kind := tracker.AddKind(KindOptions{})
	before := heaptest.Live()

	for i := range 100 {
		name := fmt.Sprint(i, strings.Repeat("n", nameBytes))
		kind.RecordGet(tracker.Begin(keyNamed("a")), watch.Key{Name: name})
		tracker.EndRun(keyNamed("a"), false)
	}

	if kept := heaptest.Live() - before; kept > 5*nameBytes {
		t.Errorf("100 failures keep %d bytes; want little more than one name of %d", kept, nameBytes)
	}
	runtime.KeepAlive(tracker)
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

func (s countingSelector) DeepCopySelector() labels.Selector { return s }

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
			kind.RecordList(tracker.Begin(r), &Query{
				Selectors: []labels.Selector{countingSelector{selector, &calls}},
			})
			tracker.EndRun(r, true)
		}

		object, err := codec.Encode(&metav1.PartialObjectMetadata{
			ObjectMeta: metav1.ObjectMeta{Name: "x", Labels: labels.Set{"app": "web", "site": "s7"}},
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
