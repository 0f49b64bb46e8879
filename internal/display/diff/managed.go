package diff

import (
	"encoding/json"
	"strings"
)

// Managed returns the paths of the fields in an entry of managedFields. fieldsV1
// is the JSON of its set:
// https://kubernetes.io/docs/reference/using-api/server-side-apply/. An element
// of a list that has several keys, or none, is returned as the whole list.
func Managed(fieldsV1 []byte) []string {
	var fields map[string]any
	if json.Unmarshal(fieldsV1, &fields) != nil {
		return nil
	}
	return appendManagedPaths(nil, "", fields)
}

// appendManagedPaths appends the paths of the leaves of a field set, in no
// particular order. For example,
//
//	{"f:conditions": {"k:{\"type\":\"Ready\"}": {"f:reason": {}}}}
//
// below the path status gives status.conditions[type=Ready].reason.
func appendManagedPaths(paths []string, path string, fields map[string]any) []string {
	if len(fields) == 0 || len(path) > maxPath {
		return append(paths, path)
	}

	for name, value := range fields {
		below, _ := value.(map[string]any)
		at := path
		if f, ok := strings.CutPrefix(name, "f:"); ok {
			at = appendField(path, f)
		} else if s := managedElementSelector(name); s != "" {
			at += s
		} else {
			// The path ends here. "." is the field itself, and other names, such
			// as "v:…", are elements of a list that a path cannot select.
			below = nil
		}
		paths = appendManagedPaths(paths, at, below)
	}
	return paths
}

// managedElementSelector returns the selector of an element of a list that has
// one key, such as k:{"type":"Ready"}, or "".
func managedElementSelector(name string) string {
	var keys map[string]any
	text, ok := strings.CutPrefix(name, "k:")
	if ok && json.Unmarshal([]byte(text), &keys) == nil && len(keys) == 1 {
		for key, id := range keys {
			return elementSelector(key, id)
		}
	}
	return ""
}
