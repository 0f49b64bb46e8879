package wire

import (
	"runtime"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/gocampus/hark/internal/encoding/chunk"
)

// Text hardly shrinks when it is stored, and is nearly all of its decoded value. A store
// that held both would need more memory than client-go, which holds only the value. So
// the decoded values of a text object share their long strings, as deep copies do. While
// those have to stay anyway, they replace the stored form: see textpin.go.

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
	pins int32

	awaitsFreeing bool // a cleanup is going to call forgetFreedStrings
}

// SharesText reports whether the object's decoded values share their long strings. That
// can change from true to false with a decoding.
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
		if len(part) < minSharedString(len(raw)) {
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

	// Bytes that have not shrunk would double the memory of a value that is held. As a Text
	// they lose only what the allocator adds to each string, as it does in client-go.
	if l.stored.Load().isWhole() {
		l.stored.Store(&text.storage)
	}

	// A cleanup takes as much memory as the record of a few strings does.
	if len(l.strings) > 2 && !l.awaitsFreeing {
		l.forgetFreedStrings()
	}
}

// forgetFreedStrings drops the record of the strings once all of them have been freed. For an
// object with many files, it may be larger than the stored form. The caller holds l.mu.
func (l *longData) forgetFreedStrings() {
	held := l.strings.anyHeld()
	l.awaitsFreeing = held != nil
	if held == nil {
		l.strings = nil
		return
	}

	// The pointer is weak, or a program that keeps the string would hold the stored form too.
	runtime.AddCleanup(held, func(pointer weak.Pointer[longData]) {
		if l := pointer.Value(); l != nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.forgetFreedStrings()
		}
	}, weak.Make(l))
}
