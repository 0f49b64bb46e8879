package diff

import (
	"encoding/json"
	"strings"
)

// Managed returns the paths of the fields that an entry of
// metadata.managedFields owns, in the syntax of Change.Path and in no
// particular order. The dashboard matches them with the paths of a diff to find
// out who made a change.
//
// A path can select a list element only by a single key. For any other element,
// such as a port that is identified by its number and protocol, Managed returns
// the path of the whole list. So a path may occur more than once.
//
// fieldsV1 is the JSON of the entry's field set. If it is malformed, Managed
// returns nil. For its format, see
// https://kubernetes.io/docs/reference/using-api/server-side-apply/.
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
// below the path status yields status.conditions[type=Ready].reason.
func appendManagedPaths(paths []string, path string, fields map[string]any) []string {
	if len(fields) == 0 || len(path) > maxPath {
		return append(paths, path)
	}

	for name, value := range fields {
		// In a valid field set, each value is a set. Anything else counts as a
		// leaf.
		below, _ := value.(map[string]any)
		if field, isField := strings.CutPrefix(name, "f:"); isField {
			paths = appendManagedPaths(paths, appendField(path, field), below)
		} else if selector := managedElementSelector(name); selector != "" {
			paths = appendManagedPaths(paths, path+selector, below)
		} else {
			// The path ends here. "." is the field itself, and other names, such
			// as "v:…", are elements of a list that a path cannot select.
			paths = append(paths, path)
		}
	}
	return paths
}

// managedElementSelector converts a name such as k:{"type":"Ready"} to
// [type=Ready]. It returns "" unless name is a list element with exactly one key.
func managedElementSelector(name string) (selector string) {
	text, hasKeys := strings.CutPrefix(name, "k:")
	if !hasKeys {
		return ""
	}
	var keys map[string]any
	if err := json.Unmarshal([]byte(text), &keys); err != nil || len(keys) != 1 {
		return ""
	}

	// The loop runs once, for the only key.
	for key, id := range keys {
		selector = elementSelector(key, id)
	}
	return selector
}
