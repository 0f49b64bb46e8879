package telemetry

import (
	"encoding/json"
	"math"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file answers two questions about the change in a Cause: who made it, and
// which fields it affected.

// Writers returns the entries of metadata.managedFields whose managers made the
// change. It returns none if managedFields do not show them, as for a deletion
// or a removed field. It decodes the metadata of both objects.
//
// An entry has the time of its manager's last write, in seconds
// (https://kubernetes.io/docs/reference/using-api/server-side-apply/). So a
// second write within the same second may change no entry. Writers then guesses
// that the entries with the latest time made the change. certain is true only
// if entries are returned and are not such a guess.
//
// Writers is quick enough for an event handler: see maxComparedFields.
func (c *Cause) Writers() (entries []metav1.ManagedFieldsEntry, certain bool) {
	return c.writersWithin(maxComparedFields)
}

// ExactWriters is like Writers, but compares field sets of any size. That costs
// about as much as decoding both objects into maps, so it is not for event
// handlers.
func (c *Cause) ExactWriters() (entries []metav1.ManagedFieldsEntry, certain bool) {
	return c.writersWithin(math.MaxInt)
}

// writersWithin implements Writers. It decodes at most budget bytes of field sets.
func (c *Cause) writersWithin(budget int) (entries []metav1.ManagedFieldsEntry, certain bool) {
	// A request to delete an object with finalizers only sets its
	// deletionTimestamp, which no manager owns.
	isDeletion := c.New == nil || (c.Old != nil && c.Old.Deleting() != c.New.Deleting())
	if isDeletion {
		return nil, false
	}
	return writersBetween(managedFields(c.Old), managedFields(c.New), budget)
}

// maxComparedFields limits the bytes of field sets that one call of Writers
// decodes. A client may send its own managedFields, with sets of any size. Other
// controllers never look into them, and decoding them is slow.
//
// Only an entry whose fields have changed within the same second counts against
// the limit. So a writer is recognized at any size if its entry has a new time.
const maxComparedFields = 16 << 10

// writersBetween is writersWithin for the managedFields of two versions.
func writersBetween(
	before, after []metav1.ManagedFieldsEntry, budget int,
) (entries []metav1.ManagedFieldsEntry, certain bool) {
	byWriter := make(map[writer]metav1.ManagedFieldsEntry, len(before))
	for _, e := range before {
		byWriter[writerOf(e)] = e
	}

	// A manager has written if its entry is new, has another time, or has
	// gained a field. Losing a field proves nothing, because another manager
	// may have removed it.
	var changed []metav1.ManagedFieldsEntry
	var newest []metav1.ManagedFieldsEntry  // the unchanged entries with the latest time
	mayHaveLost := len(after) < len(before) // an entry disappears with its last field
	for _, e := range after {
		old, known := byWriter[writerOf(e)]
		if !known || !e.Time.Equal(old.Time) {
			changed = append(changed, e)
			continue
		}

		// Sets that are too large are only known to differ, which rules out a guess.
		// They take nothing from the budget, so later entries are still compared.
		cost := comparisonCost(old.FieldsV1, e.FieldsV1)
		if cost > budget {
			mayHaveLost = true
			continue
		}
		budget -= cost

		switch gained, lost := compareFields(old.FieldsV1, e.FieldsV1); {
		case gained:
			changed = append(changed, e)
		case lost:
			mayHaveLost = true
		case len(newest) == 0 || newest[0].Time.Before(e.Time):
			newest = append(newest[:0], e)
		case e.Time.Equal(newest[0].Time):
			newest = append(newest, e)
		}
	}

	switch {
	case len(changed) > 0:
		return changed, true
	case mayHaveLost:
		// The removal explains the change, and whoever made it has left no trace.
		// Naming the newest entries would be a wrong guess.
		return nil, false
	}
	return newest, false
}

// writer identifies an entry of managedFields.
type writer struct{ manager, operation, subresource, apiVersion string }

func writerOf(e metav1.ManagedFieldsEntry) writer {
	return writer{
		manager:     e.Manager,
		operation:   string(e.Operation),
		subresource: e.Subresource,
		apiVersion:  e.APIVersion,
	}
}

// managedFields returns the managedFields of o, or none if o is nil or cannot
// be decoded. The caller must not modify them.
func managedFields(o *wire.Object) []metav1.ManagedFieldsEntry {
	// codec would convert all of a flat object to JSON, only to read its metadata.
	if o != nil && o.Encoding() == wire.Flat {
		if object, ok := flat.Value(o).(metav1.Object); ok {
			return object.GetManagedFields()
		}
	}

	metadata, err := codec.As[metav1.PartialObjectMetadata](o)
	if err != nil {
		return nil
	}
	return metadata.ManagedFields
}

// comparisonCost returns the number of bytes that compareFields has to decode.
func comparisonCost(before, after *metav1.FieldsV1) int {
	if before == nil || after == nil || before.Equal(*after) {
		return 0
	}
	return len(before.GetRawBytes()) + len(after.GetRawBytes())
}

// compareFields reports whether a manager has gained a field, and whether it has
// lost one. Nil has no fields. Both results are false if a set cannot be decoded.
func compareFields(before, after *metav1.FieldsV1) (gained, lost bool) {
	if before == nil || after == nil {
		return after != nil, before != nil
	}
	if before.Equal(*after) {
		return false, false
	}

	// The bytes may be CBOR, which MarshalJSON converts. If it fails, so does
	// Unmarshal.
	beforeJSON, _ := before.MarshalJSON()
	afterJSON, _ := after.MarshalJSON()

	var older, newer fieldSet
	if json.Unmarshal(beforeJSON, &older) != nil || json.Unmarshal(afterJSON, &newer) != nil {
		return false, false
	}
	return !older.contains(newer), !newer.contains(older)
}

// fieldSet is a decoded metav1.FieldsV1: a tree of the fields that a manager
// owns. Its keys name fields and elements of lists, and "." stands for the
// enclosing field itself. For example, the owner of this set owns the map of
// labels, and the label app in it:
//
//	{"f:labels": {".": {}, "f:app": {}}}
type fieldSet map[string]fieldSet

// contains reports whether s has all members of other.
func (s fieldSet) contains(other fieldSet) bool {
	if other.hasItself() && !s.hasItself() {
		return false
	}
	for name, below := range other {
		own, found := s[name]
		if name != "." && (!found || !own.contains(below)) {
			return false
		}
	}
	return true
}

// hasItself reports whether the field that encloses s is in the set, and not
// only fields below it. If nothing below it is in the set, that is written as
// {} without a ".".
func (s fieldSet) hasItself() bool {
	_, found := s["."]
	return found || len(s) == 0
}

// ChangedFields returns the paths of the fields that an update has changed,
// such as status.message. It returns none for other causes, and if an object
// cannot be decoded. It decodes both objects.
func (c *Cause) ChangedFields() []string {
	var paths []string
	for _, change := range diff.Compare(c.DecodeVersions()) {
		paths = append(paths, change.Path)
	}
	return paths
}

// DecodeVersions returns the object before and after an update, for diff.Compare.
// Both are nil for other causes, and if one of them cannot be decoded.
func (c *Cause) DecodeVersions() (before, after map[string]any) {
	if c.Old == nil || c.New == nil {
		return nil, nil
	}

	var older, newer unstructured.Unstructured
	if codec.Decode(c.Kind.GVK, withoutFieldSets(c.Old), &older) != nil ||
		codec.Decode(c.Kind.GVK, withoutFieldSets(c.New), &newer) != nil {
		return nil, nil
	}
	return older.Object, newer.Object
}

// withoutFieldSets removes managedFields, which a diff ignores. For other
// controllers its field sets are mere bytes, but an Unstructured would get a map
// for each field in them.
func withoutFieldSets(o *wire.Object) *wire.Object {
	if o.Encoding() == wire.Flat {
		return o // its fields cannot be removed without decoding it
	}
	return o.WithoutManagedFields()
}
