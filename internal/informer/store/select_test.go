package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/watchtest"
)

// numbered returns a store of count objects, whose versions begin at 1. The index
// "name" has a bucket for each object, and "digit" has ten.
func numbered(t testing.TB, count int) (*Store, *Writer) {
	s, w := New(Options{})
	for name, f := range numberIndexes {
		if err := w.AddIndex(name, f); err != nil {
			t.Fatal(err)
		}
	}

	for n := range count {
		w.Put(watchtest.Object(fmt.Sprintf("%d@%d", n, n+1)))
	}
	return s, w
}

var numberIndexes = map[string]IndexFunc{
	"name":  func(dst []string, o *wire.Object) ([]string, error) { return append(dst, o.Key().Name), nil },
	"digit": func(dst []string, o *wire.Object) ([]string, error) { return append(dst, lastDigit(o)), nil },
}

func lastDigit(o *wire.Object) string {
	name := o.Key().Name
	return name[len(name)-1:]
}

// numbers returns the values from 0 to count-1, sorted as strings.
func numbers(count int) (values []string) {
	for n := range count {
		values = append(values, fmt.Sprint(n))
	}
	slices.Sort(values)
	return values
}

// A term may have fewer or more values than its index has buckets, and may or may
// not be the rarest.
func TestSelect_agreesWithAScan(t *testing.T) {
	random := randtest.New(t)
	s, w := numbered(t, 300)
	some := func(count int) []string {
		share := random.IntN(100)
		return slices.DeleteFunc(numbers(count), func(string) bool { return random.IntN(100) > share })
	}

	for round := range 300 {
		// Own writes pile up, and now and then the watch delivers some.
		version := 301 + round
		w.Assume(watchtest.Object(fmt.Sprintf("%d@%d", random.IntN(400), version)))
		if random.IntN(50) == 0 {
			w.Advance(wire.ParseVersion(fmt.Sprint(version - 10)))
		}

		if random.IntN(50) == 0 {
			// The indexes change places.
			name := s.indexes[0].name
			w.RemoveIndex(name)
			must.Get(0, w.AddIndex(name, numberIndexes[name]))
		}

		names := some(random.IntN(1000))
		digits := some(random.IntN(30))
		want := slices.DeleteFunc(s.Snapshot(), func(o *wire.Object) bool {
			return !slices.Contains(names, o.Key().Name) || !slices.Contains(digits, lastDigit(o))
		})
		got := s.Select([]Term{{"name", names}, {"digit", digits}}, 0)

		byKey := func(a, b *wire.Object) int { return a.Key().Compare(b.Key()) }
		slices.SortFunc(got, byKey)
		slices.SortFunc(want, byKey)
		if !slices.Equal(got, want) {
			t.Fatalf("%d names and the digits %v select %d objects; want %d", len(names), digits, len(got), len(want))
		}
	}
}

// A term must not repeat a value. This one does, so that the count shows how often
// the value was looked up.
func TestCount_looksUpNoMoreValuesThanThereAreBuckets(t *testing.T) {
	term := Term{"name", slices.Repeat([]string{"7"}, 100_000)}
	s, _ := numbered(t, 10)
	if lookups := s.Count([]Term{term}); lookups != 1 {
		t.Errorf("the value was looked up %d times", lookups)
	}
}

// BenchmarkSelect_aheadOfTheWatch selects ten objects while all objects have a
// write that the watch has not delivered. Both sizes should take the same time.
func BenchmarkSelect_aheadOfTheWatch(b *testing.B) {
	for _, writes := range []int{400, 4000} {
		b.Run(fmt.Sprint(writes), func(b *testing.B) {
			s, w := numbered(b, writes)
			for n := range writes {
				w.Assume(watchtest.Object(fmt.Sprintf("%d@%d", n, writes+n+1)))
			}

			terms := []Term{{"digit", numbers(10)}, {"name", numbers(10)}}
			for b.Loop() {
				if got := len(s.Select(terms, 0)); got != 10 {
					b.Fatalf("got %d objects; want 10", got)
				}
			}
		})
	}
}
