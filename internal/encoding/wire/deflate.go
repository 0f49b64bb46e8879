package wire

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"io"
	"slices"
	"sync"
)

// This file compresses the stored bytes of objects that are mostly text, such
// as ConfigMaps (see Object.MarkText). A Compactor normally saves memory by
// storing only the differences from a similar object, but text rarely has a
// similar object.

// minDeflate is the length from which compression is worth its time.
const minDeflate = 1 << 10

// The compressors and decompressors are reused, because each has large tables.
var (
	deflaters = sync.Pool{New: func() any {
		w, _ := flate.NewWriter(nil, flate.BestSpeed) // the level is valid
		return w
	}}
	inflaters = sync.Pool{New: func() any { return flate.NewReader(nil) }}
)

// deflate returns the length of data as a uvarint, followed by its compressed
// form. If data is shorter than minDeflate, or shrinks by less than a third, it
// returns data and false. Such a small saving is not worth inflating the data
// for every read.
func deflate(data []byte) (_ []byte, ok bool) {
	if len(data) < minDeflate {
		return data, false
	}

	compressed := bytes.NewBuffer(binary.AppendUvarint(nil, uint64(len(data))))
	w := deflaters.Get().(*flate.Writer)
	defer deflaters.Put(w)
	w.Reset(compressed)

	// Writing to a bytes.Buffer cannot fail.
	_, _ = w.Write(data)
	_ = w.Close()

	if compressed.Len() > len(data)*2/3 {
		return data, false
	}
	return compressed.Bytes(), true
}

// appendInflated appends the original data for a result of deflate. It panics
// if the bytes are corrupt, which would be a bug, because they never leave the
// process.
func appendInflated(dst, compressed []byte) []byte {
	size, start := readUvarint(compressed, 0)
	r := inflaters.Get().(io.Reader)
	defer inflaters.Put(r)

	// Reset reads nothing yet, so it cannot fail. The nil is for no dictionary.
	_ = r.(flate.Resetter).Reset(bytes.NewReader(compressed[start:]), nil)

	end := len(dst)
	dst = slices.Grow(dst, size)[:end+size]
	if _, err := io.ReadFull(r, dst[end:]); err != nil {
		panic("wire: compressed bytes have changed: " + err.Error())
	}
	return dst
}
