package wire

import (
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
//	split long data into blocks           pieces      appendStored

// blockSize is the size of the blocks in which long data is stored. If the data
// were one allocation, Go's allocator would round its size up by as much as a
// quarter.
const blockSize = 2 << 10

// storage is the stored form of an object's bytes. It is immutable.
type storage struct {
	// The stored bytes are the pieces followed by data. The pieces are blocks, or the parts of
	// a Text.
	pieces []string
	data   string

	// base is that of the patch, and may be nil. A pinned text remembers it for later.
	base *Object

	patched    bool // they are a patch
	compressed bool // they are compressed
}

// isWhole reports whether pieces and data hold the object's bytes as they are.
func (s storage) isWhole() bool { return !s.patched && !s.compressed }

// storage returns the present stored form. That of a text object can change at any time
// (see text.go), so a read must ask only once.
func (o *Object) storage() storage {
	if o.long != nil {
		return *o.long.stored.Load()
	}
	return storage{data: o.data, base: o.base, patched: o.patched}
}

// currentBase returns the base, or nil. A pinned text may give its base up at any time.
func (o *Object) currentBase() *Object { return o.storage().base }

// Size returns the length of the object's bytes, as AppendBytes returns them. A
// compacted object usually takes less memory: see StoredSize. For an exception,
// see StandInFor.
func (o *Object) Size() int { return int(o.size) }

// StandInFor gives an object the Size of another one, whose value it holds instead of its
// bytes. Limits in bytes would otherwise not count that value. Call it after MarkCompact,
// before the object is shared.
func (o *Object) StandInFor(other *Object) { o.size = other.size }

// StoredSize returns the length of the object's bytes or patch in memory. It
// does not count the bases.
func (o *Object) StoredSize() int {
	stored := o.storage()
	return stored.size()
}

func (s storage) size() int {
	size := len(s.data)
	for _, piece := range s.pieces {
		size += len(piece)
	}
	return size
}

// AppendBytes appends a copy of the object's bytes to dst.
func (o *Object) AppendBytes(dst []byte) []byte {
	if stored := o.storage(); !stored.patched {
		return stored.appendData(dst)
	}
	o.WithBytes(func(raw []byte) { dst = append(dst, raw...) })
	return dst
}

// WithBytes calls read with the object's bytes. read must neither change nor
// keep them.
func (o *Object) WithBytes(read func(raw []byte)) {
	if stored := o.storage(); stored.isWhole() && stored.pieces == nil {
		read(unsafeBytes(stored.data))
		return
	}

	s := scratchPool.Get().(*scratch)
	defer s.release()
	s.window = s.window[:0]
	begin := s.expand(o)
	read(s.window[begin:])
}

// withMetadata is like WithBytes, but may leave out the bytes after the
// metadata. That saves joining the pieces of a large object. It is possible
// only if the end of the metadata is known, which means that o.metadataEnd is
// not 0.
func (o *Object) withMetadata(read func(raw []byte)) {
	stored := o.storage()
	isInFirstPiece := stored.pieces != nil && 0 < o.metadataEnd && int(o.metadataEnd) <= len(stored.pieces[0])
	if stored.isWhole() && isInFirstPiece {
		read(unsafeBytes(stored.pieces[0]))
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

	oversizedUses int // see maxOversizedUses
}

var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

// maxOversizedUses is how often in a row a scratch may be far larger than its use needs.
// Without a limit, small objects would keep a huge buffer alive. With a low one, a list of
// mixed sizes would allocate the buffers again for each large object.
const maxOversizedUses = 256

// release returns s to the pool, unless it has long been too large.
func (s *scratch) release() {
	if s.noteUse() {
		scratchPool.Put(s)
	}
}

// noteUse counts the use that has just ended, and returns whether s is worth keeping.
func (s *scratch) noteUse() (isWorthKeeping bool) {
	s.oversizedUses++
	if cap(s.window) <= max(maxReusedBuffer, 16*len(s.window)) {
		s.oversizedUses = 0
	}

	// The next use may not touch the window, and must not count with this one's size.
	s.window = s.window[:0]
	return s.oversizedUses <= maxOversizedUses
}

// expand appends the object's bytes to the window, and returns the position at
// which they begin. For a nil object, it appends nothing.
//
// A patch copies from what precedes it in the window. So for a patched object,
// expand first appends the base, which may be patched itself, and then the
// labels and identity. baseSearch.encode builds the same window to make the
// patch.
func (s *scratch) expand(o *Object) (begin int) {
	if o == nil {
		return len(s.window)
	}

	if stored := o.storage(); stored.patched {
		baseAt := s.expand(stored.base)
		s.patch = stored.appendData(s.patch[:0])
		s.window = o.appendLabelsAndIdentity(s.window)
		s.window = appendPatched(s.window, baseAt, s.patch, o.Size())
	} else {
		s.window = stored.appendData(s.window)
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

// squeeze compresses plain, the bytes or the patch of an object, if that is worthwhile. The
// result has no pieces, and may point into s.patch.
func (s *scratch) squeeze(o *Object, plain storage) storage {
	if o.text {
		s.patch, plain.compressed = compress(s.patch, unsafeBytes(plain.data))
	}
	if plain.compressed {
		plain.data = unsafeString(s.patch)
	}
	return plain
}

// clone returns a result of squeeze with memory of its own.
func (s storage) clone() storage {
	stored := s
	data := unsafeBytes(s.data)
	if len(data) > blockSize {
		stored.pieces = make([]string, len(data)/blockSize)
		for i := range stored.pieces {
			stored.pieces[i] = string(data[:blockSize])
			data = data[blockSize:]
		}
	}
	stored.data = string(data)
	return stored
}

// setStorage gives an object its stored form, before the object is shared.
func (o *Object) setStorage(stored storage) {
	if stored.pieces == nil && !stored.compressed && !o.mayShareText() {
		o.data = stored.data
		return
	}

	o.data = ""
	if o.mayShareText() {
		o.base = nil // or it would stay in memory after a pin has given it up
	}
	o.long = new(longData)
	o.long.stored.Store(new(stored))
}

// appendData appends the object's bytes or patch, uncompressed.
func (s storage) appendData(dst []byte) []byte {
	if !s.compressed {
		return s.appendStored(dst)
	}

	work := scratchPool.Get().(*scratch)
	defer work.release()
	work.window = s.appendStored(work.window[:0])
	return appendDecompressed(dst, work.window)
}

// appendStored appends the pieces and the data.
func (s storage) appendStored(dst []byte) []byte {
	dst = slices.Grow(dst, s.size())
	for _, piece := range s.pieces {
		dst = append(dst, piece...)
	}
	return append(dst, s.data...)
}

// unsafeString returns b as a string without a copy. b must not change while
// the string is in use. That holds for the bytes of an Object, which are
// immutable, and for a reader's buffer until the reader's next call.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// unsafeBytes returns s as bytes without a copy. The caller must not change them.
func unsafeBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
