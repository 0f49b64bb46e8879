package store

import (
	"encoding/binary"
	"strings"
)

// packedValues holds the values of one object in all indexes, in a single allocation.
// For each index it has the number of values, and then each value behind its length.
//
// The values are copies, because they may be small parts of a decoded object, and would
// keep more of it in memory.
type packedValues string

// numberSize is the size of each number in packedValues.
const numberSize = 4

// packValues packs a list of values for each index.
func packValues(indexed [][]string) packedValues {
	size := 0
	for _, values := range indexed {
		size += numberSize
		for _, value := range values {
			size += numberSize + len(value)
		}
	}

	var packed strings.Builder
	packed.Grow(size)
	writeNumber := func(n int) {
		var number [numberSize]byte
		binary.LittleEndian.PutUint32(number[:], uint32(n))
		packed.Write(number[:])
	}
	for _, values := range indexed {
		writeNumber(len(values))
		for _, value := range values {
			writeNumber(len(value))
			packed.WriteString(value)
		}
	}
	return packedValues(packed.String())
}

// unpack overwrites indexed, which must have as many lists as were packed.
func (p packedValues) unpack(indexed [][]string) {
	rest := string(p)
	cut := func(size int) (front string) {
		front = rest[:size]
		rest = rest[size:]
		return front
	}
	readNumber := func() int { return int(binary.LittleEndian.Uint32([]byte(cut(numberSize)))) }

	for i := range indexed {
		indexed[i] = indexed[i][:0]
		for range readNumber() {
			indexed[i] = append(indexed[i], cut(readNumber()))
		}
	}
}
