package diff

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"iter"
	"strings"
)

// Owners says which field manager owns the fields of some changes.
//
// It indexes only the paths that lead to those fields. A field set names each field
// once, whereas its paths repeat all that is above them, so together they can be a
// hundred times as large as the set.
type Owners struct {
	// wanted holds the enclosingPaths of the changes.
	wanted map[string]bool

	// values holds the fields that are owned with everything in them, and
	// containers the maps and list elements of which only the existence is owned.
	// Both map a path to its manager, or to "" if several share the field.
	values, containers map[string]string
}

// NewOwners returns an Owners that knows no managers yet, and that can answer for
// the given changes.
func NewOwners(changes []Change) *Owners {
	o := &Owners{wanted: map[string]bool{}, values: map[string]string{}, containers: map[string]string{}}
	for _, c := range changes {
		for path := range enclosingPaths(c.Path) {
			if o.wanted[path] {
				break // so are the shorter ones
			}
			o.wanted[path] = true
		}
	}
	return o
}

// enclosingPaths iterates over a path and those above it, the longest first. It
// leaves out those that are longer than maxPath.
func enclosingPaths(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for end := len(path); end > 0; end = strings.LastIndexAny(path[:end], ".[") {
			if end <= maxPath && !yield(path[:end]) {
				return
			}
		}
	}
}

// Add records the fields of one entry of metadata.managedFields. fieldsV1 is the
// JSON of its field set, and is ignored if it is malformed. For its format, see
// https://kubernetes.io/docs/reference/using-api/server-side-apply/.
func (o *Owners) Add(manager string, fieldsV1 []byte) {
	// Finding a repeated name would take an index of all names.
	unchecked := jsontext.AllowDuplicateNames(true)
	if jsontext.Value(fieldsV1).IsValid(unchecked) {
		o.add(manager, make([]byte, 0, 2*maxPath), jsontext.NewDecoder(bytes.NewBuffer(fieldsV1), unchecked))
	}
}

// add records the field set at path, which is the next value in valid JSON. For
// example,
//
//	{"f:conditions": {"k:{\"type\":\"Ready\"}": {"f:reason": {}}}}
//
// below the path status has the value status.conditions[type=Ready].reason.
func (o *Owners) add(manager string, path []byte, in *jsontext.Decoder) {
	// In a valid field set, each value is a set. Anything else counts as an empty one.
	if in.PeekKind() != '{' {
		_ = in.SkipValue()
		claim(o.values, string(path), manager)
		return
	}

	_, _ = in.ReadToken()
	if in.PeekKind() == '}' {
		claim(o.values, string(path), manager)
	}
	for in.PeekKind() == '"' {
		token, _ := in.ReadToken()
		name := token.String()
		if name == "." {
			claim(o.containers, string(path), manager)
		}

		if below, ok := appendMember(path, name); ok && o.wanted[string(below)] {
			o.add(manager, below, in)
		} else {
			_ = in.SkipValue()
		}
	}
	_, _ = in.ReadToken()
}

// appendMember appends the member of a field set with a name such as f:spec to path.
//
// ok is false for the elements of lists that a path cannot select: plain values
// such as finalizers, and those with several keys such as ports. Whoever owns one
// of them need not have changed the list.
func appendMember(path []byte, name string) (_ []byte, ok bool) {
	if field, isField := strings.CutPrefix(name, "f:"); isField {
		return appendFieldBytes(path, field), true
	}
	selector := managedElementSelector(name)
	return append(path, selector...), selector != ""
}

// claim records that a manager owns a path, alone or with others.
func claim(owners map[string]string, path, manager string) {
	if other, isOwned := owners[path]; isOwned && other != manager {
		manager = ""
	}
	owners[path] = manager
}

// Of returns the manager that owns the new value of one of the changed fields. It
// returns "" if nobody or several do, and for a removed field.
func (o *Owners) Of(c Change) string {
	if c.Op == Removed {
		return ""
	}
	if manager, isOwned := o.containers[c.Path]; isOwned && c.Op == Added {
		return manager
	}

	// The field may lie within a value that is owned as a whole, such as an
	// atomic list.
	for path := range enclosingPaths(c.Path) {
		if manager, isOwned := o.values[path]; isOwned {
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
