package history

import (
	"slices"
	"testing"

	"github.com/gocampus/hark/harktest/internal/object"
)

func TestAdd_keepsTheChangesOfAnObjectInOrder(t *testing.T) {
	first, second := new(object.Version), new(object.Version)
	create, update, remove := Change{New: first}, Change{Old: first, New: second}, Change{Old: second}
	var r Run
	for _, c := range []Change{update, remove, create} {
		r.Add(c)
	}
	if want := []Change{create, update, remove}; !slices.Equal(r.Changes, want) {
		t.Errorf("got %v, want %v", r.Changes, want)
	}
}
