package wire

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"math/bits"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// A patch describes an object by its differences from a similar object, its
// base. A Compactor stores objects in this form. It is a kind of LZ77: the base
// is put into a buffer, the window, and the patch appends the object to it. The
// patch consists of literals, which are bytes that it holds itself, and of
// matches, which repeat earlier bytes of the window. For example:
//
//	base     name=web-1;image=nginx     (22 bytes)
//	object   name=web-22;image=nginx
//
//	patch               appends
//	0                   an empty literal
//	4×9+inStep          "name=web-", from 22 bytes back
//	2 '2' '2'           the literal "22"
//	4×12+newStep, +1    ";image=nginx", from 23 bytes back
//	0                   an empty literal
//
// Literals alternate with matches, and a patch ends after a literal:
//
//	uvarint   the length of a literal
//	…         the literal
//	uvarint   4 × the length of a match, + its mode
//	varint    the match's argument, if the mode has one
//
// A match repeats the bytes that lie at some distance before the end of the
// window. The distance to the corresponding place in the base is called the
// step. It stays the same until a field is longer or shorter than in the base,
// so most matches need not state their distance. In the example, the longer
// name raises the step from 22 to 23.
const (
	// inStep is the mode of a match whose distance is the step.
	inStep = iota

	// newStep is like inStep, but first adds its argument to the step.
	newStep

	// nearby is for a match that begins after the base, such as a repetition
	// within the object itself. Its argument is the distance, and the step does
	// not change.
	nearby

	// hexadecimal takes the place of a match. As many bytes follow as the length
	// says, and each stands for two hexadecimal digits.
	hexadecimal
)

// The mode of a match is in the lowest bits of its number.
const (
	modeBits = 2
	modeMask = 1<<modeBits - 1
)

// appendPatched applies a patch, and appends the resulting size bytes to the
// window. The base begins at window[baseAt]. From there on, the window must
// hold the same bytes that preceded the object when appendPatch made the patch.
// The patch is not validated.
func appendPatched(window []byte, baseAt int, patch []byte, size int) []byte {
	end := len(window)
	step := end - baseAt
	window = slices.Grow(window, size)[:end+size]

	for at := 0; ; {
		var literal, match, argument int

		// Copy a literal, which may be the end of the patch.
		literal, at = readUvarint(patch, at)
		if literal > 0 {
			end += copy(window[end:], patch[at:at+literal])
		}
		at += literal
		if at == len(patch) {
			return window
		}

		// A match follows, or else packed digits.
		match, at = readUvarint(patch, at)
		length := match >> modeBits
		mode := match & modeMask
		if mode == hexadecimal {
			end += hex.Encode(window[end:], patch[at:][:length])
			at += length
			continue
		}

		distance := step
		if mode != inStep {
			argument, at = readUvarint(patch, at)
			distance = int(protowire.DecodeZigZag(uint64(argument)))
			if mode == newStep {
				step += distance
				distance = step
			}
		}

		// A match that is longer than its distance repeats its own output, and
		// takes more than one copy.
		for from, to := end-distance, end+length; end < to; {
			end += copy(window[end:to], window[from:end])
		}
	}
}

// readUvarint returns the number at b[at:], and the position after it. Unlike
// binary.Uvarint it checks nothing, so it is only for bytes that this package
// has written.
func readUvarint(b []byte, at int) (n, next int) {
	for shift := uint(0); ; shift += 7 {
		c := b[at]
		n |= int(c&0x7f) << (shift % 64) // % spares the check for an oversized shift
		at++
		if c < 0x80 {
			return n, at
		}
	}
}

const (
	minInStep = 4 // the shortest match without an argument
	minMatch  = 6 // the shortest other match

	// The distances between the indexed positions of a base: see effort.
	stride       = 4
	sparseStride = 64

	// maxProbes limits the search for one patch, because anybody can write data
	// that is slow to search.
	maxProbes = 1 << 17
)

// effort limits the work of making a patch. Less of it can only make the patch longer.
type effort struct {
	// dense is the length of the prefix of the base that is indexed with stride. The rest
	// is indexed with sparseStride, so that only long matches are sure to be found there.
	dense int

	// probes is the number of positions after which the rest of the object becomes a literal.
	probes int
}

// fullEffort is for an object that may differ from its base anywhere.
var fullEffort = effort{dense: math.MaxInt, probes: maxProbes}

// patchEncoder makes patches. It is not safe for concurrent use.
type patchEncoder struct {
	// positions is a hash table from minMatch bytes to a place in the window
	// where they occur. Entries overwrite each other, so each is only a hint.
	positions []uint32

	// fromBase is the number of bytes that the last patch copies from its base.
	fromBase int
}

// resetPositions empties the hash table, and returns the number of bits in its
// indexes. It gets about as many entries as are wanted, but from 2⁸ to 2¹⁸.
func (e *patchEncoder) resetPositions(wanted int) (width int) {
	width = min(max(bits.Len(uint(wanted))-1, 8), 18)
	e.positions = slices.Grow(e.positions[:0], 1<<width)[:1<<width]
	clear(e.positions)
	return width
}

