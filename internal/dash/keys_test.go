package dash

import (
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// many is a controller with many keys. Every tenth is parked, and every third is queued.
type many struct {
	keys    []telemetry.KeyStatus
	objects []watch.Key
	listed  int // the calls of Objects
}

func newMany(n int) *many {
	m := &many{}
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for i := range n {
		// Multiplying by primes shuffles the names and the times, so that the keys
		// are not already sorted.
		k := watch.Key{Namespace: fmt.Sprintf("ns-%d", i%10), Name: fmt.Sprintf("object-%d", i*7919%n)}
		m.objects = append(m.objects, k)
		switch s := (telemetry.KeyStatus{
			Key:   k,
			Since: start.Add(time.Duration(i*31%97) * time.Second),
			Tries: i % 7,
		}); {
		case i%10 == 0:
			s.State, s.Error = telemetry.Parked, "broken"
			m.keys = append(m.keys, s)
		case i%3 == 0:
			s.State = telemetry.Queued
			m.keys = append(m.keys, s)
		}
	}
	return m
}

func (m *many) Status() telemetry.Status {
	return telemetry.Status{
		Name:   "many",
		Synced: true,
		Kind:   kube.Kind{GVK: schema.GroupVersionKind{Kind: "Widget"}},
	}
}

func (m *many) Keys() []telemetry.KeyStatus { return slices.Clone(m.keys) }

func (m *many) Objects(yield func(watch.Key) bool) {
	m.listed++
	for _, k := range m.objects {
		if !yield(k) {
			return
		}
	}
}

func (m *many) Object(watch.Key) (*wire.Object, bool) { return nil, false }
func (m *many) Requeue(watch.Key) error               { return nil }

// listKeys returns the keys for the parameters of a request.
func listKeys(t *testing.T, d *Dashboard, parameters string) dashapi.KeyList {
	t.Helper()
	values, err := url.ParseQuery(parameters)
	if err != nil {
		t.Fatal(err)
	}
	q, err := parseQuery(values)
	if err != nil {
		t.Fatal(err)
	}
	return d.listKeys(q)
}

func TestKeys_pagesHaveEachKeyOnceAndInOrder(t *testing.T) {
	d := New(Options{})
	d.addController("a", newMany(500))
	d.addController("b", newMany(300))

	for _, sort := range allSorts {
		for _, desc := range []string{"", "1"} {
			whole := listKeys(t, d, "limit=500&sort="+sort+"&desc="+desc)
			rest := listKeys(t, d, "limit=500&sort="+sort+"&desc="+desc+"&after="+whole.Next)
			var want, got []string
			for _, k := range append(whole.Keys, rest.Keys...) {
				want = append(want, k.ID)
			}

			for after := ""; ; {
				page := listKeys(t, d, "limit=37&sort="+sort+"&desc="+desc+"&after="+after)
				for _, k := range page.Keys {
					got = append(got, k.ID)
				}
				after = page.Next
				if after == "" {
					break
				}
			}

			distinct := slices.Compact(slices.Sorted(slices.Values(got)))
			if len(distinct) != 800 || !slices.Equal(got, want) || rest.Next != "" {
				t.Errorf("sort %s, desc %q: %d keys, %d distinct; "+
					"want the 800 keys of the large pages, in their order",
					sort, desc, len(got), len(distinct))
			}
		}
	}
}

func TestKeys_countsMatchTheFilteredLists(t *testing.T) {
	d := New(Options{})
	controller := newMany(1000)
	r := d.addController("a", controller)
	for _, k := range controller.objects {
		r.successes.record(k, true)
	}

	// All keys in ns-0 are parked, and none in ns-1.
	for state, namespace := range map[string]string{parked: "ns-0", queued: "ns-1", done: "ns-1"} {
		filters := "&q=OBJECT-1&kind=Widget&controller=a&namespace=" + namespace
		counts := listKeys(t, d, filters).Counts
		count := map[string]int{parked: counts.Parked, queued: counts.Queued, done: counts.Done}[state]
		if count == 0 {
			t.Errorf("no key in %s counts as %s", namespace, state)
		}

		page := listKeys(t, d, "state="+state+filters)
		if page.Matched != count || page.Counts != counts || page.Total != 1000 {
			t.Errorf("state %s: %d match, counts %+v; want %d matches",
				state, page.Matched, page.Counts, count)
		}
	}

	for filter, want := range map[string]int{"q=broken": 100, "controller=b": 0} {
		if got := listKeys(t, d, filter).Matched; got != want {
			t.Errorf("%s: %d match; want %d", filter, got, want)
		}
	}
}

// A page of a long list must not allocate memory for each key.
func TestKeys_allocatesLittleForIdleKeys(t *testing.T) {
	d := New(Options{})
	m := newMany(100_000)
	m.keys = m.keys[:100]
	d.addController("a", m)

	q, _ := parseQuery(url.Values{})
	if allocations := testing.AllocsPerRun(3, func() { d.listKeys(q) }); allocations > 5000 {
		t.Errorf("%.0f allocations for a page of 100,000 keys; want at most 5,000", allocations)
	}
}

func BenchmarkKeys(b *testing.B) {
	for name, waiting := range map[string]bool{"idle": false, "waiting": true} {
		b.Run(name, func(b *testing.B) {
			d := New(Options{})
			m := newMany(100_000)
			if !waiting {
				m.keys = m.keys[:100]
			}
			r := d.addController("a", m)
			q, _ := parseQuery(url.Values{"q": {"object-99"}})

			for b.Loop() {
				r.invalidateSnapshot()
				d.listKeys(q)
			}
		})
	}
}

func TestKeys_searchIgnoresTheCaseOfNames(t *testing.T) {
	d := New(Options{})
	d.addController("a", &many{objects: []watch.Key{{Namespace: "Shop", Name: "PodReader"}}})
	for _, text := range []string{"PodReader", "podreader", "Shop", "Shop/Pod"} {
		if got := listKeys(t, d, "q="+text).Matched; got != 1 {
			t.Errorf("%q matches %d keys; want 1", text, got)
		}
	}
}
