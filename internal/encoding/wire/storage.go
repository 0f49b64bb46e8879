package wire

import (
	"bytes"
	"slices"
	"sync"
	"unsafe"
)

// Size returns the number of the object's bytes. A compacted object takes less
// memory.
func (o *Object) Size() int { return int(o.size) }

// AppendBytes appends a copy of the object's bytes to dst.
func (o *Object) AppendBytes(dst []byte) []byte {
	if !o.patched {
		return o.appendData(dst)
	}
	o.withBytes(func(raw []byte) { dst = append(dst, raw...) })
	return dst
}

// isWhole reports whether blocks and data have the object's bytes as they are.
func (o *Object) isWhole() bool { return !o.patched && !o.deflated }

// withBytes calls read with the object's bytes. read must neither change nor
// keep them.
func (o *Object) withBytes(read func(raw []byte)) {
	if o.isWhole() && o.blocks == nil {
		read(unsafeBytes(o.data))
		return
	}

	b := scratchPool.Get().(*scratch)
	defer b.release()
	b.window = b.window[:0]
	begin := b.expand(o)
	read(b.window[begin:])
}

// withMetadata is like withBytes, but may leave out the bytes after the metadata.
func (o *Object) withMetadata(read func(raw []byte)) {
	isInFirstBlock := o.blocks != nil && 0 < o.head && o.head <= blockSize
	if o.isWhole() && isInFirstBlock {
		read((*o.blocks)[0][:])
	} else {
		o.withBytes(read)
	}
}

// scratch is the working memory for compacting or expanding one object.
type scratch struct {
	window, patch, best, labels []byte
	encoder                     patchEncoder
}

var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

// release returns b to the pool, unless its window is far larger than its last
// use needed. Small objects would otherwise keep a huge buffer alive.
func (b *scratch) release() {
	if cap(b.window) <= max(keepBuffer, 16*len(b.window)) {
		scratchPool.Put(b)
	}
}

// expand appends the bases of an object to the window, and then the object's own
// bytes. It returns the position at which the latter begin. o may be nil.
func (b *scratch) expand(o *Object) (begin int) {
	switch {
	case o == nil:
		return len(b.window)
	case o.patched:
		base := b.expand(o.base)
		b.patch = o.appendData(b.patch[:0])
		b.window = appendPatched(o.appendIdentity(b.window), base, b.patch, o.Size())
	default:
		b.window = o.appendData(b.window)
	}
	return len(b.window) - o.Size()
}

// appendIdentity appends the strings that the object keeps besides its patch, so
// the patch need not repeat them.
func (o *Object) appendIdentity(window []byte) []byte {
	return append(append(window, o.labels.entries...), o.identity...)
}

// setData stores a copy of the object's bytes or patch.
func (o *Object) setData(data []byte) {
	if len(data) > blockSize {
		blocks := make([]*[blockSize]byte, len(data)/blockSize)
		for i := range blocks {
			blocks[i] = (*[blockSize]byte)(bytes.Clone(data[:blockSize]))
			data = data[blockSize:]
		}
		o.blocks = &blocks
	}
	o.data = string(data)
}

// appendData appends the object's bytes or patch.
func (o *Object) appendData(dst []byte) []byte {
	if o.deflated {
		return appendInflated(dst, o.appendStored(nil))
	}
	return o.appendStored(dst)
}

// appendStored appends the blocks and the data.
func (o *Object) appendStored(dst []byte) []byte {
	if o.blocks != nil {
		dst = slices.Grow(dst, o.StoredSize())
		for _, block := range *o.blocks {
			dst = append(dst, block[:]...)
		}
	}
	return append(dst, o.data...)
}

// StoredSize returns the length of the object's bytes or patch in memory. It
// does not count the bases.
func (o *Object) StoredSize() int {
	if o.blocks == nil {
		return len(o.data)
	}
	return len(*o.blocks)*blockSize + len(o.data)
}

// unsafeString returns b as a string without a copy. b must not change while the
// string is in use. An Object's bytes are immutable, and borrowed strings are
// valid only until the reader's next call.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// unsafeBytes returns s as bytes without a copy. The caller must not change them.
func unsafeBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
