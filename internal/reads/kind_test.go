package reads

import (
	"fmt"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/watch"
)

// trackLists returns a kind that count keys have listed, each by its own query.
// All queries have the same index key, and match an object with the label app,
// unless it has the label no-KEY. calls counts the calls of their selectors.
func trackLists(t testing.TB, count int, calls *int, fields ...Field) *Kind {
	t.Helper()
	tracker := New(nil)
	kind := tracker.AddKind(KindOptions{})
	for n := range count {
		selector, err := labels.Parse(fmt.Sprint("app,!no-", n))
		if err != nil {
			t.Fatal(err)
		}
		r := keyNamed(fmt.Sprint(n))
		kind.RecordList(tracker.Begin(r), &Query{
			Selectors: []labels.Selector{selector},
			Fields:    fields,
		})
		tracker.EndRun(r, true)
	}
	countSelectorCalls(tracker, calls)
	return kind
}

// update returns the event for a change of an object's labels.
func update(t testing.TB, before, after labels.Set) informer.Event {
	t.Helper()
	encode := func(set labels.Set) *wire.Object {
		object, err := codec.Encode(&metav1.PartialObjectMetadata{
			Name: "x", Labels: set,
		})
		if err != nil {
			t.Fatal(err)
		}
		return object
	}
	return informer.Event{Key: watch.Key{Name: "x"}, Old: encode(before), New: encode(after)}
}

func TestReadersOfChangedLists_asksNoListIfTheLabelsStay(t *testing.T) {
	calls := 0
	kind := trackLists(t, 1000, &calls)
	keys, err := kind.ReadersOfChangedLists(update(t, labels.Set{"app": "a"}, labels.Set{"app": "a"}))
	if err != nil || len(keys) > 0 || calls > 0 {
		t.Errorf("got %v, %v after asking %d lists", keys, err, calls)
	}
}

func TestReadersOfChangedLists_findsTheListsThatAnObjectEntersOrLeaves(t *testing.T) {
	kind := trackLists(t, 1000, new(int))
	keys, err := kind.ReadersOfChangedLists(
		update(t, labels.Set{"app": "a", "no-1": ""}, labels.Set{"app": "a", "no-2": ""}))
	if err != nil || len(keys) != 2 || keys[0].Name != "1" || keys[1].Name != "2" {
		t.Errorf("got %v, %v; want the keys 1 and 2", keys, err)
	}
}

// A call of an index decodes the object, and its values may repeat.
func TestReaders_callsAnIndexOnceAndAsksEachListOnce(t *testing.T) {
	const lists = 100
	var indexCalls, selectorCalls int
	index := &Index{Name: "secret", Values: func(*wire.Object) ([]string, error) {
		indexCalls++
		return slices.Repeat([]string{"same"}, 50), nil
	}}
	kind := trackLists(t, lists, &selectorCalls, Field{index, "same"})

	// An update has two states, so "once" means two calls.
	keys, err := kind.Readers(update(t, labels.Set{"app": "a"}, labels.Set{"app": "b"}))
	if err != nil || len(keys) != lists || indexCalls != 2 || selectorCalls != 2*lists {
		t.Errorf("got %d keys and %v, after %d calls of the index and %d of selectors",
			len(keys), err, indexCalls, selectorCalls)
	}
}

func TestReaders_findsTheListsThatRemainOfOneAnchor(t *testing.T) {
	kind := trackLists(t, 10, new(int))
	for _, name := range []string{"0", "9", "4", "8", "1", "7"} {
		r := keyNamed(name)
		kind.tracker.Begin(r)
		kind.tracker.EndRun(r, true) // it has read nothing
	}

	keys, err := kind.Readers(update(t, nil, labels.Set{"app": "a"}))
	var names []string
	for _, k := range keys {
		names = append(names, k.Name)
	}
	if want := []string{"2", "3", "5", "6"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("got %v, %v; want %v", names, err, want)
	}
}

func TestLeastUsed_looksUpEachIndexKeyOnce(t *testing.T) {
	// The first choice is long, and stays the best until the last.
	choices := [][]hash{make([]hash, 1000)}
	for range 1000 {
		choices = append(choices, []hash{2})
	}
	choices[0][0] = 1
	choices = append(choices, []hash{0})

	lookups := 0
	best := leastUsed(choices, func(indexKey hash) int {
		lookups++
		return int(indexKey)
	})
	if !slices.Equal(best, []hash{0}) || lookups != 2001 {
		t.Errorf("got %v after %d lookups; want the last choice after 2001", best, lookups)
	}
}

func TestReaders_asksNoListOfThousandsOfOtherValues(t *testing.T) {
	tracker := New(nil)
	kind := tracker.AddKind(KindOptions{})
	calls := 0
	kind.RecordList(tracker.Begin(keyNamed("a")), queryIn("app", "v", 10_000))
	countSelectorCalls(tracker, &calls)

	if keys := readersOf(t, kind, update(t, nil, labels.Set{"app": "other"})); len(keys) > 0 || calls > 0 {
		t.Errorf("got %v after %d calls of the selector", keys, calls)
	}
}

func TestRecordList_takesLittleMemoryAndFreesItWithTheKey(t *testing.T) {
	randtest.SkipInRepetition(t)
	for _, c := range []struct{ keys, values, maxBytesPerValue int }{
		{keys: 1, values: 150_000, maxBytesPerValue: 40}, // too many for index keys
		{keys: 10, values: maxIndexKeys, maxBytesPerValue: 160},
		{keys: 150, values: 1000, maxBytesPerValue: 160},
	} {
		tracker := New(nil)
		kind := tracker.AddKind(KindOptions{})
		list := func(key string, q *Query) {
			kind.RecordList(tracker.Begin(keyNamed(key)), q)
			tracker.EndRun(keyNamed(key), true)
		}
		list("stays", queryIn("app", "v", 3))
		before := heaptest.Live()

		for n := range c.keys {
			list(fmt.Sprint(n), queryIn("app", fmt.Sprint(n, "-"), c.values))
		}
		if perValue := (heaptest.Live() - before) / (c.keys * c.values); perValue > c.maxBytesPerValue {
			t.Errorf("%+v: each value takes %d bytes", c, perValue)
		}

		for n := range c.keys {
			tracker.ForgetIf(keyNamed(fmt.Sprint(n)), func() bool { return true })
		}
		if kept := heaptest.Live() - before; kept > 200<<10 {
			t.Errorf("%+v: %d KiB stay after the keys are gone", c, kept>>10)
		}
		if keys := readersOf(t, kind, update(t, nil, labels.Set{"app": "v2"})); len(keys) != 1 {
			t.Errorf("%+v: %v are woken; want the key that stays", c, keys)
		}
	}
}

func BenchmarkReadersOfChangedLists(b *testing.B) {
	kind := trackLists(b, 8000, new(int))
	many := labels.Set{"app": "b"}
	for n := range 5000 {
		many[fmt.Sprint("label-", n)] = ""
	}

	for name, after := range map[string]labels.Set{
		"same labels":  {"app": "a"},
		"other labels": {"app": "b"},
		"many labels":  many,
	} {
		event := update(b, labels.Set{"app": "a"}, after)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				_, _ = kind.ReadersOfChangedLists(event)
			}
		})
	}
}

func BenchmarkTracker_forget(b *testing.B) {
	for range b.N {
		b.StopTimer()
		tracker := trackLists(b, 32_000, new(int)).tracker
		b.StartTimer()
		for _, r := range tracker.readers.All() {
			tracker.removeReader(r)
		}
	}
}
