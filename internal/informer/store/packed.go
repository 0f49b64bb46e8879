package store

import (
	"encoding/binary"
	"strings"
)

// packedValues holds the values of one object in all indexes. For each index it has the
// number of values, and then each value behind its length. The numbers are uvarints.
//
// The values are copies, because they may be small parts of a decoded object, and would
// keep more of it in memory.
type packedValues string

// packer makes packedValues. The zero value is ready to use.
//
// Those of a list share chunks, which are freed together at its end. With an allocation for
// each, they would leave gaps between the objects that stay, and the heap could not shrink.
type packer struct {
	chunk  strings.Builder
	buffer []byte
}

const maxChunkSize = 32 << 10

// pack packs a list of values for each index.
func (p *packer) pack(indexed [][]string) packedValues {
	p.buffer = p.buffer[:0]
	for _, values := range indexed {
		p.buffer = binary.AppendUvarint(p.buffer, uint64(len(values)))
		for _, value := range values {
			p.buffer = append(binary.AppendUvarint(p.buffer, uint64(len(value))), value...)
		}
	}

	if len(p.buffer) > p.chunk.Cap()-p.chunk.Len() {
		size := max(len(p.buffer), min(2*p.chunk.Cap(), maxChunkSize))
		p.chunk.Reset()
		p.chunk.Grow(size)
	}
	begin := p.chunk.Len()
	p.chunk.Write(p.buffer)
	return packedValues(p.chunk.String()[begin:])
}

// unpack overwrites indexed, which must have as many lists as were packed.
func (p packedValues) unpack(indexed [][]string) {
	rest := string(p)
	readNumber := func() int {
		n, size := binary.Uvarint([]byte(rest[:min(len(rest), binary.MaxVarintLen64)]))
		rest = rest[size:]
		return int(n)
	}

	for i := range indexed {
		indexed[i] = indexed[i][:0]
		for range readNumber() {
			length := readNumber()
			indexed[i] = append(indexed[i], rest[:length])
			rest = rest[length:]
		}
	}
}
