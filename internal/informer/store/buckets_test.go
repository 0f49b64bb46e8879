package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/watchtest"
)

// The store grows and shrinks by enough to be copied, and so do the values of its index.
func TestIndex_agreesWithAMapThroughGrowthAndShrinking(t *testing.T) {
	randtest.Run(t, 4, func(t *testing.T, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 0))
		model := map[string][]string{} // the values of each name
		s, w := New(Options{Indexes: map[string]IndexFunc{
			"x": func(dst []string, o *wire.Object) ([]string, error) { return append(dst, model[o.Key().Name]...), nil },
		}})

		version := 0
		for _, phase := range []struct{ deletedPercent, values int }{
			{0, 5000}, {10, 3}, {95, 50}, {30, 1 << 30}, {100, 1}, {0, 10},
		} {
			for range 6000 {
				name := fmt.Sprint(random.IntN(2000))
				if random.IntN(100) < phase.deletedPercent {
					delete(model, name)
					w.Delete(watchtest.Object(name + "@1").Key())
					continue
				}

				model[name] = make([]string, random.IntN(4))
				for at := range model[name] {
					model[name][at] = strings.Repeat(fmt.Sprint(random.IntN(phase.values)), random.IntN(3))
				}
				version++
				w.Put(watchtest.Object(fmt.Sprintf("%s@%d", name, version)))
			}
			expectIndex(t, s, model)
		}
	})
}

// expectIndex fails the test unless a store has exactly the names of model, and has each under
// its values in the index "x".
func expectIndex(t *testing.T, s *Store, model map[string][]string) {
	t.Helper()
	want := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(model)) {
		if _, exists := s.Get(watchtest.Object(name + "@1").Key()); !exists {
			t.Fatalf("%s is missing", name)
		}
		for _, value := range model[name] {
			want[value] = slices.Compact(append(want[value], name))
		}
	}

	got := map[string][]string{}
	for _, value := range s.IndexValues("x") {
		for _, o := range s.Select([]Term{{"x", []string{value}}}, 0) {
			got[value] = append(got[value], o.Key().Name)
		}
		slices.Sort(got[value])
	}
	if diff := cmp.Diff(want, got); diff != "" || len(s.Snapshot()) != len(model) {
		t.Fatalf("%d objects, want %d; the index (-want +got):\n%s", len(s.Snapshot()), len(model), diff)
	}
}

func TestIndex_freesValuesThatNoObjectHasAnyMore(t *testing.T) {
	byVersion := func(dst []string, o *wire.Object) ([]string, error) {
		return append(dst, o.ResourceVersion()+strings.Repeat(".", 1000)), nil
	}
	s, w := New(Options{Indexes: map[string]IndexFunc{"x": byVersion}})

	before := heaptest.Live()
	for version := range 10_000 {
		w.Put(watchtest.Object(fmt.Sprintf("%d@%d", version%10, version+1)))
	}
	if grown := heaptest.Live() - before; grown > 1<<20 {
		t.Errorf("ten objects with values of 1 KB take %d bytes", grown)
	}
	runtime.KeepAlive(s)
}

// Two readers take turns, or run at once, and each takes half of the objects.
func TestSelect_withALimitGetsToEachObjectInTheEnd(t *testing.T) {
	s, _ := numbered(t, 1000)
	for count, terms := range map[int][]Term{1000: nil, 100: {{"digit", []string{"7"}}}} {
		var readers sync.WaitGroup
		for range 2 {
			readers.Go(func() {
				seen := map[*wire.Object]bool{}
				for range 200 {
					s.Select(terms, count/2)
					for _, o := range s.Select(terms, count/2) {
						seen[o] = true
					}
				}
				if len(seen) != count {
					t.Errorf("saw %d of %d objects", len(seen), count)
				}
			})
		}
		readers.Wait()
	}
}

// The collector's work grows with the number of allocations that stay.
func TestStore_allocatesNothingForEachRecordOrIndexValue(t *testing.T) {
	const count = 10_000
	var compactor wire.Compactor
	var objects []*wire.Object
	for n := range count {
		objects = append(objects, compactor.Compact(watchtest.Object(fmt.Sprintf("%d@%d", n, n+1)), nil))
	}

	allocations := testing.AllocsPerRun(1, func() {
		_, w := New(Options{Indexes: numberIndexes})
		for _, o := range objects {
			w.Put(o)
		}
	})
	if allocations > count/10 {
		t.Errorf("%d objects in two indexes took %.0f allocations", count, allocations)
	}
}
