package wire

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
)

// Labels is an immutable set of labels. It implements labels.Labels of
// apimachinery, so a selector can match a stored object without decoding it.
// The labels are kept in one string, which takes less memory than a map, and a
// Compactor usually lets objects with equal labels share one Labels.
type Labels struct {
	entries stringEntries

	// byName is nil unless there are more than maxScannedLabels, in which case the
	// first Lookup sets it to the result of entries.offsetsByName.
	byName atomic.Pointer[[]uint32]
}

// maxScannedLabels is the number of labels up to which Lookup goes through them one
// by one. Without a bound, the cost of a selector would be the number of its terms
// times the number of labels, and a tenant can choose both.
const maxScannedLabels = 8

// Lookup returns the value of a label, and whether it exists. If there are many
// labels, the first call prepares a binary search for the later ones. That takes
// about 170 bytes for 33 labels, whereas a map would take 2,400.
func (l *Labels) Lookup(name string) (value string, ok bool) {
	if offsets := l.byName.Load(); offsets != nil {
		return l.entries.search(*offsets, name)
	}

	value, ok, count := l.entries.lookup(name)

	// Concurrent calls may each sort the offsets. That is harmless, as all are equal.
	if count > maxScannedLabels {
		l.byName.Store(new(l.entries.offsetsByName(count)))
	}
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

// offsetsByName returns the offsets of the count entries, sorted by their names.
// Among entries with the same name, the last comes first.
func (e stringEntries) offsetsByName(count int) []uint32 {
	offsets := make([]uint32, count)
	rest := e
	for i := range offsets {
		offsets[i] = uint32(len(e) - len(rest))
		_, rest = rest.cut()
		_, rest = rest.cut()
	}

	slices.SortFunc(offsets, func(a, b uint32) int {
		return cmp.Or(strings.Compare(e.nameAt(a), e.nameAt(b)), cmp.Compare(b, a))
	})
	return offsets
}

// search returns the value for a name. offsets is the result of offsetsByName.
func (e stringEntries) search(offsets []uint32, name string) (value string, ok bool) {
	at, ok := slices.BinarySearchFunc(offsets, name, func(offset uint32, name string) int {
		return strings.Compare(e.nameAt(offset), name)
	})
	if !ok {
		return "", false
	}

	_, afterName := e[offsets[at]:].cut()
	value, _ = afterName.cut()
	return value, true
}

// nameAt returns the name of the entry that begins at an offset.
func (e stringEntries) nameAt(offset uint32) string {
	name, _ := e[offset:].cut()
	return name
}
