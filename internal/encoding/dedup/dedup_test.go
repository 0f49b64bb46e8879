package dedup

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"
	"unsafe"

	"github.com/gocampus/hark/internal/testing/randtest"
)

type node struct {
	Name     string
	Size     float64
	Since    time.Time
	Ready    *bool
	Data     []byte
	Labels   map[string]string
	ByName   map[string]node
	Pair     [2]string
	Extra    any
	Next     *node
	Children []node
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// randomNode has few choices for each field, so that two nodes have equal and almost equal parts.
func randomNode(r *rand.Rand, depth int) node {
	var n node
	text := func() string { return pick(r, "", "a", "b") }
	setters := []func(){
		func() { n.Name = text() },
		func() { n.Size = pick(r, 1, math.Copysign(0, -1)) },
		func() { n.Since = time.Unix(1, 0).In(pick(r, time.UTC, time.FixedZone("", 3600))) },
		func() { n.Ready = new(r.IntN(2) == 0) },
		func() { n.Data = []byte(text()) },
		func() { n.Labels = pick(r, map[string]string{}, map[string]string{text(): text()}) },
		func() { n.Pair = [2]string{text(), text()} },
		func() { n.Extra = pick[any](r, text(), 1, []any{text()}, map[string]any{text(): nil}, new(text())) },
	}
	if depth > 0 {
		setters = append(setters,
			func() { n.Next = new(randomNode(r, depth-1)) },
			func() { n.ByName = map[string]node{text(): randomNode(r, depth-1)} },
			func() { n.Children = []node{randomNode(r, depth-1), randomNode(r, depth-1)}[:r.IntN(3)] })
	}

	for _, set := range setters {
		if r.IntN(len(setters)) < 1+3*depth {
			set()
		}
	}
	return n
}

func TestShare_changesNoContent(t *testing.T) {
	r := randtest.New(t)
	encode := func(value any) string {
		text, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}

	for range 3000 {
		value := new(randomNode(r, 2))
		similar := new(randomNode(r, 2))
		wantValue := encode(value)
		wantSimilar := encode(similar)

		got := Share(value, similar)
		if encode(got) != wantValue || !reflect.DeepEqual(got, value) {
			t.Fatalf("got %s; want %s, beside %s", encode(got), wantValue, wantSimilar)
		}
		if encode(value) != wantValue || encode(similar) != wantSimilar {
			t.Fatalf("Share has modified %s or %s", wantValue, wantSimilar)
		}
	}
}

func TestShare_usesTheEqualParts(t *testing.T) {
	build := func(name string) *node {
		return &node{
			Name:   name,
			Ready:  new(true),
			Data:   append(make([]byte, 0, 8), 1),
			Labels: map[string]string{"app": "web"},
			// Sprint gives each node its own copy of the name, which a constant
			// would not.
			Children: []node{{Name: fmt.Sprint("child-", 1), Pair: [2]string{name}}},
		}
	}
	value := build("a")
	similar := build("b")

	got := Share(value, similar).(*node)
	for what, isTrue := range map[string]bool{
		"shares a pointer":            got.Ready == similar.Ready,
		"shares a slice":              &got.Data[0] == &similar.Data[0],
		"leaves it no spare capacity": cap(got.Data) == 1,
		"shares a map": reflect.ValueOf(got.Labels).Pointer() ==
			reflect.ValueOf(similar.Labels).Pointer(),
		"shares a string in an unequal slice": unsafe.StringData(got.Children[0].Name) ==
			unsafe.StringData(similar.Children[0].Name),
		"copies that slice":                  &got.Children[0] != &value.Children[0],
		"gives an equal value a new pointer": Share(build("b"), similar) != any(similar),
	} {
		if !isTrue {
			t.Errorf("want that Share %s", what)
		}
	}
}

// Such a field may be written on a read, as in a resource.Quantity.
func TestShare_sharesNoPartWithAnUnexportedField(t *testing.T) {
	type lazy struct{ text string }
	type holder struct{ Sizes []lazy }
	similar := &holder{[]lazy{{"a"}}}
	if got := Share(&holder{[]lazy{{"a"}}}, similar).(*holder); &got.Sizes[0] == &similar.Sizes[0] {
		t.Error("the slice is shared")
	}
}

func TestShare_endsInACycle(t *testing.T) {
	cycle := func() *node {
		n := &node{Name: "a"}
		n.Next = n
		n.Extra = n
		return n
	}
	if got := Share(cycle(), cycle()); !reflect.DeepEqual(got, cycle()) {
		t.Error("the result differs")
	}
}
