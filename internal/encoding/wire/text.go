package wire

import (
	"sync"
	"sync/atomic"
	"weak"

	"github.com/gocampus/hark/internal/encoding/chunk"
)

// Text hardly shrinks when it is stored, and is nearly all of its decoded value. A store
// that held both would need more memory than client-go, which holds only the value. So
// the decoded values of a text object share their long strings, as deep copies do. While
// those have to stay anyway, they replace the stored form, together with the bytes between them.

// minSharedText is the size from which a text object shares its strings.
const minSharedText = 1 << 10

// Text is the bytes of an object in pieces, among which are the long strings of its decoded
// values. While anybody holds it, decoding the object copies none of those strings, and
// decompresses nothing. It is immutable.
type Text struct{ storage }

// longData holds the stored bytes of an object that is long, or is text.
type longData struct {
	// stored is never nil. It changes only for a text object, and under mu.
	stored atomic.Pointer[storage]

	// hasOnlyShortStrings is set once a decoding has shown that most of a text object is
	// outside its long strings. Sharing these would then save little.
	hasOnlyShortStrings atomic.Bool

	mu      sync.Mutex
	strings textStrings
	text    weak.Pointer[Text] // the last one that was made
	// pins counts the calls of PinText that have not been undone. While it is positive,
	// stored is that of text.
	pins int
}

// SharesText reports whether the object's decoded values share their long strings. That
// can change from true to false with its first decoding.
func (o *Object) SharesText() bool {
	return o.long != nil && o.mayShareText() && !o.long.hasOnlyShortStrings.Load()
}

func (o *Object) mayShareText() bool { return o.text && !o.masked && o.Size() >= minSharedText }

// WithBytesToDecode is like WithBytes for a decoder, which must make all strings of its
// result with strings, and only from parts of raw.
func (o *Object) WithBytesToDecode(decode func(raw []byte, strings *chunk.Strings)) {
	if !o.SharesText() {
		o.WithBytes(func(raw []byte) { decode(raw, new(chunk.Strings)) })
		return
	}

	o.long.mu.Lock()
	text := o.long.text.Value()
	o.long.mu.Unlock()

	if text == nil {
		o.WithBytes(func(raw []byte) {
			decode(raw, o.long.sharingStrings(raw))
			o.long.rememberText(raw)
		})
		return
	}

	work := scratchPool.Get().(*scratch)
	defer work.release()
	work.window = text.appendStored(work.window[:0])
	decode(work.window, o.long.sharingStrings(work.window))
}

// sharingStrings returns the Strings for a decoding of raw, the object's bytes.
func (l *longData) sharingStrings(raw []byte) *chunk.Strings {
	return new(chunk.Sharing(func(part []byte) string {
		if len(part) < minSharedString {
			return string(part)
		}

		l.mu.Lock()
		defer l.mu.Unlock()
		return l.strings.share(raw, part)
	}))
}

// rememberText makes a Text of raw, the object's bytes, for the decodings that come before the
// next garbage collection. A decoder must have found the long strings first.
func (l *longData) rememberText(raw []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.strings.size() <= len(raw)/2 {
		l.hasOnlyShortStrings.Store(true)
		l.strings = nil
		return
	}
	if l.text.Value() != nil {
		return // another decoding has finished first
	}

	text := l.strings.split(raw)
	l.text = weak.Make(text)

	// Bytes that have not shrunk take hardly more memory as a Text, and need no second copy then.
	if l.stored.Load().isWhole() {
		l.stored.Store(&text.storage)
	}
}

// HeldText returns the object's Text, or nil unless most of its bytes are in strings that
// decoded values have shared, and that are still in memory.
func (o *Object) HeldText() *Text {
	if !o.SharesText() {
		return nil
	}
	o.long.mu.Lock()
	defer o.long.mu.Unlock()
	return o.heldTextLocked()
}

func (o *Object) heldTextLocked() *Text {
	text := o.long.text.Value()
	if text == nil && o.long.strings.heldSize() > o.Size()/2 {
		o.WithBytes(func(raw []byte) { text = o.long.strings.split(raw) })
		o.long.text = weak.Make(text)
	}
	return text
}

// PinText lets the result of HeldText replace the stored form, because the caller is going
// to hold its strings for long. It does nothing and returns false if there is no such result.
// If it returns true, the caller must call UnpinText when it lets go.
func (o *Object) PinText() (isPinned bool) {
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

	text := o.heldTextLocked()
	if text == nil {
		return false
	}

	pinned := new(*text)
	pinned.base = base
	o.long.pins++
	o.long.text = weak.Make(pinned)
	o.long.stored.Store(&pinned.storage)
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

// UnpinText undoes a successful PinText. The last call compacts the bytes
// again, against the base that they had before, unless that was given up.
func (o *Object) UnpinText() {
	o.long.mu.Lock()
	defer o.long.mu.Unlock()

	o.long.pins--
	if o.long.pins > 0 {
		return
	}

	work := scratchPool.Get().(*scratch)
	defer work.release()

	o.WithBytes(func(raw []byte) {
		plain := storage{data: unsafeString(raw), base: o.currentBase()}
		if plain.base != nil {
			search := baseSearch{scratch: work, object: o, raw: raw}
			search.encode(plain.base)
			work.best, work.patch = work.patch, work.best
			plain.data = unsafeString(work.best)
			plain.patched = true
		}
		o.long.stored.Store(new(work.squeeze(o, plain).clone()))
	})
}
