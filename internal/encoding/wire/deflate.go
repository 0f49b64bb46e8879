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
// as ConfigMaps. There is rarely a similar object of which a Compactor could
// make them a patch. See Object.MarkText.

// minDeflate is the length from which compression is worth its time.
const minDeflate = 1 << 10

var (
	deflaters = sync.Pool{New: func() any {
		w, _ := flate.NewWriter(nil, flate.BestSpeed) // the level is valid
		return w
	}}
	inflaters = sync.Pool{New: func() any { return flate.NewReader(nil) }}
)

// deflate returns the length of data as a uvarint, followed by its compressed
// form. If data is short, or shrinks by less than a third, it returns data and
// false, because every read would have to pay for inflating it.
func deflate(data []byte) (_ []byte, ok bool) {
	if len(data) < minDeflate {
		return data, false
	}

	compressed := bytes.NewBuffer(binary.AppendUvarint(nil, uint64(len(data))))
	w := deflaters.Get().(*flate.Writer)
	defer deflaters.Put(w)
	w.Reset(compressed)
	_, _ = w.Write(data) // a bytes.Buffer returns no errors
	_ = w.Close()

	if compressed.Len() > len(data)*2/3 {
		return data, false
	}
	return compressed.Bytes(), true
}

// appendInflated appends the original data for a result of deflate.
func appendInflated(dst, compressed []byte) []byte {
	size, start := readUvarint(compressed, 0)
	r := inflaters.Get().(io.Reader)
	defer inflaters.Put(r)
	_ = r.(flate.Resetter).Reset(bytes.NewReader(compressed[start:]), nil) // it reads nothing yet

	end := len(dst)
	dst = slices.Grow(dst, size)[:end+size]
	if _, err := io.ReadFull(r, dst[end:]); err != nil {
		panic("wire: compressed bytes have changed: " + err.Error())
	}
	return dst
}
