package writes

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/must"
)

func TestOthersVersion_findsWhatTheRequestDoesNotExplain(t *testing.T) {
	const (
		merge, strategic, operations = types.MergePatchType, types.StrategicMergePatchType, types.JSONPatchType
		update, status               = "update", "status"

		cached, written = 5, 9
	)
	for name, c := range map[string]struct {
		request             types.PatchType
		body, before, after string
		want                uint64
	}{
		"a value":                {merge, `{"a":1}`, `{"a":0,"b":0}`, `{"a":1,"b":0}`, 0},
		"a normalized value":     {merge, `{"a":"1000m"}`, `{}`, `{"a":"1"}`, 0},
		"another value":          {merge, `{"a":1}`, `{"a":0,"b":0}`, `{"a":1,"b":1}`, written},
		"another nested value":   {merge, `{"m":{"a":1}}`, `{}`, `{"m":{"a":1,"b":1}}`, written},
		"a removal":              {merge, `{"m":null}`, `{"m":{"a":1}}`, `{}`, 0},
		"the last key of a map":  {merge, `{"m":{"a":null}}`, `{"m":{"a":1}}`, `{}`, 0},
		"another removal":        {merge, `{"a":1}`, `{"b":0}`, `{"a":1}`, written},
		"a replaced list":        {merge, `{"l":[{"k":1}]}`, `{"l":[{"k":2},{"k":3}]}`, `{"l":[{"k":1,"default":1}]}`, 0},
		"the cached version":     {merge, `{"metadata":{"resourceVersion":"5"}}`, `{}`, `{"default":1}`, 0},
		"a later version":        {merge, `{"metadata":{"resourceVersion":"7"}}`, `{}`, `{}`, 7},
		"stringData":             {merge, `{"stringData":{"a":"v"}}`, `{}`, `{"data":{"a":"dg=="}}`, 0},
		"data beside stringData": {merge, `{"stringData":{"a":"v"}}`, `{}`, `{"data":{"a":"dg==","b":""}}`, written},
		"an unreadable request":  {merge, `{"a":`, `{}`, `{"a":1}`, written},

		"a merged item":            {strategic, `{"l":[{"k":2,"v":1}]}`, `{"l":[{"k":1},{"k":2,"w":1}]}`, `{"l":[{"k":1},{"k":2,"v":1,"w":1}]}`, 0},
		"two merged items":         {strategic, `{"l":[{"k":1,"v":1},{"k":3,"v":1}]}`, `{"l":[{"k":1},{"k":2},{"k":3}]}`, `{"l":[{"k":1,"v":1},{"k":2},{"k":3,"v":1}]}`, 0},
		"a new item":               {strategic, `{"l":[{"k":2}]}`, `{"l":[{"k":1}]}`, `{"l":[{"k":2},{"k":1}]}`, 0},
		"the same field elsewhere": {strategic, `{"l":[{"k":2,"v":1}]}`, `{"l":[{"k":1},{"k":2,"v":1}]}`, `{"l":[{"k":1,"v":1},{"k":2,"v":1}]}`, written},
		"another field of an item": {strategic, `{"l":[{"k":1,"v":1}]}`, `{"l":[{"k":1}]}`, `{"l":[{"k":1,"v":1,"w":1}]}`, written},
		"another new item":         {strategic, `{"l":["b"]}`, `{"l":["a"]}`, `{"l":["a","b","c"]}`, written},
		"another removed item":     {strategic, `{"l":["b"]}`, `{"l":["a","b","c"]}`, `{"l":["b","c"]}`, written},

		"a changed and a new item": {strategic, `{"l":[{"k":3},{"k":1,"v":1}]}`, `{"l":[{"k":1,"w":1},{"k":2}]}`, `{"l":[{"k":3},{"k":1,"v":1,"w":1},{"k":2}]}`, 0},
		"an item without its key":  {strategic, `{"l":[{"k":1,"v":1}]}`, `{"l":[{"v":0}]}`, `{"l":[{"v":1}]}`, 0},
		"a deleted item":           {strategic, `{"l":[{"k":1,"$patch":"delete"}]}`, `{"l":[{"k":1},{"k":2}]}`, `{"l":[{"k":2}]}`, 0},
		"a deleted string":         {strategic, `{"$deleteFromPrimitiveList/l":["a"]}`, `{"l":["a","b"]}`, `{"l":["b"]}`, 0},
		"two strings for one":      {strategic, `{"$deleteFromPrimitiveList/l":["a"]}`, `{"l":["a","b"]}`, `{}`, written},
		"a replacing directive":    {strategic, `{"l":[{"k":3},{"$patch":"replace"}]}`, `{"l":[{"k":1}]}`, `{"l":[{"k":3,"d":1}]}`, 0},
		"an apply in YAML":         {types.ApplyPatchType, `a: 1`, `{}`, `{"a":1}`, 0},

		"a move":                   {operations, `[{"op":"move","from":"/a","path":"/b"}]`, `{"a":1}`, `{"b":1}`, 0},
		"an escaped name":          {operations, `[{"op":"add","path":"/m/a~1b","value":1}]`, `{}`, `{"m":{"a/b":1}}`, 0},
		"a tested value":           {operations, `[{"op":"test","path":"/a","value":1}]`, `{}`, `{"a":1}`, written},
		"an item by its index":     {operations, `[{"op":"replace","path":"/l/1/v","value":1}]`, `{"l":[{},{}]}`, `{"l":[{},{"v":1}]}`, 0},
		"another index":            {operations, `[{"op":"replace","path":"/l/1/v","value":1}]`, `{"l":[{},{}]}`, `{"l":[{"v":1},{"v":1}]}`, written},
		"a removed item":           {operations, `[{"op":"remove","path":"/l/0"}]`, `{"l":["a","b"]}`, `{"l":["b"]}`, 0},
		"two items for one":        {operations, `[{"op":"add","path":"/l/-","value":"b"}]`, `{"l":["a"]}`, `{"l":["a","c","b"]}`, written},
		"an item beside a replace": {operations, `[{"op":"replace","path":"/l/0","value":"a"}]`, `{"l":["a"]}`, `{"l":["a","b"]}`, written},

		"an update without a version": {update, `{"metadata":{"name":"a"}}`, `{"a":1,"status":1}`, `{"b":1,"status":1}`, 0},
		"the status beside an update": {update, `{"metadata":{"name":"a"}}`, `{"status":1}`, `{"status":2}`, written},
		"an update of the status":     {status, `{"metadata":{"name":"a"}}`, `{"a":1}`, `{"a":1,"status":2}`, 0},
		"the spec beside a status":    {status, `{"metadata":{"name":"a"}}`, `{"a":1}`, `{"a":2,"status":2}`, written},
	} {
		t.Run(name, func(t *testing.T) {
			w := &Write{Method: http.MethodPatch, Resource: schema.GroupVersionResource{Resource: "secrets"}, Version: written}
			if c.request == update || c.request == status {
				w.Method = http.MethodPut
				w.Subresource = strings.TrimPrefix(string(c.request), update)
			}
			w.sent = must.Get(http.NewRequest(w.Method, "/", strings.NewReader(c.body)))
			w.sent.Header.Set("Content-Type", string(c.request))

			object := must.Get(wire.NewObject(wire.JSON, []byte(`{"metadata":{"name":"a","resourceVersion":"5"}}`)))
			w.Object = object
			got := w.OthersVersion(object, func() (before, after map[string]any, err error) {
				err = errors.Join(json.Unmarshal([]byte(c.before), &before), json.Unmarshal([]byte(c.after), &after))
				if err != nil {
					t.Fatal(err)
				}
				return before, after, nil
			})
			if got != c.want {
				t.Errorf("got version %d for a cache at %d; want %d", got, cached, c.want)
			}
		})
	}
}
