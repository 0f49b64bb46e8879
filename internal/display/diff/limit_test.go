package diff

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// wide returns an object with a thousand fields below a long name.
func wide(value any) map[string]any {
	fields := map[string]any{}
	for i := range 1000 {
		fields[fmt.Sprint("f:", i)] = value
	}
	return map[string]any{"f:" + strings.Repeat("x", 10_000): fields}
}

func TestCompare_doesNotRepeatALongPath(t *testing.T) {
	if changes := Compare(wide("a"), wide("b")); len(changes) != 1 {
		t.Errorf("%d changes; want one for all fields below the long name", len(changes))
	}
	if changes := Compare(wide("a"), wide("a")); len(changes) != 0 {
		t.Errorf("%d changes of equal objects", len(changes))
	}
}

func TestManaged_doesNotRepeatALongPath(t *testing.T) {
	fields, _ := json.Marshal(wide(map[string]any{}))
	if paths := Managed(fields); len(paths) != 1 {
		t.Errorf("%d paths; want one for all fields below the long name", len(paths))
	}
}
