package wire

import (
	"errors"
	"io"
	"math/bits"
	"sync"
	"unsafe"
)

// streamWindow is the read buffer of a list or watch. It holds the bytes that
// were read and not yet skipped, in one piece, so they can be scanned in place:
//
//	buf   | skipped | the window | room |
//	      0         start        end    len(buf)
//
// fill adds bytes at the end, and skip drops them at the start. The buffer is
// small while the stream is quiet. It grows only with the bytes that arrive, so
// that a wrong length in the stream causes no large allocation.
type streamWindow struct {
	r io.Reader

	// buf is the current buffer: w.idle, a buffer from one of the pools, or one
	// that was allocated for a large value. It is nil before the first read.
	buf []byte

	// idle is a small buffer that replaces buf whenever a read begins with an
	// empty window, so that a quiet watch holds little memory. It is nil
	// without Options.FreeIdleBuffer.
	idle []byte

	start, end int   // the window is buf[start:end]
	offset     int64 // of buf[start] in the stream

	// busy is set if the last read filled the buffer, or returned at least
	// bufferSize bytes. More data is then likely to be waiting.
	busy bool

	// err is set once the stream has ended or failed, to io.EOF or an *Error.
	// The window may still hold bytes, but every later fill returns err.
	err error
}

const (
	// idleSize is the size of the buffer for Options.FreeIdleBuffer.
	idleSize = 512
	// bufferSize is the size of the first buffer.
	bufferSize = 16 << 10
	// busySize is the size of the buffer while much data arrives. It saves
	// system calls.
	busySize = 64 << 10
	// maxPooled is the size of the largest buffers in the pools. They are for lists that
	// consist of large objects.
	maxPooled     = 1 << maxPooledBits
	maxPooledBits = 20
	// maxReusedBuffer is the size above which a buffer is not kept for smaller objects,
	// so that one huge object does not hold memory for long.
	maxReusedBuffer = 256 << 10
	// maxEmptyReads limits the reads in a row that return no bytes and no error.
	maxEmptyReads = 100
)

// buffers holds the first bytes of unused buffers. Their sizes are powers of two, whose
// exponent is the index.
var buffers [maxPooledBits + 1]sync.Pool

func poolFor(size int) *sync.Pool { return &buffers[bits.TrailingZeros(uint(size))] }

// isPooled reports whether there is a pool for a size.
func isPooled(size int) bool {
	return bufferSize <= size && size <= maxPooled && bits.OnesCount(uint(size)) == 1
}

// takeBuffer returns a buffer of a size, from its pool if there is one.
func takeBuffer(size int) []byte {
	if !isPooled(size) {
		return make([]byte, size)
	}
	if first, ok := poolFor(size).Get().(*byte); ok {
		return unsafe.Slice(first, size)
	}
	return make([]byte, size)
}

// bytes returns the bytes in the window. They are valid until the next fill or
// release.
func (w *streamWindow) bytes() []byte { return w.buf[w.start:w.end] }

// size returns the number of bytes in the window.
func (w *streamWindow) size() int { return w.end - w.start }

// skip drops the first n bytes of the window.
func (w *streamWindow) skip(n int) {
	w.start += n
	w.offset += int64(n)
}

// fillAtLeast reads until the window has n bytes.
func (w *streamWindow) fillAtLeast(n int) error {
	// A buffer that is a little larger can come from a pool, and serve the next frame too.
	want := n
	if n <= maxPooled {
		want = 1 << bits.Len(uint(max(n, 1)-1))
	}

	for w.size() < n {
		if err := w.fill(want); err != nil {
			return err
		}
	}
	return nil
}

// discard skips n bytes, and reads them if necessary.
func (w *streamWindow) discard(n int64) error {
	for {
		size := int64(w.size())
		if n <= size {
			w.skip(int(n))
			return nil
		}

		n -= size
		w.skip(int(size))
		if err := w.fill(0); err != nil {
			return err
		}
	}
}

