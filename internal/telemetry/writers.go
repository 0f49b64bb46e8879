package telemetry

import (
	"encoding/json"
	"math"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file answers two questions about the change in a Cause: who made it, and
// which fields it affected.

// Author returns the field manager that has made the change, or "" unless
// metadata.managedFields prove who that was
// (https://kubernetes.io/docs/reference/using-api/server-side-apply/). They do
// not for a deletion, for most removals of a field, for the binding of a pod, or
// for merged changes of several managers.
//
// Author is quick enough for an event handler, because it gives up on large
// objects and field sets where it would have to compare them.
func (c *Cause) Author() string {
	return c.authorWithin(maxComparedFields, maxComparedObject)
}

// ExactAuthor is like Author, but compares objects and field sets of any size.
// That costs about as much as decoding both objects into maps, so it is not for
// event handlers.
func (c *Cause) ExactAuthor() string { return c.authorWithin(math.MaxInt, math.MaxInt) }

// HasWriterBesides reports whether managedFields prove that a manager other than
// the given one has made the change, or one of the merged changes. It is quick
// enough for an event handler.
func (c *Cause) HasWriterBesides(manager string) bool {
	writers := writersBetween(managedFields(c.Old), managedFields(c.New), maxComparedFields)
	return slices.ContainsFunc(writers, func(w string) bool { return w != manager })
}

// A client may send objects and managedFields of any size. Other controllers never
// compare them, and doing so is slow. None of these limits matters for a single
// write whose entry has a new time.
const (
	// maxComparedFields limits the bytes of field sets that Author compares.
	maxComparedFields = 16 << 10
	// maxComparedObject limits the bytes of an object whose versions Author
	// compares.
	maxComparedObject = 32 << 10
	// maxSearchedFields limits the bytes of the field sets in which the owners of
	// changed fields are looked up.
	maxSearchedFields = 32 << 10
)

// authorWithin implements Author with the given limits in bytes.
func (c *Cause) authorWithin(maxFields, maxObject int) string {
	// A request to delete an object with finalizers only sets its
	// deletionTimestamp, which no manager owns.
	isDeletion := c.New == nil || (c.Old != nil && c.Old.Deleting() != c.New.Deleting())
	if isDeletion {
		return ""
	}

	// A single write was made by the manager whose entry shows it. But if several
	// are merged, one of the others may have left no trace in the entries.
	entries := managedFields(c.New)
	writers := writersBetween(managedFields(c.Old), entries, maxFields)
	if len(writers) > 1 {
		return ""
	}
	if len(writers) == 1 && c.isOneWrite() {
		return writers[0]
	}

	// The time of an entry is in seconds, and that of the scale subresource is
	// missing. So a write may change no entry, but its manager still owns the
	// fields that it has changed.
	if c.Old == nil || max(c.Old.Size(), c.New.Size()) > maxObject {
		return ""
	}
	owner := c.ownerOfChanges(entries)
	if len(writers) == 1 && writers[0] != owner {
		return ""
	}
	return owner
}

// isOneWrite reports whether the versions of a cause are those before and after
// a single request. A cause that was inferred afterwards has no time of receipt.
func (c *Cause) isOneWrite() bool {
	return c.Reason == ReasonWatch && c.Merged == 0 && !c.Received.IsZero()
}

// ownerOfChanges returns the manager that owns the fields that an update has
// changed, or "" if there are several or none. entries are those of c.New.
func (c *Cause) ownerOfChanges(entries []metav1.ManagedFieldsEntry) (author string) {
	if !areSearchable(entries) {
		return ""
	}

	changes := diff.Compare(c.DecodeVersions())
	owners := diff.NewOwners(changes)
	for _, e := range entries {
		if e.FieldsV1 != nil {
			set, _ := e.FieldsV1.MarshalJSON() // an invalid set has no fields
			owners.Add(e.Manager, set)
		}
	}

	for _, change := range changes {
		// A field without an owner, such as a removed one, belongs to the same write
		// as the others if there was only one. The generation always does.
		owner := owners.Of(change)
		if owner == "" && (c.isOneWrite() || change.Path == "metadata.generation") {
			continue
		}
		if owner == "" || (author != "" && owner != author) {
			return ""
		}
		author = owner
	}
	return author
}

// areSearchable reports whether entries have field sets, of at most
// maxSearchedFields together. It would not do to search only some of them, because a
// set that is left out might share a field.
func areSearchable(entries []metav1.ManagedFieldsEntry) bool {
	size := 0
	for _, e := range entries {
		if e.FieldsV1 != nil {
			size += len(e.FieldsV1.GetRawBytes())
		}
	}
	return size > 0 && size <= maxSearchedFields
}

// writersBetween returns the managers whose entries show that they have written
// between two versions. It stops at the second one, and compares at most budget
// bytes of field sets.
func writersBetween(before, after []metav1.ManagedFieldsEntry, budget int) (managers []string) {
	byWriter := make(map[writer]metav1.ManagedFieldsEntry, len(before))
	for _, e := range before {
		byWriter[writerOf(e)] = e
	}

	// A manager has written if its entry is new, has another time, or has
	// gained a field. Losing a field proves nothing, because another manager
	// may have removed it.
	for _, e := range after {
		old, known := byWriter[writerOf(e)]
		hasWritten := !known || !e.Time.Equal(old.Time)

		// Sets that are too large take nothing from the budget, so later entries
		// are still compared.
		if cost := comparisonCost(old.FieldsV1, e.FieldsV1); !hasWritten && cost <= budget {
			budget -= cost
			hasWritten = hasGainedField(old.FieldsV1, e.FieldsV1)
		}

		// A manager has one entry for each subresource that it writes.
		if hasWritten && !slices.Contains(managers, e.Manager) {
			managers = append(managers, e.Manager)
		}
		if len(managers) > 1 {
			break
		}
	}
	return managers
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
	return metadataOf(o).GetManagedFields()
}

// metadataOf returns the metadata of o, which are empty if o is nil or cannot be
// decoded. The caller must not modify them.
func metadataOf(o *wire.Object) metav1.Object {
	// codec would convert all of a flat object to JSON, only to read its metadata.
	if o != nil && o.Encoding() == wire.Flat {
		if object, ok := flat.Value(o).(metav1.Object); ok {
			return object
		}
	}

	metadata, err := codec.As[metav1.PartialObjectMetadata](o)
	if err != nil {
		return &metav1.ObjectMeta{}
	}
	return metadata
}

// comparisonCost returns the number of bytes that hasGainedField has to decode.
func comparisonCost(before, after *metav1.FieldsV1) int {
	if before == nil || after == nil || before.Equal(*after) {
		return 0
	}
	return len(before.GetRawBytes()) + len(after.GetRawBytes())
}

// hasGainedField reports whether after has a field that before lacks. Nil has no
// fields. The result is false if a set cannot be decoded.
func hasGainedField(before, after *metav1.FieldsV1) bool {
	if before == nil || after == nil {
		return after != nil
	}
	if before.Equal(*after) {
		return false
	}

	// The bytes may be CBOR, which MarshalJSON converts. If it fails, so does
	// Unmarshal.
	beforeJSON, _ := before.MarshalJSON()
	afterJSON, _ := after.MarshalJSON()

	var older, newer fieldSet
	if json.Unmarshal(beforeJSON, &older) != nil || json.Unmarshal(afterJSON, &newer) != nil {
		return false
	}
	return !older.contains(newer)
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
	if o.Encoding() != wire.Flat {
		return o.WithoutManagedFields()
	}

	// A wrapped value is shared, so it must not be modified.
	object, ok := flat.Value(o).(metav1.Object)
	if !ok || flat.Unwrap(o) != nil {
		return o
	}
	object.SetManagedFields(nil)
	return flat.Wrap(metav1.ObjectMeta{}, object)
}
