package history

import (
	"slices"
	"strconv"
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

func TestAreAlike_ignoresOnlyTheOrderOfAFlatList(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{"a=1\nb=2\n", "b=2\na=1\n", true},
		{"a=1, b=2", "b=2, a=1", true},
		{"a=1\nb=2", "a=2\nb=1", false},
		{"a: 1\nb: 2", "a: 2\nb: 1", false},
		{"a,b,b", "a,a,b", false},
		{"a,b", "a;b", false},
		{"a,b", "a,b,", false},
		{`a="1",b="2"`, `b="2",a="1"`, true},
		{`put {"a":1,"b":2} x;put {"a":1,"b":2} y`, `put {"a":1,"b":2} y;put {"a":1,"b":2} x`, true},
		{"a,primary\nb,replica", "a,replica\nb,primary", false},
		{"a:\n  n: 1\nb:\n  n: 3", "a:\n  n: 3\nb:\n  n: 1", false},
		{"a:\n- 1\nb:\n- 3", "a:\n- 3\nb:\n- 1", false},
		{"[a]\nn=1\n[b]\nn=3", "[a]\nn=3\n[b]\nn=1", false},
		{`{"a":{"x":0,"n":1,"y":0},"b":{"x":0,"n":3,"y":0}}`, `{"a":{"x":0,"n":3,"y":0},"b":{"x":0,"n":1,"y":0}}`, false},
		{"echo 'x\n1';echo 'y\n2'", "echo 'y\n2';echo 'x\n1'", true},
		{"a;primary\nb;replica", "a;replica\nb;primary", false},
		{`{"a":"x;1;y","b":"x;2;y"}`, `{"a":"x;2;y","b":"x;1;y"}`, false},
		{"cp a b", "cp b a", false},
	} {
		if got := areAlike([]string{strconv.Quote(c.a)}, []string{strconv.Quote(c.b)}); got != c.want {
			t.Errorf("%q and %q: got %t", c.a, c.b, got)
		}
	}
}
