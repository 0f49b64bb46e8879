package wire

import (
	"slices"

	"github.com/klauspost/compress/s2"
)

// This file compresses the stored bytes of objects that are mostly text, such
// as ConfigMaps (see Object.MarkText). A Compactor normally saves memory by
// storing only the differences from a similar object, but text rarely has a
// similar object.
//
// S2 saves less than DEFLATE would, but is several times as fast in both directions.

// minCompress is the length from which compression is worth its time.
const minCompress = 1 << 10

// compress returns the compressed form of data, in the memory of buffer if that is
// large enough. ok is false if data is shorter than minCompress, or shrinks by less
// than a quarter. Such a small saving is not worth decompressing it for every read.
func compress(buffer, data []byte) (compressed []byte, ok bool) {
	if len(data) < minCompress {
		return buffer, false
	}

	//nolint:staticcheck // Its successor is another module, whereas Prometheus' client requires this one anyway.
	compressed = s2.Encode(buffer[:cap(buffer)], data)
	return compressed, len(compressed) <= len(data)*3/4
}

// appendDecompressed appends the original data for a result of compress. It panics
// if the bytes are corrupt, which would be a bug, because they never leave the
// process.
func appendDecompressed(dst, compressed []byte) []byte {
	size, _ := s2.DecodedLen(compressed) // Decode reports the same error
	end := len(dst)
	dst = slices.Grow(dst, size)[:end+size]
	if _, err := s2.Decode(dst[end:], compressed); err != nil {
		panic("wire: compressed bytes have changed: " + err.Error())
	}
	return dst
}
