package wire

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"unique"
)

// Labels is an immutable set of labels. It implements labels.Labels of
// apimachinery, so a selector can match a stored object without decoding it.
// The labels are kept in two strings, which take less memory than a map, and a
// Compactor usually lets objects with equal labels share one Labels.
type Labels struct {
	// names and values have the same number of texts. If a name is repeated, its last
	// value counts. Far more objects have equal names than equal values, and the names
	// are the longer part, so they are interned.
	names  unique.Handle[texts]
	values texts

	// byName is nil unless there are more than maxScannedLabels, in which case the
	// first Lookup sets it to the result of sortedOffsets.
	byName atomic.Pointer[[]labelOffsets]
}

// labelOffsets says where one label begins in Labels.names and Labels.values.
type labelOffsets struct{ name, value uint32 }

// newLabels returns the labels with the given entries. It shares no memory with them.
func newLabels(entries stringEntries) *Labels {
	// Most labels fit into these buffers, which are on the stack.
	names, values := make([]byte, 0, 512), make([]byte, 0, 512)
	for name, value := range entries.all {
		names = appendSized(names, unsafeBytes(name))
		values = appendSized(values, unsafeBytes(value))
	}
	return &Labels{names: unique.Make(texts(names)), values: texts(values)}
}

// maxScannedLabels is the number of labels up to which Lookup goes through them one
// by one. Without a bound, the cost of a selector would be the number of its terms
// times the number of labels, and a tenant can choose both.
const maxScannedLabels = 8

// Lookup returns the value of a label, and whether it exists. If there are many
// labels, the first call prepares a binary search for the later ones. That takes
// about 300 bytes for 33 labels, whereas a map would take 2,400.
func (l *Labels) Lookup(name string) (value string, ok bool) {
	if offsets := l.byName.Load(); offsets != nil {
		return l.search(*offsets, name)
	}

	value, ok, count := l.scan(name)

	// Concurrent calls may each sort the offsets. That is harmless, as all are equal.
	if count > maxScannedLabels {
		l.byName.Store(new(l.sortedOffsets(count)))
	}
	return value, ok
}

// Equal reports whether two sets have the same labels in the same order. API
// servers sort the labels, so the order matters only for objects from other
// sources.
func (l *Labels) Equal(other *Labels) bool { return l.names == other.names && l.values == other.values }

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
func (l *Labels) All(yield func(name, value string) bool) {
	for names, values := l.names.Value(), l.values; names != ""; {
		var name, value string
		name, names = names.cut()
		value, values = values.cut()
		if !yield(name, value) {
			return
		}
	}
}

// Map returns the labels in a new map, or nil if there are none.
func (l *Labels) Map() map[string]string {
	if l.values == "" {
		return nil
	}
	return maps.Collect(l.All)
}

// size returns the length of the names and values.
func (l *Labels) size() int { return len(l.names.Value()) + len(l.values) }

// hasEntries reports whether newLabels would return equal labels for some entries.
func (l *Labels) hasEntries(entries stringEntries) bool {
	if len(entries) != l.size() {
		return false
	}

	rest := texts(entries)
	for name, value := range l.All {
		var n, v string
		n, rest = rest.cut()
		v, rest = rest.cut()
		if n != name || v != value {
			return false
		}
	}
	return true
}

// scan returns the value for a name, and the number of labels. It cannot stop at the
// first match, because a later label would override it. It has a loop of its own,
// because that is quicker than All, and selectors spend most of their time here.
func (l *Labels) scan(name string) (value string, ok bool, count int) {
	for names, values := l.names.Value(), l.values; names != ""; count++ {
		var n, v string
		n, names = names.cut()
		v, values = values.cut()
		if n == name {
			value = v
			ok = true
		}
	}
	return value, ok, count
}

// sortedOffsets returns the offsets of the count labels, sorted by their names. Among
// labels with the same name, the last comes first.
func (l *Labels) sortedOffsets(count int) []labelOffsets {
	offsets := make([]labelOffsets, count)
	all := l.names.Value()
	names, values := all, l.values
	for i := range offsets {
		offsets[i].name = uint32(len(all) - len(names))
		offsets[i].value = uint32(len(l.values) - len(values))
		_, names = names.cut()
		_, values = values.cut()
	}

	slices.SortFunc(offsets, func(a, b labelOffsets) int {
		return cmp.Or(strings.Compare(all.at(a.name), all.at(b.name)), cmp.Compare(b.name, a.name))
	})
	return offsets
}

// search returns the value for a name. offsets is the result of sortedOffsets.
func (l *Labels) search(offsets []labelOffsets, name string) (value string, ok bool) {
	at, ok := slices.BinarySearchFunc(offsets, name, func(label labelOffsets, name string) int {
		return strings.Compare(l.names.Value().at(label.name), name)
	})
	if !ok {
		return "", false
	}
	return l.values.at(offsets[at].value), true
}

// texts is a list of strings, each of which is preceded by its length as a uvarint.
type texts string

// cut returns the first string, and the rest.
func (t texts) cut() (text string, rest texts) {
	length, n := readUvarint(unsafeBytes(string(t)), 0)
	return string(t[n:][:length]), t[n:][length:]
}

// at returns the string that begins at an offset.
func (t texts) at(offset uint32) string {
	text, _ := t[offset:].cut()
	return text
}

// stringEntries is a map as a scan collects it. Names and values alternate, so app=web is
// "\x03app\x03web". If a name is repeated, its last entry counts.
type stringEntries texts

// asEntries returns the results of appendEntry as a map, without a copy. b must
// not change while the map is in use.
func asEntries(b []byte) stringEntries { return stringEntries(unsafeString(b)) }

// appendEntry appends one entry in the format of stringEntries.
func appendEntry(dst []byte, name, value string) []byte {
	return appendSized(appendSized(dst, unsafeBytes(name)), unsafeBytes(value))
}

// all iterates over the entries, including repeated ones.
func (e stringEntries) all(yield func(name, value string) bool) {
	for rest := texts(e); rest != ""; {
		var name, value string
		name, rest = rest.cut()
		value, rest = rest.cut()
		if !yield(name, value) {
			return
		}
	}
}

// lookup returns the value for a name.
func (e stringEntries) lookup(name string) (value string, ok bool) {
	for n, v := range e.all {
		if n == name {
			value = v
			ok = true
		}
	}
	return value, ok
}
