package wire

import (
	"io"
	"strings"
	"testing"
)

// deepObject returns an object with this many levels, its own included. The
// innermost string contains brackets, which must not count as levels.
func deepObject(depth int, opening, closing string) string {
	inner := strings.Repeat(opening, depth-2) + `[ "]]\"}", -1.5, null ]` + strings.Repeat(closing, depth-2)
	return `{"metadata":{"name":"deep","managedFields":[]},"spec":` + inner + `,"status":{}}`
}

// forDepths calls test for objects at the limit and beyond it.
func forDepths(test func(object string, isReadable bool)) {
	for _, depth := range []int{maxDepth - 1, maxDepth, maxDepth + 1, 20 * maxDepth} {
		test(deepObject(depth, "[", "]"), depth <= maxDepth)
		test(deepObject(depth, `{"[":`, "}"), depth <= maxDepth)
	}
}

func checkDeepObject(t *testing.T, object *Object, err error, isReadable bool) {
	t.Helper()
	if !isReadable {
		if e, ok := err.(*Error); !ok || !e.Object || !strings.Contains(e.What, "nests deeper than 10000") {
			t.Fatalf("got %v; want an error of one object", err)
		}
		return
	}

	if err != nil {
		t.Fatal(err)
	}

	mask := NewMask()
	mask.KeepJSON("spec", "x")
	if _, err := object.Masked(mask); err != nil {
		t.Fatal(err)
	}
}

func TestWatchReader_skipsAnObjectThatIsNestedTooDeeply(t *testing.T) {
	forDepths(func(object string, isReadable bool) {
		events := `{"type":"ADDED","object":` + object + "}\n" +
			`{"type":"ADDED","object":{"metadata":{"name":"next"}}}`
		for _, stream := range slowly([]byte(events)) {
			r := NewWatchReader(stream, JSON, Options{})
			event, err := r.Next()
			checkDeepObject(t, event.Object, err, isReadable)

			if name := next(t, r).Object.Key().Name; name != "next" {
				t.Fatalf("the next event is of %q", name)
			}
		}
	})
}

func TestListReader_skipsAnObjectThatIsNestedTooDeeply(t *testing.T) {
	forDepths(func(object string, isReadable bool) {
		for _, stream := range slowly([]byte(`{"items":[` + object + `,{"metadata":{"name":"next"}}]}`)) {
			r := NewListReader(stream, JSON, Options{})
			item, err := r.Next()
			checkDeepObject(t, item, err, isReadable)

			if rest, err := readList(r); err != io.EOF || len(rest) != 1 {
				t.Fatalf("after it %q, %v; want one item", rest, err)
			}
		}
	})
}

func TestListReader_failsIfTheStreamEndsInADeepObject(t *testing.T) {
	body := `{"items":[{"spec":` + strings.Repeat("[", 2*maxDepth)
	_, err := NewListReader(strings.NewReader(body), JSON, Options{}).Next()
	if e, ok := err.(*Error); !ok || e.Object || e.Err != io.ErrUnexpectedEOF {
		t.Errorf("got %v; want io.ErrUnexpectedEOF", err)
	}
}

// The response to a write goes through WithoutManagedFields before it is
// stored.
func TestWithoutManagedFields_readsAnObjectOfTheGreatestDepth(t *testing.T) {
	object, err := NewObject(JSON, []byte(deepObject(maxDepth, "[", "]")))
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(object.WithoutManagedFields().AppendBytes(nil)), "managedFields") {
		t.Error("the object still has managedFields")
	}
}
