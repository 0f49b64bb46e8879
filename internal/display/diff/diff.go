// Package diff finds the fields that differ between two versions of an object,
// so that the dashboard and the hark command can show what a change did. It
// works on decoded JSON (maps, slices, strings, numbers, booleans, nil).
//
// For example, from the first of these objects to the second,
//
//	{"spec": {"paused": true, "containers": [{"name": "web", "image": "v1"}]}}
//	{"spec": {"containers": [{"name": "log"}, {"name": "web", "image": "v2"}]}}
//
// Compare finds three changes:
//
//	spec.containers[name=web].image   changed from "v1" to "v2"
//	spec.containers[name=log]         added
//	spec.paused                       removed
//
// The container web is recognized although its index has changed. That is
// because the elements of a list are matched by their name, type or another
// identifying field where they have one, and only otherwise by their position.
package diff

import (
	"maps"
	"reflect"
	"slices"
)

// Change is one field that differs.
type Change struct {
	// Path of the field, such as spec.containers[name=web].image or
	// metadata.labels["app.kubernetes.io/name"].
	Path string
	// Op says which of Old and New exist.
	Op Op
	// Old and New are the values. They share memory with the compared objects.
	Old, New any
}

// Op is the kind of a change.
type Op uint8

const (
	// Changed means that the field is in both versions.
	Changed Op = iota
	// Added means that the field is only in the new version.
	Added
	// Removed means that the field is only in the old version.
	Removed
)

// ignoredPaths holds the fields that Compare leaves out. The API server updates
// them along with other fields, so they say nothing about a change.
var ignoredPaths = map[string]bool{
	"metadata.managedFields":   true,
	"metadata.resourceVersion": true,
}

// maxPath is the length in bytes beyond which a path is not extended. Without a
// limit, one long name would be copied into the path of every field below it.
const maxPath = 512

// Compare returns the changes from older to newer, or nil if there are none. It
// visits the fields of each object in the order of their names, and ignores
// metadata.managedFields and metadata.resourceVersion.
//
// A field that was added or removed is a single change, together with
// everything in it. Compare also does not descend into a list of plain values,
// nor into a field whose path is longer than maxPath.
func Compare(older, newer map[string]any) []Change {
	var c comparison
	c.compareObjects("", older, newer)
	return c.changes
}

// comparison collects changes on a walk through two versions of an object. Its
// methods take the path of the values that they compare, which is "" at the
// root.
type comparison struct{ changes []Change }

// compareValues descends into two objects or two lists, and compares anything
// else as a whole.
func (c *comparison) compareValues(path string, older, newer any) {
	if len(path) > maxPath {
		c.compareWhole(path, older, newer)
		return
	}

	switch older := older.(type) {
	case map[string]any:
		if newer, ok := newer.(map[string]any); ok {
			c.compareObjects(path, older, newer)
			return
		}
	case []any:
		if newer, ok := newer.([]any); ok {
			c.compareLists(path, older, newer)
			return
		}
	}
	c.compareWhole(path, older, newer)
}

// compareWhole records one change if the values differ.
func (c *comparison) compareWhole(path string, older, newer any) {
	if !reflect.DeepEqual(older, newer) {
		c.recordChanged(path, older, newer)
	}
}

// compareObjects compares the fields of two objects, in the order of their
// names.
func (c *comparison) compareObjects(path string, older, newer map[string]any) {
	names := slices.Collect(maps.Keys(older))
	for name := range newer {
		if _, both := older[name]; !both {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	for _, name := range names {
		fieldPath := appendField(path, name)
		if ignoredPaths[fieldPath] {
			continue
		}
		before, inOld := older[name]
		after, inNew := newer[name]
		switch {
		case !inOld:
			c.recordAdded(fieldPath, after)
		case !inNew:
			c.recordRemoved(fieldPath, before)
		default:
			c.compareValues(fieldPath, before, after)
		}
	}
}

func (c *comparison) recordChanged(path string, older, newer any) {
	c.changes = append(c.changes, Change{Path: path, Op: Changed, Old: older, New: newer})
}

func (c *comparison) recordAdded(path string, newer any) {
	c.changes = append(c.changes, Change{Path: path, Op: Added, New: newer})
}

func (c *comparison) recordRemoved(path string, older any) {
	c.changes = append(c.changes, Change{Path: path, Op: Removed, Old: older})
}
