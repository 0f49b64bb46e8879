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
	"math"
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

// Compare returns the changes from older to newer, or nil if there are none. It
// visits the fields of each object in the order of their names, and ignores
// metadata.managedFields and metadata.resourceVersion.
//
// A field that was added or removed is a single change, together with
// everything in it. Compare also does not descend into a list of plain values,
// nor into a field whose path is longer than maxPath.
//
// The result is never far larger than the two objects. If it would be, Compare
// returns a coarse diff instead, in which each list, and each field whose path is
// longer than maxCoarsePath, is at most one change. Labels, annotations,
// finalizers and the keys of data are the same in both forms.
func Compare(older, newer map[string]any) []Change {
	exact := comparison{budget: budgetFor(older, newer)}
	exact.compareObjects("", older, newer)
	if !exact.isOverBudget() {
		return exact.changes
	}

	// This walk needs no budget, because it repeats only short paths.
	coarse := comparison{budget: math.MaxInt, isCoarse: true}
	coarse.compareObjects("", older, newer)
	return coarse.changes
}

// comparison collects changes on a walk through two versions of an object. Its
// methods take the path of the values that they compare, which is "" at the
// root.
type comparison struct {
	changes []Change

	// budget is the number of bytes that further changes may take, apart from
	// their values. Once it is negative, the walk ends and changes is incomplete.
	budget int

	// isCoarse is set for the walk that makes a coarse diff: see Compare.
	isCoarse bool
}

func (c *comparison) isOverBudget() bool { return c.budget < 0 }

// compareValues descends into two objects or two lists, and compares anything
// else as a whole.
func (c *comparison) compareValues(path string, older, newer any) {
	pathLimit := maxPath
	if c.isCoarse {
		pathLimit = maxCoarsePath
	}
	if len(path) > pathLimit {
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
		if c.isOverBudget() {
			return
		}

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

// record adds a change, and charges it to the budget.
func (c *comparison) record(change Change) {
	c.changes = append(c.changes, change)
	c.budget -= len(change.Path) + changeOverhead
}

func (c *comparison) recordChanged(path string, older, newer any) {
	c.record(Change{Path: path, Op: Changed, Old: older, New: newer})
}

func (c *comparison) recordAdded(path string, newer any) {
	c.record(Change{Path: path, Op: Added, New: newer})
}

func (c *comparison) recordRemoved(path string, older any) {
	c.record(Change{Path: path, Op: Removed, Old: older})
}
