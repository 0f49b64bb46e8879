package wire

import (
	"maps"
	"sync/atomic"
)

// Labels is an immutable set of labels. It implements labels.Labels of
// apimachinery, so a selector can match a stored object without decoding it.
// The labels are kept in one string, which takes less memory than a map, and a
// Compactor usually lets objects with equal labels share one Labels.
type Labels struct {
	entries stringEntries

	// byName holds the same entries as a map. It is nil unless there are more than
	// maxScannedLabels, in which case the first Lookup sets it.
	byName atomic.Pointer[map[string]string]
}

// maxScannedLabels is the number of labels up to which Lookup searches them one
// by one. A map is quicker, but takes several times the memory of the labels.
const maxScannedLabels = 32

// Lookup returns the value of a label, and whether it exists. Use a LabelReader
// for a selector that may be long.
func (l *Labels) Lookup(name string) (value string, ok bool) {
	value, ok, _ = l.lookup(name)
	return value, ok
}

// lookup is Lookup, and also returns the number of labels that it has scanned.
func (l *Labels) lookup(name string) (value string, ok bool, scanned int) {
	if byName := l.byName.Load(); byName != nil {
		value, ok = (*byName)[name]
		return value, ok, 0
	}

	value, ok, scanned = l.entries.lookup(name)

	// Concurrent calls may each build the map. That is harmless, as all are equal.
	if scanned > maxScannedLabels {
		byName := make(map[string]string, scanned)
		l.copyTo(byName)
		l.byName.Store(&byName)
	}
	return value, ok, scanned
}

// Equal reports whether two sets have the same labels in the same order. API
// servers sort the labels, so the order matters only for objects from other
// sources.
func (l *Labels) Equal(other *Labels) bool { return l.entries == other.entries }

// Has reports whether a label exists.
func (l *Labels) Has(name string) bool {
	_, ok := l.Lookup(name)
	return ok
}

// Get returns the value of a label, or "".
func (l *Labels) Get(name string) string {
	value, _ := l.Lookup(name)
	return value
}

// All iterates over the names and values. If the object's bytes repeat a name,
// All yields it each time, and the last value is the one that counts.
func (l *Labels) All(yield func(name, value string) bool) { l.entries.all(yield) }

// Map returns the labels in a new map, or nil if there are none.
func (l *Labels) Map() map[string]string {
	if l.entries == "" {
		return nil
	}
	return maps.Collect(l.All)
}

// copyTo adds the labels to a map.
func (l *Labels) copyTo(byName map[string]string) {
	for name, value := range l.All {
		byName[name] = value
	}
}

// LabelReader shows a selector the Labels of one object after another. Like Labels,
// it implements labels.Labels of apimachinery.
//
// A selector looks up a label for each of its terms, and a tenant may choose both
// the terms and the labels. To scan the labels for each term would cost the product
// of the two. So once the scans of one object have cost about as much as a map
// would, the reader copies the labels into a map. It reuses that for the next
// object, so the stored objects get no larger.
//
// The zero value is ready for Reset. It is not safe for concurrent use.
type LabelReader struct {
	labels  *Labels
	scanned int // the number of labels that were scanned since Reset

	// byName is empty until scanned exceeds maxScannedPerObject, and then holds the
	// labels. These are never more than maxScannedLabels, as more have their own map.
	byName map[string]string
}

// maxScannedPerObject is the number of labels that a LabelReader scans before it
// changes to a map. So an object with 8 labels needs none for up to 7 terms.
const maxScannedPerObject = 48

// Reset makes the reader show other labels.
func (r *LabelReader) Reset(labels *Labels) {
	r.labels = labels
	r.scanned = 0
	clear(r.byName)
}

// Lookup returns the value of a label, and whether it exists.
func (r *LabelReader) Lookup(name string) (value string, ok bool) {
	if r.scanned <= maxScannedPerObject || r.labels.byName.Load() != nil {
		value, ok, scanned := r.labels.lookup(name)
		r.scanned += scanned
		return value, ok
	}

	if r.byName == nil {
		r.byName = map[string]string{}
	}
	if len(r.byName) == 0 {
		r.labels.copyTo(r.byName)
	}
	value, ok = r.byName[name]
	return value, ok
}

// Has reports whether a label exists.
func (r *LabelReader) Has(name string) bool {
	_, ok := r.Lookup(name)
	return ok
}

// Get returns the value of a label, or "".
func (r *LabelReader) Get(name string) string {
	value, _ := r.Lookup(name)
	return value
}

// stringEntries is an encoded map. Names and values alternate, each preceded by
// its length as a uvarint, so app=web is "\x03app\x03web". If a name is
// repeated, its last entry counts.
type stringEntries string

// asEntries returns the results of appendEntry as a map, without a copy. b must
// not change while the map is in use.
func asEntries(b []byte) stringEntries { return stringEntries(unsafeString(b)) }

// appendEntry appends one entry in the format of stringEntries.
func appendEntry(dst []byte, name, value string) []byte {
	return appendSized(appendSized(dst, unsafeBytes(name)), unsafeBytes(value))
}

// all iterates over the entries, including repeated ones.
func (e stringEntries) all(yield func(name, value string) bool) {
	for e != "" {
		var name, value string
		name, e = e.cut()
		value, e = e.cut()
		if !yield(name, value) {
			return
		}
	}
}

// cut returns the first name or value of e, and the rest.
func (e stringEntries) cut() (text string, rest stringEntries) {
	length, n := readUvarint(unsafeBytes(string(e)), 0)
	return string(e[n:][:length]), e[n:][length:]
}

// lookup returns the value for a name, and the number of entries. It cannot stop
// at the first match, because a later entry would override it. It has a loop of its
// own, because that is quicker than all, and selectors spend most of their time here.
func (e stringEntries) lookup(name string) (value string, ok bool, count int) {
	for ; e != ""; count++ {
		var n, v string
		n, e = e.cut()
		v, e = e.cut()
		if n == name {
			value = v
			ok = true
		}
	}
	return value, ok, count
}
