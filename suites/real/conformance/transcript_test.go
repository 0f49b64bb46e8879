package conformance

import "testing"

func TestAnswerField_rejectsAnIndexOutOfRange(t *testing.T) {
	a := &answer{docs: []any{[]any{"only"}}}
	for _, index := range []string{"-1", "1"} {
		if got, err := a.field([]string{index}); err == nil {
			t.Errorf("field(%s) = %q; want an error", index, got)
		}
	}
}
