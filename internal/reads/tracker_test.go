package reads

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/resourcekey"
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
