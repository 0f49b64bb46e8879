// Package diff finds the fields that differ between two versions of an object.
//
// It works on decoded JSON (maps, slices, strings, numbers, booleans, nil). It
// matches the elements of a list by their name, type or another field that
// identifies them. So a container that moves does not change the other containers,
// nor does a new condition change those after it.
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

// ignoredPaths holds the fields that Compare leaves out, because every write
// changes them.
var ignoredPaths = map[string]bool{
	"metadata.managedFields":   true,
	"metadata.resourceVersion": true,
}

// maxPath is the length in bytes beyond which a path is not extended. Without a
// limit, one long name would be copied into the path of every field below it.
const maxPath = 512

// Compare returns the changes from old to new. The fields of an object are in
// the order of their names. An added or removed field is one change, together
// with everything in it, and so is a field with a very long path. Compare
// ignores metadata.managedFields and metadata.resourceVersion.
func Compare(old, new map[string]any) []Change {
	var c comparison
	c.compareObjects("", old, new)
	return c.changes
}

// comparison collects changes on a walk through two versions of an object. Its
// methods take the path of the values that they compare, which is "" at the
// root.
type comparison struct{ changes []Change }

// compareValues descends into two objects or two lists, and compares anything
// else as a whole.
func (c *comparison) compareValues(path string, old, new any) {
	if len(path) > maxPath {
		c.compareWhole(path, old, new)
		return
	}

	switch old := old.(type) {
	case map[string]any:
		if new, ok := new.(map[string]any); ok {
			c.compareObjects(path, old, new)
			return
		}
	case []any:
		if new, ok := new.([]any); ok {
			c.compareLists(path, old, new)
			return
		}
	}
	c.compareWhole(path, old, new)
}

// compareWhole records one change if the values differ.
func (c *comparison) compareWhole(path string, old, new any) {
	if !reflect.DeepEqual(old, new) {
		c.recordChanged(path, old, new)
	}
}

// compareObjects compares the fields of two objects, in the order of their
// names.
func (c *comparison) compareObjects(path string, old, new map[string]any) {
	names := slices.Collect(maps.Keys(old))
	for name := range new {
		if _, both := old[name]; !both {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	for _, name := range names {
		fieldPath := appendField(path, name)
		if ignoredPaths[fieldPath] {
			continue
		}
		before, inOld := old[name]
		after, inNew := new[name]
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

func (c *comparison) recordChanged(path string, old, new any) {
	c.changes = append(c.changes, Change{Path: path, Op: Changed, Old: old, New: new})
}

func (c *comparison) recordAdded(path string, new any) {
	c.changes = append(c.changes, Change{Path: path, Op: Added, New: new})
}

func (c *comparison) recordRemoved(path string, old any) {
	c.changes = append(c.changes, Change{Path: path, Op: Removed, Old: old})
}
