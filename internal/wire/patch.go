package wire

import (
	"encoding/binary"
	"slices"
	"strings"
)

// A patch makes an object's bytes from a base. It consists of
//
//	uvarint   the number of bytes that it makes
//	then, until they are complete:
//	uvarint   length of a literal
//	…         the literal
//	uvarint   2 × length of a match, + 1 if it is not at the expected place
//	varint    in that case: the distance from that place
//
// A match is copied from the base. The expected place is the end of the previous match plus the
// length of the literal, as if the literal had replaced a text of the same length. No match
// follows the last literal.

// eachPatchedChunk iterates over the pieces that patch makes from base.
func eachPatchedChunk(patch, base string, yield func(string) bool) {
	p := patchReader{rest: patch}
	left := int(p.uvarint())
	for at := 0; left > 0; {
		literal := p.readBytes(int(p.uvarint()))
		if left -= len(literal); !yield(literal) || left == 0 {
			return
		}
		match := p.uvarint()
		at += len(literal)
		if match&1 != 0 {
			at += p.varint()
		}
		length := int(match >> 1)
		if left -= length; !yield(base[at : at+length]) {
			return
		}
		at += length
	}
}

// appendPatched appends the first n bytes that patch makes from base.
func appendPatched(dst []byte, patch, base string, n int) []byte {
	dst = slices.Grow(dst, n)
	end := len(dst) + n
	for piece := range func(yield func(string) bool) { eachPatchedChunk(patch, base, yield) } {
		dst = append(dst, piece[:min(len(piece), end-len(dst))]...)
		if len(dst) == end {
			break
		}
	}
	return dst
}

// patchReader reads a patch.
type patchReader struct{ rest string }

func (p *patchReader) uvarint() uint64 {
	if v := p.rest[0]; v < 0x80 {
		p.rest = p.rest[1:]
		return uint64(v)
	}
	v, n := binary.Uvarint(unsafeBytes(p.rest))
	p.rest = p.rest[n:]
	return v
}

func (p *patchReader) varint() int {
	v, n := binary.Varint(unsafeBytes(p.rest))
	p.rest = p.rest[n:]
	return int(v)
}

func (p *patchReader) readBytes(n int) string {
	taken := p.rest[:n]
	p.rest = p.rest[n:]
	return taken
}

// patchWriter writes a patch that makes raw.
type patchWriter struct {
	raw      []byte
	out      []byte // reused
	literal  int    // raw is written up to here
	expected int    // the expected place of a match at literal
}

func (w *patchWriter) reset(raw []byte) {
	if cap(w.out) > keepBuffer {
		w.out = nil
	}
	w.raw, w.out = raw, binary.AppendUvarint(w.out[:0], uint64(len(raw)))
	w.literal, w.expected = 0, 0
}

// writeMatch adds a match: n bytes of raw at start equal those of the base at at.
func (w *patchWriter) writeMatch(start, n, at int) {
	w.writeLiteral(start)
	w.expected += start - w.literal
	if moved := at - w.expected; moved == 0 {
		w.out = binary.AppendUvarint(w.out, uint64(n)<<1)
	} else {
		w.out = binary.AppendUvarint(w.out, uint64(n)<<1|1)
		w.out = binary.AppendVarint(w.out, int64(moved))
	}
	w.literal, w.expected = start+n, at+n
}

// writeLiteral writes the literal before end.
func (w *patchWriter) writeLiteral(end int) {
	w.out = binary.AppendUvarint(w.out, uint64(end-w.literal))
	w.out = append(w.out, w.raw[w.literal:end]...)
}

// finish completes the patch.
func (w *patchWriter) finish() {
	if w.literal < len(w.raw) {
		w.writeLiteral(len(w.raw))
	}
	w.raw = nil
}

// ensureContains appends s to a complete patch that does not contain it. Readers ignore it.
func (w *patchWriter) ensureContains(s string) {
	if !strings.Contains(unsafeString(w.out), s) {
		w.out = append(w.out, s...)
	}
}
