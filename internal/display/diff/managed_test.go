package diff

import "testing"

func exampleOwners(changes ...Change) *Owners {
	owners := NewOwners(changes)
	owners.Add("first", []byte(`{"f:labels":{".":{},"f:a":{},"f:shared":{}},"f:atomic":{}}`))
	owners.Add("second", []byte(`{"f:labels":{"f:b/c.d":{},"f:shared":{}}}`))
	owners.Add("ready", []byte(`{"f:conditions":{"k:{\"type\":\"Ready\"}":{".":{},"f:status":{}}}}`))
	owners.Add("lists", []byte(
		`{"f:ports":{"k:{\"port\":80,\"protocol\":\"TCP\"}":{"f:port":{}}},"f:finalizers":{".":{},"v:\"a\"":{}}}`))
	for _, malformed := range []string{`{`, `[]`, `{}`, `{"k:{":{"f:x":{}}}`} {
		owners.Add("malformed", []byte(malformed))
	}
	return owners
}

func TestOwners_matchThePathsOfCompare(t *testing.T) {
	for _, test := range []struct {
		op         Op
		path, want string
	}{
		{Changed, "labels.a", "first"},
		{Changed, `labels["b/c.d"]`, "second"},
		{Added, "labels", "first"},
		{Changed, "atomic[name=a].b", "first"},
		{Changed, "conditions[type=Ready].status", "ready"},
		{Added, "conditions[type=Ready]", "ready"},

		{Removed, "labels.a", ""},
		{Changed, "labels.shared", ""},
		{Added, "labels.ab", ""},
		{Changed, "conditions[type=Ready].reason", ""},
		{Changed, "conditions", ""},
		{Changed, "ports[port=81].port", ""},
		{Changed, "finalizers", ""},
		{Changed, "x", ""},
	} {
		change := Change{Op: test.op, Path: test.path}
		if got := exampleOwners(change).Of(change); got != test.want {
			t.Errorf("%s, op %d: %q; want %q", test.path, test.op, got, test.want)
		}
	}
}
