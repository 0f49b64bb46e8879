package telemetry

import (
	"encoding/json"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/encoding/codec"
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
func (c *Cause) Writers() (entries []metav1.ManagedFieldsEntry, certain bool) {
	// A request to delete an object with finalizers only sets its
	// deletionTimestamp, which no manager owns.
	isDeletion := c.New == nil || (c.Old != nil && c.Old.Deleting() != c.New.Deleting())
	if isDeletion {
		return nil, false
	}
	return writersBetween(managedFields(c.Old), managedFields(c.New))
}

// writersBetween implements Writers for the managedFields of two versions.
func writersBetween(
	before, after []metav1.ManagedFieldsEntry,
) (entries []metav1.ManagedFieldsEntry, certain bool) {
	byWriter := make(map[writer]metav1.ManagedFieldsEntry, len(before))
	for _, e := range before {
		byWriter[writerOf(e)] = e
	}

	// A manager has written if its entry is new, has another time, or has
	// gained a field. Losing a field proves nothing, because another manager
	// may have removed it.
	var changed []metav1.ManagedFieldsEntry
	var newest []metav1.ManagedFieldsEntry // the unchanged entries with the latest time
	lostFields := len(after) < len(before) // an entry disappears with its last field
	for _, e := range after {
		old, known := byWriter[writerOf(e)]
		rewritten := !known || !e.Time.Equal(old.Time)
		switch {
		case rewritten || hasExtraField(e.FieldsV1, old.FieldsV1):
			changed = append(changed, e)
		case hasExtraField(old.FieldsV1, e.FieldsV1):
			lostFields = true
		case len(newest) == 0 || newest[0].Time.Before(e.Time):
			newest = append(newest[:0], e)
		case e.Time.Equal(newest[0].Time):
			newest = append(newest, e)
		}
	}

	switch {
	case len(changed) > 0:
		return changed, true
	case lostFields:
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
// be decoded.
func managedFields(o *wire.Object) []metav1.ManagedFieldsEntry {
	metadata, err := codec.As[metav1.PartialObjectMetadata](o)
	if err != nil {
		return nil
	}
	return metadata.ManagedFields
}

// hasExtraField reports whether a has a field that b lacks. Nil has no fields.
// The result is false if a set cannot be decoded.
func hasExtraField(a, b *metav1.FieldsV1) bool {
	if a == nil || b == nil {
		return a != nil
	}

	rawA, _ := a.MarshalJSON() // it only returns the bytes
	rawB, _ := b.MarshalJSON()
	if slices.Equal(rawA, rawB) {
		return false
	}

	var setA, setB fieldSet
	if json.Unmarshal(rawA, &setA) != nil || json.Unmarshal(rawB, &setB) != nil {
		return false
	}
	return !setB.contains(setA)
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
	if c.Old == nil || c.New == nil {
		return nil
	}

	var before, after unstructured.Unstructured
	if codec.Decode(c.Kind.GVK, c.Old, &before) != nil ||
		codec.Decode(c.Kind.GVK, c.New, &after) != nil {
		return nil
	}

	var paths []string
	for _, change := range diff.Compare(before.Object, after.Object) {
		paths = append(paths, change.Path)
	}
	return paths
}
