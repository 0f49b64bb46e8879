package decoded

import (
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/wiretest"
)

// value is too large to share an allocation with others, which would keep it alive.
type value [64]byte

func newValue(*wire.Object) (any, error) { return new(value), nil }

func newValues() *Values { return NewValues(reflect.TypeFor[*value]()) }

func countSlots(object *wire.Object) (count int) {
	lockFirst(object, func(*slot) bool {
		count++
		return false
	})
	return count
}

func TestValues_reuseTheSlotsOfPastControllers(t *testing.T) {
	stored := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
	var held []any
	for range 10 {
		held = append(held, must.Get(newValues().Share(stored, newValue)))
		heaptest.Collect()
	}

	if slots := countSlots(stored); slots > 3 {
		t.Errorf("%d slots after ten controllers in turn", slots)
	}
	runtime.KeepAlive(held)
}

func TestValues_releaseTheSlotsOfFreedValues(t *testing.T) {
	stored := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
	first, second := newValues(), newValues()

	// The slot of first is behind that of second, and has to wait for it.
	must.Get(first.Share(stored, newValue))
	held := must.Get(second.Share(stored, newValue))
	heaptest.Collect()
	if second.Peek(stored) != held {
		t.Error("a value that is held is no longer shared")
	}

	heaptest.CollectUntil(t, "no slots", func() bool { return countSlots(stored) == 0 })
	runtime.KeepAlive(first)
	runtime.KeepAlive(second)
}

func TestValues_releaseASlotOnlyWhenItsHeatIsOutdated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
		must.Get(newValues().Read(stored, longList, newValue))

		time.Sleep(longListSeconds*time.Second - 1)
		heaptest.Collect()
		if countSlots(stored) != 1 {
			t.Error("a recent list is forgotten")
		}

		time.Sleep(2 * sweepInterval)
		if countSlots(stored) != 0 {
			t.Error("the slot stays")
		}
	})
}

func TestValues_shareAHeldValueWhileSlotsComeAndGo(t *testing.T) {
	stored := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7"))
	var readers sync.WaitGroup
	for range 3 {
		values := newValues()
		for range 2 {
			readers.Go(func() {
				for range 50 {
					held := must.Get(values.Share(stored, newValue))
					runtime.GC()
					if values.Peek(stored) != held {
						t.Error("a value that is held is no longer shared")
					}
					runtime.GC()
				}
			})
		}
	}
	readers.Wait()
	heaptest.CollectUntil(t, "no slots", func() bool { return countSlots(stored) == 0 })
}

func TestValues_releaseASlotWhoseValueHasSurvivedCollections(t *testing.T) {
	for _, size := range []int{0, 2 * maxYoung} {
		pod := wiretest.Pod("a", "7")
		pod.Status.Message = strings.Repeat("x", size)
		stored := wiretest.Encode(t, wire.Protobuf, pod)

		values := newValues()
		held := must.Get(values.Share(stored, newValue))
		heaptest.Collect()
		if countSlots(stored) != 1 {
			t.Errorf("with %d more bytes, a value that is held has lost its slot", size)
		}
		runtime.KeepAlive(held)

		heaptest.CollectUntil(t, "no slots", func() bool { return countSlots(stored) == 0 })
	}
}
