package hook

import (
	"encoding/json"
	"testing"

	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/testing/must"
)

func TestAppendLine_equalsEncode(t *testing.T) {
	// Both a field and a text look like the field that follows the related objects.
	const text = "<&> \u2028 \xff \n ,\"causes\":[]"
	confusing := map[string]any{"a": text, "causes": []any{}}
	object := json.RawMessage(must.Get(Encode(confusing)))

	type lists = map[string][]json.RawMessage
	several := lists{"owned": {object, object}, "all": {object}, "empty": {}, "missing": nil, text: {}}

	for _, related := range []lists{nil, {}, several} {
		for _, optional := range []map[string]lists{nil, {}, {"owned": several, "all": {}, "none": nil}} {
			r := question(text)
			r.ID = text
			r.Object = confusing
			r.Last = confusing
			r.Related = related
			r.Optional = optional
			r.Causes[0].Diff = &[]diff.Change{{Path: "spec", Op: diff.Changed, Old: confusing, New: text}}
			r.TraceParent = text

			got := must.Get(r.appendLine([]byte("kept")))
			if want := "kept" + string(must.Get(Encode(r))); string(got) != want {
				t.Errorf("got\n%swant\n%s", got, want)
			}
		}
	}
}
