package protobuf

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
)

// DropEqual returns two messages of the plan's type without the fields that are equal in
// both, so that their differences can be decoded cheaply. A list or a map stays whole if
// any of its elements differs. Input that no API server would write may stay as it is.
func (p *Plan) DropEqual(a, b []byte) (restOfA, restOfB []byte) {
	// A server writes the fields in the order of their numbers.
	for len(a) > 0 && len(b) > 0 {
		tagOfA, _, _ := readRecord(a)
		tagOfB, _, _ := readRecord(b)
		t := min(tagOfA, tagOfB)
		if t == 0 {
			break
		}

		_, sizeInA := measureRun(a, t)
		_, sizeInB := measureRun(b, t)
		x, y := p.dropEqualInField(t, a[:sizeInA], b[:sizeInB])
		restOfA = append(restOfA, x...)
		restOfB = append(restOfB, y...)
		a, b = a[sizeInA:], b[sizeInB:]
	}
	return append(restOfA, a...), append(restOfB, b...)
}

// dropEqualInField is DropEqual for the records of one field.
func (p *Plan) dropEqualInField(t tag, a, b []byte) (restOfA, restOfB []byte) {
	if bytes.Equal(a, b) {
		return nil, nil
	}

	f := p.fieldOf(t)
	if f == nil || f.sort != sortMessage || f.shape == shapeSlice {
		return a, b
	}
	x, afterX, hasX := cutBytes(a, f.number)
	y, afterY, hasY := cutBytes(b, f.number)
	if !hasX || !hasY || len(afterX)+len(afterY) > 0 {
		return a, b
	}

	record := func(message []byte) []byte {
		return protowire.AppendBytes(protowire.AppendVarint(nil, uint64(t)), message)
	}
	x, y = f.message.DropEqual(x, y)
	return record(x), record(y)
}
