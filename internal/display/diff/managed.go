package diff

import (
	"encoding/json"
	"strings"
)

// Owners says which field manager owns a changed field. The zero value knows no
// fields.
type Owners struct {
	// values holds the fields that are owned with everything in them, and
	// containers the maps and list elements of which only the existence is owned.
	// Both map a path to its manager, or to "" if several share the field.
	values, containers map[string]string
}

// Add records the fields of one entry of metadata.managedFields. fieldsV1 is the
// JSON of its field set, and is ignored if it is malformed. For its format, see
// https://kubernetes.io/docs/reference/using-api/server-side-apply/.
func (o *Owners) Add(manager string, fieldsV1 []byte) {
	if o.values == nil {
		o.values = map[string]string{}
		o.containers = map[string]string{}
	}

	var fields map[string]any
	if json.Unmarshal(fieldsV1, &fields) == nil {
		o.add(manager, "", fields)
	}
}

// add records the field set at path. For example,
//
//	{"f:conditions": {"k:{\"type\":\"Ready\"}": {"f:reason": {}}}}
//
// below the path status has the value status.conditions[type=Ready].reason.
//
// It leaves out the elements of lists that a path cannot select: plain values
// such as finalizers, and those with several keys such as ports. Whoever owns one
// of them need not have changed the list.
func (o *Owners) add(manager, path string, fields map[string]any) {
	if len(path) > maxPath {
		return
	}
	if len(fields) == 0 {
		claim(o.values, path, manager)
	}

	for name, value := range fields {
		// In a valid field set, each value is a set. Anything else counts as an
		// empty one.
		below, _ := value.(map[string]any)
		if name == "." {
			claim(o.containers, path, manager)
		} else if field, isField := strings.CutPrefix(name, "f:"); isField {
			o.add(manager, appendField(path, field), below)
		} else if selector := managedElementSelector(name); selector != "" {
			o.add(manager, path+selector, below)
		}
	}
}

// claim records that a manager owns a path, alone or with others.
func claim(owners map[string]string, path, manager string) {
	if other, isOwned := owners[path]; isOwned && other != manager {
		manager = ""
	}
	owners[path] = manager
}

// Of returns the manager that owns the new value of a changed field. It returns
// "" if nobody or several do, and for a removed field.
func (o *Owners) Of(c Change) string {
	if c.Op == Removed {
		return ""
	}
	if manager, isOwned := o.containers[c.Path]; isOwned && c.Op == Added {
		return manager
	}

	// The field may lie within a value that is owned as a whole, such as an
	// atomic list.
	for end := len(c.Path); end > 0; end = strings.LastIndexAny(c.Path[:end], ".[") {
		if manager, isOwned := o.values[c.Path[:end]]; isOwned {
			return manager
		}
	}
	return ""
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
