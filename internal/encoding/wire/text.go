package wire

import (
	"sync"
	"sync/atomic"
	"unsafe"
	"weak"

	"github.com/gocampus/hark/internal/encoding/chunk"
)

// Text hardly shrinks when it is stored, and is nearly all of its decoded value. A store
// that held both would need more memory than client-go, which holds only the value. So
// the decoded values of a text object point into one expanded copy of its bytes. While
// that copy has to stay anyway, it replaces the stored form.

// minSharedText is the size from which a text object shares its bytes.
const minSharedText = 1 << 10

// longData holds the stored bytes of an object that is long, or is text.
type longData struct {
	// stored is never nil. It changes only for a text object, and under mu.
	stored atomic.Pointer[storage]

	// hasOnlyShortStrings is set once a decoding has shown that most of a text object is
	// in strings that chunk.Sharing copies. Sharing its bytes would then save nothing.
	hasOnlyShortStrings atomic.Bool

	mu sync.Mutex
	// shared is the first byte of the last result of SharedBytes. A weak pointer to the
	// bytes themselves, unlike one to a slice, is valid while any string points into them.
	shared weak.Pointer[byte]
	// pins counts the calls of PinSharedBytes that have not been undone. While it is
	// positive, stored holds the shared bytes.
	pins int
}

// SharesText reports whether the object's decoded values point into its SharedBytes. That
// can change from true to false with its first decoding.
func (o *Object) SharesText() bool {
	return o.long != nil && o.mayShareText() && !o.long.hasOnlyShortStrings.Load()
}

func (o *Object) mayShareText() bool { return o.text && !o.masked && o.Size() >= minSharedText }

// SharedBytes returns the bytes of an object for which SharesText has been true. The caller
// may keep them, but must not change them. All callers get the same memory for as long as
// any of them holds a part of it.
func (o *Object) SharedBytes() []byte {
	if stored := o.storage(); stored.isWhole() && stored.blocks == nil {
		return unsafeBytes(stored.data)
	}

	o.long.mu.Lock()
	defer o.long.mu.Unlock()

	first := o.long.shared.Value()
	if first == nil {
		first = &o.AppendBytes(make([]byte, 0, o.Size()))[0]
		o.long.shared = weak.Make(first)
	}
	return unsafe.Slice(first, o.Size())
}

// WithBytesToDecode is like WithBytes for a decoder, which must make all strings of its
// result with strings. The largest ones of a text object point into its SharedBytes.
func (o *Object) WithBytesToDecode(decode func(raw []byte, strings *chunk.Strings)) {
	if !o.SharesText() {
		o.WithBytes(func(raw []byte) { decode(raw, new(chunk.Strings)) })
		return
	}

	shared := o.SharedBytes()
	strings := chunk.Sharing(shared)
	decode(shared, &strings)
	if strings.SharedText() <= o.Size()/2 {
		o.long.hasOnlyShortStrings.Store(true)
	}
}

// PinSharedBytes lets the result of SharedBytes replace the stored form, because the
// caller is going to hold it for long. It does nothing and returns false if nobody holds
// such a result, or if decoded values hardly use it. Otherwise the caller must call
// UnpinSharedBytes when it lets go.
func (o *Object) PinSharedBytes() (isPinned bool) {
	if !o.SharesText() {
		return false
	}
	o.long.mu.Lock()
	defer o.long.mu.Unlock()

	// Earlier versions may be in memory only for this one, so it gives them up. A short patch
	// of another object takes too little memory to be worth making again.
	base := o.currentBase()
	worthSaving := o.Size() / 16
	if o.earlierVersionsSize() >= worthSaving {
		base = nil
	} else if o.StoredSize() < worthSaving {
		return false
	}

	first := o.long.shared.Value()
	if first == nil {
		return false
	}
	o.long.pins++
	o.long.stored.Store(&storage{data: unsafe.String(first, o.Size()), base: base})
	return true
}

// earlierVersionsSize returns the stored size of those bases that have the object's own key.
func (o *Object) earlierVersionsSize() (size int) {
	for base := o.currentBase(); base != nil; base = base.currentBase() {
		if base.Key() == o.Key() {
			size += base.StoredSize()
		}
	}
	return size
}

// UnpinSharedBytes undoes a successful PinSharedBytes. The last call compacts the bytes
// again, against the base that they had before, unless that was given up.
func (o *Object) UnpinSharedBytes() {
	o.long.mu.Lock()
	defer o.long.mu.Unlock()

	o.long.pins--
	if o.long.pins > 0 {
		return
	}

	work := scratchPool.Get().(*scratch)
	defer work.release()

	plain := o.storage()
	if plain.base != nil {
		search := baseSearch{scratch: work, object: o, raw: unsafeBytes(plain.data)}
		search.encode(plain.base)
		work.best, work.patch = work.patch, work.best
		plain.data = unsafeString(work.best)
		plain.patched = true
	}
	o.long.stored.Store(new(work.squeeze(o, plain).clone()))
}
