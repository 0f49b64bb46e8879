package gunzip

import (
	"bufio"
	"bytes"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// body decompresses the body of a response.
//
// A watch that began as a compressed streaming list stays compressed for minutes. The server
// ends each flush as a complete gzip stream, which RFC 1952 calls a member. A decompressor
// takes more memory than the rest of an idle informer, so body holds none between members.
type body struct {
	compressed io.ReadCloser

	active *decompressor // nil before a member, if none of its bytes have been read
	err    error         // once set, every Read returns it
}

// decompressor reads one member at a time from input.
type decompressor struct {
	input  bufio.Reader
	member gzip.Reader
}

var decompressors = sync.Pool{New: func() any { return new(decompressor) }}

func (b *body) Read(p []byte) (n int, err error) {
	for n == 0 && len(p) > 0 && b.err == nil {
		if b.active == nil {
			b.err = b.awaitMember()
			continue
		}

		n, b.err = b.active.member.Read(p)
		if b.err != io.EOF {
			continue
		}

		// The next header may be incomplete, so it must not hold up the bytes in p. The
		// reader repeats io.EOF in the next call.
		b.err = nil
		if n == 0 {
			b.err = b.endMember()
		}
	}
	return n, b.err
}

// awaitMember waits for the first byte of a member, and only then takes a decompressor. It
// returns io.EOF at the end of the body.
func (b *body) awaitMember() error {
	first := make([]byte, 1)
	if _, err := io.ReadFull(b.compressed, first); err != nil {
		return err
	}

	b.active = decompressors.Get().(*decompressor)
	b.active.input.Reset(io.MultiReader(bytes.NewReader(first), b.compressed))
	return b.active.readHeader()
}

// endMember goes on to the next member if that has begun to arrive, and otherwise gives up
// the decompressor.
func (b *body) endMember() error {
	if b.active.input.Buffered() > 0 {
		return b.active.readHeader()
	}

	b.active.input.Reset(nil) // or the pool would keep the response in memory
	decompressors.Put(b.active)
	b.active = nil
	return nil
}

func (d *decompressor) readHeader() error {
	err := d.member.Reset(&d.input)
	d.member.Multistream(false)
	return err
}

// Close may be called during a Read, which it ends.
func (b *body) Close() error { return b.compressed.Close() }
