package keystate

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/testing/randtest"
)

func TestTable_agreesWithItsModel(t *testing.T) {
	randtest.Run(t, 20, func(t *testing.T, seed uint64) {
		r := trial{
			t:        t,
			random:   rand.New(rand.NewPCG(seed, 0)),
			table:    New[int, string](),
			model:    newModel(),
			channels: []Channel{make(chan struct{}), make(chan struct{})},
			now:      time.Unix(1e9, 0),
		}
		r.table.parkedLimit.keys = trialKeys
		r.table.parkedLimit.bytes = trialBytes

		for r.step = 1; r.step <= 2000; r.step++ {
			r.applyOperation()
			r.compare()
		}
	})
}

// The name in a key may point into its object, which it then keeps alive.
func TestTable_keepsTheNewestCopyOfAKey(t *testing.T) {
	older := keyOf("a", "name")
	newer := keyOf("a", strings.Clone(older.Name))

	table := New[int, string]()
	table.Begin(older, 1, time.Time{})
	table.End(newer, Ending{HasWorkLeft: true, IsWaiting: true}, time.Time{})

	kept := table.Keys()[0]
	if reflect.ValueOf(kept.Name).Pointer() != reflect.ValueOf(newer.Name).Pointer() {
		t.Error("the table still refers to the name in the older key")
	}
}

// park lets a key without an object fail for good.
func park(table *Table[int, string], k Key) (evicted []Key) {
	table.Begin(k, 1, time.Time{})
	table.End(k, Ending{HasWorkLeft: true, IsAbsent: true}, time.Time{})
	return table.Park(k)
}

func TestPark_evictsTheOldestOfMoreThanAThousandKeys(t *testing.T) {
	table := New[int, string]()
	numbered := func(i int) Key { return keyOf("a", fmt.Sprint(i)) }
	for i := range 1000 {
		if evicted := park(table, numbered(i)); len(evicted) > 0 {
			t.Fatalf("key %d evicts %v", i, evicted)
		}
	}

	// Key 0 becomes the newest, and key 2 is going to run again.
	park(table, numbered(0))
	table.Wake(numbered(2))

	var evicted []Key
	for i := range 3 {
		evicted = append(evicted, park(table, numbered(1000+i))...)
	}
	if want := []Key{numbered(1), numbered(3)}; !slices.Equal(evicted, want) {
		t.Errorf("%v are evicted; want %v", evicted, want)
	}
	if got := len(table.Keys()); got != 1001 {
		t.Errorf("%d keys have a record; want the parked ones, and the woken one", got)
	}
}

func TestPark_limitsTheBytesOfNamespacesAndNames(t *testing.T) {
	const limit = 1 << 20
	for _, bytes := range []int{limit, limit + 1} {
		table := New[int, string]()
		park(table, keyOf("long", string(make([]byte, bytes-len("long")))))
		if evicted := park(table, keyOf("a", "b")); len(evicted) != bytes-limit {
			t.Errorf("with %d bytes, %d keys are evicted; want %d", bytes, len(evicted), bytes-limit)
		}
	}
}

func TestAllRunning_stopsWithItsLoop(t *testing.T) {
	table := New[int, string]()
	table.Begin(keyOf("a", "x"), 1, time.Time{})
	table.Begin(keyOf("a", "y"), 2, time.Time{})

	calls := 0
	table.AllRunning()(func(Key, int) bool {
		calls++
		return false
	})
	if calls != 1 {
		t.Errorf("the loop's body has run %d times; want once", calls)
	}
}
