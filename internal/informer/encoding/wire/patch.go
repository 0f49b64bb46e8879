package wire

import (
	"encoding/binary"
	"encoding/hex"
	"math/bits"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// A patch appends an object's bytes to a window, which has the bytes of a similar object: its base.
// It is a form of LZ77, with these steps until its end:
//
//	uvarint   the length of a literal
//	…         the literal
//	uvarint   4 × the length of a match, + its mode
//	varint    the match's argument, if the mode has one
//
// A match repeats bytes that the window has at some distance before its end. The step is the distance
// to the corresponding place in the base.
const (
	inStep      = iota // the distance is the step
	newStep            // the argument is added to the step first
	nearby             // the argument is the distance: the match is not in the base
	hexadecimal        // no match and no argument: so many bytes follow, and each stands for two digits
)

// appendPatched appends the size bytes that a patch makes. The base begins at window[base].
func appendPatched(window []byte, base int, patch []byte, size int) []byte {
	end, step := len(window), len(window)-base
	window = slices.Grow(window, size)[:end+size]
	for at := 0; ; {
		var literal, match, argument int
		literal, at = readUvarint(patch, at)
		if literal > 0 {
			end += copy(window[end:], patch[at:at+literal])
		}
		at += literal
		if at == len(patch) {
			return window
		}
		match, at = readUvarint(patch, at)
		if match&3 == hexadecimal {
			end += hex.Encode(window[end:], patch[at:][:match>>2])
			at += match >> 2
			continue
		}
		distance := step
		if mode := match & 3; mode != inStep {
			argument, at = readUvarint(patch, at)
			distance = int(protowire.DecodeZigZag(uint64(argument)))
			if mode == newStep {
				step += distance
				distance = step
			}
		}
		for from, to := end-distance, end+match>>2; end < to; { // a match may overlap its result
			end += copy(window[end:to], window[from:end])
		}
	}
}

// readUvarint returns the number at b[at:], and the position after it.
func readUvarint(b []byte, at int) (n, next int) {
	for shift := uint(0); ; shift += 7 {
		c := b[at]
		n |= int(c&0x7f) << (shift % 64)
		at++
		if c < 0x80 {
			return n, at
		}
	}
}

const (
	minInStep = 4 // the shortest match without an argument
	minMatch  = 6 // the shortest other match
	stride    = 4 // the distance between the indexed positions of a base
	// maxProbes limits the search for one patch. The rest of the object then becomes a literal.
	maxProbes = 1 << 17
)

// patchEncoder makes patches. It is for one goroutine.
type patchEncoder struct {
	positions []uint32 // in the window, by the hash of minMatch bytes
	fromBase  int      // the bytes that the last patch takes from its base
}

// appendPatch appends a patch that makes window[start:] from window[:start]. The base is window[:baseEnd].
func (e *patchEncoder) appendPatch(patch, window []byte, baseEnd, start int) []byte {
	width := min(max(bits.Len(uint(len(window)))-1, 8), 18)
	positions := slices.Grow(e.positions[:0], 1<<width)[:1<<width]
	clear(positions)
	e.positions = positions
	e.fromBase = 0
	slot := func(word uint64) *uint32 { return &positions[word<<(64-8*minMatch)*hashFactor>>(uint(64-width)%64)] }
	last := len(window) - 8
	for at := min(start-1, last); at >= 0; at -= stride {
		*slot(loadWord(window, at)) = uint32(at)
	}
	step, written := start, start
	for at, probes := max(start, 1), 0; at <= last && probes < maxProbes; probes++ {
		word := loadWord(window, at)
		position := slot(word)
		from, length := int(*position), 0
		*position = uint32(at)
		if from != at-step && (word^loadWord(window, from))<<(64-8*minMatch) == 0 {
			length = commonPrefix(window[at:], window[from:])
		}
		if step > 0 && (word^loadWord(window, at-step))<<(64-8*minInStep) == 0 {
			if n := commonPrefix(window[at:], window[at-step:]); n+minMatch-minInStep >= length {
				from = at - step
				length = n
			}
		}
		if length == 0 {
			at += 1 + (at-written)/128*2 // hurry through data that does not compress
			continue
		}
		for at > written && from > 0 && window[at-1] == window[from-1] {
			at--
			from--
			length++
		}
		patch = appendLiteral(patch, window[written:at])
		switch distance := at - from; {
		case distance == step:
			patch = binary.AppendUvarint(patch, uint64(4*length+inStep))
		case from < baseEnd:
			patch = binary.AppendVarint(binary.AppendUvarint(patch, uint64(4*length+newStep)), int64(distance-step))
			step = distance
		default:
			patch = binary.AppendVarint(binary.AppendUvarint(patch, uint64(4*length+nearby)), int64(distance))
		}
		e.fromBase += max(0, min(length, baseEnd-from))
		at += length
		written = at
	}
	return appendLiteral(patch, window[written:])
}

// appendLiteral appends a literal. Digests and container IDs are much of a patch, and take half their length.
func appendLiteral(patch, literal []byte) []byte {
	const minDigits = 16
	isDigit := func(c byte) bool { return c-'0' < 10 || c-'a' < 6 }
	for at := minDigits - 1; at < len(literal); at += minDigits {
		begin, end := at, at
		for end < len(literal) && isDigit(literal[end]) {
			end++
		}
		for begin > 0 && isDigit(literal[begin-1]) {
			begin--
		}
		if n := (end - begin) / 2; 2*n >= minDigits {
			patch = binary.AppendUvarint(appendSized(patch, literal[:begin]), uint64(4*n+hexadecimal))
			patch, _ = hex.AppendDecode(patch, literal[begin:][:2*n]) // they are digits
			literal = literal[begin+2*n:]
			at = -1
		}
	}
	return appendSized(patch, literal)
}

// appendSized appends the length of b, and b.
func appendSized(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// hashFactor is 2⁶⁴ divided by the golden ratio, for multiplicative hashing.
const hashFactor = 0x9E3779B97F4A7C15

func loadWord(b []byte, at int) uint64 { return binary.LittleEndian.Uint64(b[at : at+8]) }

// commonPrefix returns the number of equal first bytes. b is at least as long as a.
func commonPrefix(a, b []byte) (n int) {
	for n+64 <= len(a) && string(a[n:n+64]) == string(b[n:n+64]) {
		n += 64
	}
	for ; n+8 <= len(a); n += 8 {
		if diff := loadWord(a, n) ^ loadWord(b, n); diff != 0 {
			return n + bits.TrailingZeros64(diff)/8
		}
	}
	for n < len(a) && a[n] == b[n] {
		n++
	}
	return n
}
