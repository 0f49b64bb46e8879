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

	// byName holds the same entries as a map. It is nil unless entries is
	// longer than maxScannedLabels, in which case the first Lookup sets it.
	byName atomic.Pointer[map[string]string]
}

// maxScannedLabels is the size in bytes up to which Lookup searches the labels
// one by one. Without a bound, the cost of a selector would be the number of its
// terms times the number of labels.
const maxScannedLabels = 2048

// Lookup returns the value of a label, and whether it exists.
func (l *Labels) Lookup(name string) (string, bool) {
	if len(l.entries) <= maxScannedLabels {
		return l.entries.lookup(name)
	}

	// Concurrent calls may each build the map. That is harmless, as all are equal.
	if l.byName.Load() == nil {
		l.byName.Store(new(l.Map()))
	}
	value, ok := (*l.byName.Load())[name]
	return value, ok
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
	for e != "" && yield(e.pop(), e.pop()) {
		// The arguments are evaluated in order: the name, then the value.
	}
}

// pop removes the first name or value from e, and returns it.
func (e *stringEntries) pop() string {
	length, n := readUvarint(unsafeBytes(string(*e)), 0)
	text := (*e)[n:][:length]
	*e = (*e)[n:][length:]
	return string(text)
}

// lookup returns the value for a name. It cannot stop at the first match,
// because a later entry would override it.
func (e stringEntries) lookup(name string) (value string, ok bool) {
	for n, v := range e.all {
		if n == name {
			value = v
			ok = true
		}
	}
	return value, ok
}
