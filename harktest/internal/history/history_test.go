package history

import (
	"slices"
	"testing"

	"github.com/gocampus/hark/internal/apiserver/object"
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

func TestName_isTheSameForSurplusObjectsThatDifferInHashesAndCounters(t *testing.T) {
	for object, want := range map[string]string{
		"pods/team-1/web-77dd9f557b-2": "surplus pods/team-1/web-*",
		"pods/team-1/web-64495b8c47-*": "surplus pods/team-1/web-*",
		"pods/team-1/web-2-tls":        "surplus pods/team-1/web-2-tls",
	} {
		if got := (Difference{Verdict: Surplus, Object: object}).Name(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
