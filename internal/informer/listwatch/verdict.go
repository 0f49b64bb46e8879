package listwatch

import (
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/writes"
)

// Verdict says what an object in the response to a write means for a cache.
type Verdict uint8

// The results of Selection.Judge.
const (
	// Undecided means that only the server can tell whether the object is selected.
	Undecided Verdict = iota

	// Unselected means that the object does not match the selectors now, so the cache
	// must hide any earlier state of it.
	Unselected

	// InOtherForm means that the object is selected, but must come from the watch. The
	// response has another API version or format than the cache, or only metadata.
	InOtherForm

	// Storable means that the object is selected, and that the cache can show it.
	Storable
)

// IsSelected reports whether the object is known to match the selectors, so that its
// watch event is certain to come.
func (v Verdict) IsSelected() bool { return v == InOtherForm || v == Storable }

// Judge returns the Verdict on an object in the response to a write.
func (s *Selection) Judge(w *writes.Write, object *wire.Object) Verdict {
	// In another form, the fields of the object may have other names or be missing.
	selects, ifSelected := s.SelectsByMetadata, InOtherForm
	if s.canStore(w, object) {
		selects, ifSelected = s.Selects, Storable
	}

	selected, certain := selects(object)
	switch {
	case !certain:
		return Undecided
	case !selected:
		return Unselected
	}
	return ifSelected
}

// canStore reports whether an object in the response to a write can stand in
// for the one that the watch will deliver. It must be in an encoding and API
// version that the cache's readers decode, and contain all the fields that they
// read.
func (s *Selection) canStore(w *writes.Write, object *wire.Object) bool {
	kind := s.Kind()
	readsProtobuf := kind.Protobuf && !s.options.JSON && !s.options.AnyVersion
	if object.Encoding() == wire.Protobuf && !readsProtobuf {
		return false
	}
	if w.MetadataOnly && !s.options.MetadataOnly {
		return false
	}
	return w.Resource.Version == kind.GVR.Version
}
