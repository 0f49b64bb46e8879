package protobuf

import "google.golang.org/protobuf/encoding/protowire"

// A message is a sequence of records. Each has a tag, which names a field and a wire
// type, and a value. A list or a map has one record for each of its elements.

// tag is the first number of a record. The zero tag is not valid.
type tag uint64

func (t tag) number() protowire.Number { return protowire.Number(t >> 3) }
func (t tag) wireType() protowire.Type { return protowire.Type(t & 7) }

// readRecord reads the record at the start of data, and returns its size. For
// VarintType, n is its value. For BytesType, its value is data[size-n:size].
//
// The tag is 0 if the record is malformed, or has another wire type. The built-in
// types use no other.
func readRecord(data []byte) (t tag, n uint64, size int) {
	// Most records have a tag and a number of one byte each.
	if len(data) >= 2 && data[0]|data[1] < 0x80 {
		t, n, size = tag(data[0]), uint64(data[1]), 2
	} else {
		number, wireType, tagSize := protowire.ConsumeTag(data)
		if tagSize < 0 {
			return 0, 0, 0
		}
		n, size = protowire.ConsumeVarint(data[tagSize:])
		if size < 0 {
			return 0, 0, 0
		}
		t = tag(protowire.EncodeTag(number, wireType))
		size += tagSize
	}

	switch {
	case t.number() == 0:
	case t.wireType() == protowire.VarintType:
		return t, n, size
	case t.wireType() == protowire.BytesType && n <= uint64(len(data)-size):
		return t, n, size + int(n)
	}
	return 0, 0, 0
}

// measureRun returns the number and the total size of the records at the start of
// data that have the tag t.
func measureRun(data []byte, t tag) (count, size int) {
	for size < len(data) {
		next, _, recordSize := readRecord(data[size:])
		if next != t {
			break
		}
		count++
		size += recordSize
	}
	return count, size
}

// cutBytes returns the value of the record at the start of data, and the rest of data.
// ok is false unless the record is a well-formed one of BytesType with this number.
func cutBytes(data []byte, number protowire.Number) (value, rest []byte, ok bool) {
	t, n, size := readRecord(data)
	if t != tag(protowire.EncodeTag(number, protowire.BytesType)) {
		return nil, nil, false
	}
	return data[size-int(n) : size], data[size:], true
}

// splitEntry splits the entry of a map. ok is false unless it consists of exactly a
// key and a value.
func splitEntry(entry []byte) (key, value []byte, ok bool) {
	key, rest, hasKey := cutBytes(entry, 1)
	value, rest, hasValue := cutBytes(rest, 2)
	return key, value, hasKey && hasValue && len(rest) == 0
}

// splitResource is like splitEntry for a corev1.ResourceList. It returns the text of
// the Quantity, such as "100m", which is the only field of its message.
func splitResource(entry []byte) (name, quantity []byte, ok bool) {
	name, message, isEntry := splitEntry(entry)
	quantity, rest, hasText := cutBytes(message, 1)
	return name, quantity, isEntry && hasText && len(rest) == 0
}