// appendPatch appends a patch that makes the object from the bytes before it:
//
//	window   | base | labels and identity | object |
//	         0      baseEnd               start
//
// It is greedy: at each position it takes the better of two candidates for a
// match. The loop may run for every byte, so its steps are written inline.
func (e *patchEncoder) appendPatch(patch, window []byte, baseEnd, start int, limit effort) []byte {
	dense := min(limit.dense, len(window))
	width := e.resetPositions(dense + (len(window)-dense)/(sparseStride/stride))
	positions := e.positions
	e.fromBase = 0

	// The search compares words of eight bytes. They are little-endian, so
	// these shifts to the left keep only their first minMatch or minInStep
	// bytes.
	const matchShift = 64 - 8*minMatch
	const inStepShift = 64 - 8*minInStep

	// slot returns the entry of the hash table for a word. The % spares the check
	// for an oversized shift.
	slot := func(word uint64) *uint32 {
		hash := (word << matchShift) * hashFactor
		return &positions[hash>>(uint(64-width)%64)]
	}

	// Index what precedes the object. A word is eight bytes, so last is the
	// last position at which one can be loaded.
	last := len(window) - 8
	for at := min(start-1, last); at >= 0; {
		*slot(loadWord(window, at)) = uint32(at)
		if dense < at && at < baseEnd {
			at -= sparseStride
		} else {
			at -= stride
		}
	}

	// The patch so far covers window[start:written].
	written := start
	step := start

	// Without a base, labels or identity, start is 0. The first byte then has
	// nothing to match, and there is no step.
	for at, probes := max(start, 1), 0; at <= last && probes < limit.probes; probes++ {
		// The first candidate for a match comes from the table. Its bytes are
		// compared, because the slot may be empty or belong to another word.
		word := loadWord(window, at)
		position := slot(word)
		from := int(*position)
		length := 0
		*position = uint32(at)
		if from != at-step && (word^loadWord(window, from))<<matchShift == 0 {
			length = commonPrefix(window[at:], window[from:])
		}

		// The second candidate is the corresponding place in the base, which is
		// step bytes back. A match there needs no argument, so it wins even if
		// it is a little shorter.
		if step > 0 && (word^loadWord(window, at-step))<<inStepShift == 0 {
			if n := commonPrefix(window[at:], window[at-step:]); n+minMatch-minInStep >= length {
				from = at - step
				length = n
			}
		}

		// The longer nothing matches, the more positions are skipped, to get
		// quickly through data that does not compress.
		if length == 0 {
			at += 1 + (at-written)/128*2
			continue
		}

		// Not every position is indexed or probed, so the match may begin earlier.
		for at > written && from > 0 && window[at-1] == window[from-1] {
			at--
			from--
			length++
		}

		// Write the bytes that did not match, and then the match.
		patch = appendLiteral(patch, window[written:at])
		switch distance := at - from; {
		case distance == step:
			patch = binary.AppendUvarint(patch, uint64(length<<modeBits+inStep))
		case from < baseEnd:
			patch = binary.AppendUvarint(patch, uint64(length<<modeBits+newStep))
			patch = binary.AppendVarint(patch, int64(distance-step))
			step = distance
		default:
			patch = binary.AppendUvarint(patch, uint64(length<<modeBits+nearby))
			patch = binary.AppendVarint(patch, int64(distance))
		}

		// Count only the bytes that come from the base. A match may begin after
		// the base, or run past its end.
		e.fromBase += max(0, min(length, baseEnd-from))
		at += length
		written = at
	}

	return appendLiteral(patch, window[written:])
}

// isHexDigit has only lower case, because that is what hex.Encode restores. It is a table
// because a processor cannot predict whether the next byte of a digest is a letter.
var isHexDigit = func() (table [256]bool) {
	for _, c := range "0123456789abcdef" {
		table[c] = true
	}
	return table
}()

// appendLiteral appends a literal to a patch. It packs long runs of hexadecimal
// digits into half their length, because digests and container IDs make up much
// of a patch.
func appendLiteral(patch, literal []byte) []byte {
	const minDigits = 16

	// It is enough to look around every minDigits-th byte, because a run that
	// is long enough must include one of them.
	for at := minDigits - 1; at < len(literal); at += minDigits {
		begin := at
		end := at
		for end < len(literal) && isHexDigit[literal[end]] {
			end++
		}
		for begin > 0 && isHexDigit[literal[begin-1]] {
			begin--
		}

		if n := (end - begin) / 2; 2*n >= minDigits {
			patch = appendSized(patch, literal[:begin])
			patch = binary.AppendUvarint(patch, uint64(n<<modeBits+hexadecimal))
			patch, _ = hex.AppendDecode(patch, literal[begin:][:2*n]) // they are digits

			// Start over with the rest of the literal.
			literal = literal[begin+2*n:]
			at = -1 // the loop adds minDigits, which gives the initial value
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

// loadWord returns the eight bytes at b[at:] as a little-endian number.
func loadWord(b []byte, at int) uint64 { return binary.LittleEndian.Uint64(b[at : at+8]) }

// commonPrefix returns the length of the common prefix of a and b. b must be at
// least as long as a.
func commonPrefix(a, b []byte) (n int) {
	// Narrow the difference down by blocks, then by words, and then by bytes.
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
