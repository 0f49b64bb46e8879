package wire

import (
	"bytes"
	"slices"
	"sync"
	"unsafe"
)

// This file stores the bytes of an Object, and reads them back. To save memory,
// a Compactor may put them through up to three steps, which a read undoes in
// reverse order. The first step replaces the bytes by a patch, which holds only
// their differences from a similar object, the base (see patch.go).
//
//	step                                  marked by   undone by
//	make a patch against a base object    patched     expand
//	compress text                         compressed  appendData
//	split long data into blocks           blocks      appendStored

// blockSize is the size of the blocks in which long data is stored. If the data
// were one allocation, Go's allocator would round its size up by as much as a
// quarter.
const blockSize = 2 << 10

// Size returns the length of the object's bytes, as AppendBytes returns them. A
// compacted object usually takes less memory: see StoredSize.
func (o *Object) Size() int { return int(o.size) }

// StoredSize returns the length of the object's bytes or patch in memory. It
// does not count the bases.
func (o *Object) StoredSize() int {
	if o.blocks == nil {
		return len(o.data)
	}
	return len(*o.blocks)*blockSize + len(o.data)
}

// AppendBytes appends a copy of the object's bytes to dst.
func (o *Object) AppendBytes(dst []byte) []byte {
	if !o.patched {
		return o.appendData(dst)
	}
	o.WithBytes(func(raw []byte) { dst = append(dst, raw...) })
	return dst
}

// isWhole reports whether blocks and data hold the object's bytes as they are.
func (o *Object) isWhole() bool { return !o.patched && !o.compressed }

// WithBytes calls read with the object's bytes. read must neither change nor
// keep them.
func (o *Object) WithBytes(read func(raw []byte)) {
	if o.isWhole() && o.blocks == nil {
		read(unsafeBytes(o.data))
		return
	}

	s := scratchPool.Get().(*scratch)
	defer s.release()
	s.window = s.window[:0]
	begin := s.expand(o)
	read(s.window[begin:])
}

// withMetadata is like WithBytes, but may leave out the bytes after the
// metadata. That saves joining the blocks of a large object. It is possible
// only if the end of the metadata is known, which means that o.metadataEnd is
// not 0.
func (o *Object) withMetadata(read func(raw []byte)) {
	isInFirstBlock := o.blocks != nil && 0 < o.metadataEnd && o.metadataEnd <= blockSize
	if o.isWhole() && isInFirstBlock {
		read((*o.blocks)[0][:])
	} else {
		o.WithBytes(read)
	}
}

// scratch is the working memory for compacting or expanding one object.
type scratch struct {
	// window holds an expanded object, preceded by the bases that it copies
	// from. Object.Masked also uses it, as a plain buffer.
	window []byte
	// patch is the patch that is being made or applied.
	patch []byte

	// Only a Compactor uses these.
	best    []byte // the best patch so far
	labels  []byte // the object's labels, as stringEntries
	encoder patchEncoder
}

var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

// release returns s to the pool, unless its window is far larger than its last
// use needed. Small objects would otherwise keep a huge buffer alive.
func (s *scratch) release() {
	if cap(s.window) <= max(maxReusedBuffer, 16*len(s.window)) {
		scratchPool.Put(s)
	}
}

// expand appends the object's bytes to the window, and returns the position at
// which they begin. For a nil object, it appends nothing.
//
// A patch copies from what precedes it in the window. So for a patched object,
// expand first appends the base, which may be patched itself, and then the
// labels and identity. baseSearch.encode builds the same window to make the
// patch.
func (s *scratch) expand(o *Object) (begin int) {
	switch {
	case o == nil:
		return len(s.window)
	case o.patched:
		baseAt := s.expand(o.base)
		s.patch = o.appendData(s.patch[:0])
		s.window = o.appendLabelsAndIdentity(s.window)
		s.window = appendPatched(s.window, baseAt, s.patch, o.Size())
	default:
		s.window = o.appendData(s.window)
	}
	return len(s.window) - o.Size()
}

// appendLabelsAndIdentity appends the labels, namespace, name and UID of a
// compacted object. The object keeps these strings anyway, so its patch copies
// them from the window instead of repeating them.
func (o *Object) appendLabelsAndIdentity(window []byte) []byte {
	window = append(window, o.labels.names.Value()...)
	window = append(window, o.labels.values...)
	return append(window, o.identity...)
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

// appendData appends the object's bytes or patch, uncompressed.
func (o *Object) appendData(dst []byte) []byte {
	if !o.compressed {
		return o.appendStored(dst)
	}

	s := scratchPool.Get().(*scratch)
	defer s.release()
	s.window = o.appendStored(s.window[:0])
	return appendDecompressed(dst, s.window)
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

// unsafeString returns b as a string without a copy. b must not change while
// the string is in use. That holds for the bytes of an Object, which are
// immutable, and for a reader's buffer until the reader's next call.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// unsafeBytes returns s as bytes without a copy. The caller must not change them.
func unsafeBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
