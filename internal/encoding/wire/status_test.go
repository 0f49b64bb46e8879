package wire

import (
	"encoding/json"
	"reflect"
	"testing"
)

func FuzzOnlyStatus(f *testing.F) {
	for _, members := range []string{
		``,
		`,"spec":{"status":1}`,
		`,"status":null`,
		`,"spec":{"a":[1,2]},"status":{"b":[{"c":1,"d":2}],"status":"x"}`,
		`,"spec":"a\\","status":"\\"`,
		`,"spec":{"text":"\",\"status\":{}"}`,
		`,"spec":1,"status":{"text":"}],\"status\":[{\\\""}`,
		`,"status":{"a":1},"subjects":[{"a":1,"status":2}]`,
		`, "spec": {}, "status": {"a": 1} `,
	} {
		f.Add([]byte(`{"kind":"A","metadata":{"name":"a"}` + members + `}`))
	}
	f.Add([]byte(`{"status":{"a":1},"metadata":{"name":"a"}}`))

	statusIn := func(raw []byte) (status any, err error) {
		var members map[string]any
		err = json.Unmarshal(raw, &members)
		return members["status"], err
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		object, err := NewObject(JSON, raw)
		want, decodeErr := statusIn(raw)
		if err != nil || decodeErr != nil {
			return
		}

		only, err := object.OnlyStatus()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := statusIn(only.AppendBytes(nil)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got the status %v and the error %v, want %v", got, err, want)
		}
	})
}
