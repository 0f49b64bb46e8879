package redact

import (
	"encoding/json"
	"testing"
)

// decoded parses a JSON object.
func decoded(t *testing.T, text string) map[string]any {
	t.Helper()
	var out map[string]any
	if err := json.Unmarshal([]byte(text), &out); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestMarker_showsOnlyThatAFieldChanged(t *testing.T) {
	m := NewMarker()
	mark := func(uid, data string) map[string]any {
		secret := decoded(t, `{"metadata":{"uid":"`+uid+`"},"data":`+data+`}`)
		m.Secret(secret)
		values, _ := secret["data"].(map[string]any)
		return values
	}

	first, second := mark("u", `{"a":"c2VjcmV0LW9uZQ==","b":"c2VjcmV0LW9uZQ==","none":null}`),
		mark("u", `{"a":"c2VjcmV0LXR3bw==","b":"c2VjcmV0LW9uZQ=="}`)
	switch {
	case first["a"] == second["a"]:
		t.Error("a changed value has the same mark")
	case first["b"] != second["b"]:
		t.Error("an unchanged value has another mark")
	case first["a"] == first["b"], mark("v", `{"b":"c2VjcmV0LW9uZQ=="}`)["b"] == first["b"]:
		t.Error("equal values of two fields or objects have the same mark")
	case first["none"] != nil:
		t.Errorf("null became %v", first["none"])
	}

	if !isMask(first["a"].(string)) {
		t.Errorf("the mark %q is not recognized", first["a"])
	}

	other := NewMarker()
	secret := decoded(t, `{"metadata":{"uid":"u"},"data":{"a":"c2VjcmV0LW9uZQ=="}}`)
	other.Secret(secret)
	if secret["data"].(map[string]any)["a"] == first["a"] {
		t.Error("two markers have one key")
	}
}