// fill reads at least one more byte, or returns io.EOF or an *Error. It may
// move the window, so earlier results of bytes become invalid. want is the size
// that the caller expects the window to reach, or 0 if it does not know. It is
// only a hint for growing the buffer.
func (w *streamWindow) fill(want int) error {
	if w.err != nil {
		return w.err
	}

	w.makeRoom(want)
	for range maxEmptyReads {
		n, err := w.r.Read(w.buf[w.end:])
		if n < 0 || n > len(w.buf)-w.end {
			n = 0
			err = errors.New("the reader returned an impossible count")
		}

		w.end += n
		w.busy = n >= bufferSize || w.end == len(w.buf)
		if err != nil {
			w.fail(err)
		}

		if n > 0 {
			// If there was an error too, the next call returns it.
			return nil
		}
		if err != nil {
			return w.err
		}
	}
	w.fail(io.ErrNoProgress)
	return w.err
}

// fail ends the stream because its reader failed with err.
func (w *streamWindow) fail(err error) {
	if err != io.EOF {
		err = &Error{
			Offset: w.offset + int64(w.size()),
			What:   "the stream cannot be read",
			Err:    err,
		}
	}
	w.err = err
}

// makeRoom prepares buf for the next read, so that there is room for at least
// one byte at its end. It moves the window to the front, or changes to a larger
// or smaller buffer, if that is due. want is the hint that fill was given.
func (w *streamWindow) makeRoom(want int) {
	size := w.size()

	// An empty window may have a long wait ahead, so it gives up a buffer that
	// is larger than it needs.
	if size == 0 {
		w.start = 0
		w.end = 0
		if w.idle != nil {
			w.replaceBuffer(w.idle)
			return
		}
		isNoLongerBusy := len(w.buf) == busySize && !w.busy
		isEasyToGetBack := len(w.buf) > busySize && isPooled(len(w.buf))
		if len(w.buf) > maxReusedBuffer || isEasyToGetBack || isNoLongerBusy {
			w.returnToPool()
		}
	}

	room := len(w.buf) - w.end
	isWorthMoving := room < len(w.buf)/4 || size < len(w.buf)/8
	switch {
	case len(w.buf) < bufferSize:
		// There is no buffer, or only the idle one.
		w.replaceBuffer(takeBuffer(bufferSize))
	case len(w.buf) == bufferSize && w.busy:
		w.replaceBuffer(takeBuffer(busySize))
	case w.start > 0 && isWorthMoving:
		// Move the bytes to the front if room is short, or if they are few.
		copy(w.buf, w.bytes())
		w.start = 0
		w.end = size
	case room == 0:
		// The window fills the whole buffer, so it needs a larger one. want may
		// come from a wrong length in the stream, so the buffer at most
		// doubles.
		w.replaceBuffer(takeBuffer(min(2*size, max(want, size+bufferSize))))
	}
}

// replaceBuffer moves the window into another buffer.
func (w *streamWindow) replaceBuffer(buf []byte) {
	n := copy(buf, w.bytes())
	w.returnToPool()
	w.buf = buf
	w.start = 0
	w.end = n
}

// returnToPool gives up buf, and returns it to the pool for its size if there is
// one.
func (w *streamWindow) returnToPool() {
	if isPooled(len(w.buf)) {
		poolFor(len(w.buf)).Put(&w.buf[0])
	}
	w.buf = nil
}

// release frees the buffer. Every later fill returns err.
func (w *streamWindow) release(err error) {
	w.start = 0
	w.end = 0
	w.err = err
	w.returnToPool()
}

// unexpectedEOFError turns io.EOF into an *Error, for a stream that must not
// end here. inside names what was being read, such as "a frame". Any other err,
// including nil, is returned as it is.
func (w *streamWindow) unexpectedEOFError(err error, inside string) error {
	if err == io.EOF {
		return &Error{
			Offset: w.offset + int64(w.size()),
			What:   "stream ends inside " + inside,
			Err:    io.ErrUnexpectedEOF,
		}
	}
	return err
}
