package wire

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/gocampus/hark/internal/testing/randtest"
)

// tokens are valid and invalid tokens of JSON.
var tokens = strings.Split("{ } [ ] , : \"\" \"a\" \"kind\" \"a\\n\" \"\\u00e9\" \"\\x\" \"é\" \"a \x01 "+
	"0 -0 7 -12 01 - 1.5 1. 2e3 1e 300 true false null tru nulls x", " ")

// randomJSON writes a value. Sometimes it writes other tokens, so the result may be invalid.
func randomJSON(r *rand.Rand, b *bytes.Buffer, depth int) {
	space := func() {
		if r.IntN(30) == 0 {
			b.WriteString([]string{" ", "\n", "\t \r"}[r.IntN(3)])
		}
	}
	space()
	defer space()

	kind := r.IntN(8)
	switch {
	case r.IntN(12) == 0:
		for range 1 + r.IntN(3) {
			b.WriteString(tokens[r.IntN(len(tokens))])
		}
	case depth == 0 || kind < 4:
		b.WriteString([]string{
			`"a"`, `"a long \"text\" of more than eight bytes"`, `"plain text"`,
			"0", "-17", "1.5e-3", "true", "false", "null", `""`,
		}[r.IntN(10)])
	case kind < 6:
		b.WriteByte('{')
		space()
		for i := range r.IntN(4) {
			if i > 0 {
				b.WriteByte(',')
			}
			space()
			fmt.Fprintf(b, `"%s"`, strings.Repeat("k", r.IntN(12)))
			space()
			b.WriteByte(':')
			randomJSON(r, b, depth-1)
		}
		b.WriteByte('}')
	default:
		b.WriteByte('[')
		space()
		for i := range r.IntN(4) {
			if i > 0 {
				b.WriteByte(',')
			}
			randomJSON(r, b, depth-1)
		}
		b.WriteByte(']')
	}
}

// nestedJSON writes nested objects and arrays. Sometimes it closes one with the wrong bracket.
func nestedJSON(r *rand.Rand, b *bytes.Buffer, depth int) {
	var ends []byte
	for range depth {
		if r.IntN(2) == 0 {
			b.WriteString([]string{`{"a":`, `{"a":{},"b":`, `{"a":[[]],"b":`}[r.IntN(3)])
			ends = append(ends, '}')
		} else {
			b.WriteString([]string{"[", "[{},", `[1,{"a":[]},`}[r.IntN(3)])
			ends = append(ends, ']')
		}
	}

	b.WriteString([]string{"0", "{}", "[]", `"a"`}[r.IntN(4)])
	for i := range ends {
		if end := ends[depth-1-i]; r.IntN(500) != 0 {
			b.WriteByte(end)
		} else {
			b.WriteByte('}' + ']' - end) // the wrong bracket
		}
	}
}

// skip has a fast path for buffered bytes. The slow path reads the same text byte by byte. Both must
// give the same result.
func TestSkip_fastPathAgreesWithTheSlowPath(t *testing.T) {
	r := randtest.New(t)
	good, hops := 0, 0
	for i := range 20_000 {
		var b bytes.Buffer
		if i%50 == 0 {
			nestedJSON(r, &b, 1+r.IntN(300))
		} else {
			randomJSON(r, &b, 6)
		}
		valid := json.Valid(b.Bytes())
		b.WriteString(",") // ends a number
		text := b.Bytes()

		// The walking scanner takes the slow path, and the hopping one may take
		// the fast path.
		walking := newStreamScanner(iotest.OneByteReader(bytes.NewReader(text)), len(text))
		walked := walking.skipValue()
		hopping := scanner{buf: text}
		hopped := hopping.skipValue()
		at := walking.base + int64(walking.pos)
		if hopped != walked || int64(hopping.pos) != at ||
			hopping.depth != walking.depth || errorOf(&hopping) != errorOf(&walking) {
			t.Fatalf("skip of %q: %t at %d of depth %d, %s\nwalking: %t at %d of depth %d, %s", text,
				hopped, hopping.pos, hopping.depth, errorOf(&hopping),
				walked, at, walking.depth, errorOf(&walking))
		}

		// The text is valid JSON only if nothing but the added comma is left.
		if hopped {
			hopping.seekToken()
		}
		if all := hopped && hopping.pos == len(text)-1; all != valid {
			t.Fatalf("skip of %q: %t up to %d, %s; json.Valid says %t",
				text, hopped, hopping.pos, errorOf(&hopping), valid)
		}

		if hopped {
			good++
		}
		if whole := (&scanner{buf: text}); whole.fastSkip(0) && whole.depth == 0 {
			hops++
		}
	}

	if good < 5_000 || good > 18_000 || hops < 2_000 {
		t.Errorf("%d of 20,000 are valid, %d used only the fast path; want some of each", good, hops)
	}
}

// errorOf returns the offset and text of a scanner's error. The text does not depend on the path.
func errorOf(s *scanner) string {
	if err, ok := s.err.(*Error); ok {
		what := strings.Replace(err.What,
			"stream ends inside a JSON value", "JSON text ends inside a value", 1)
		return fmt.Sprintf("%d: %s", err.Offset, what)
	}
	return fmt.Sprint(s.err)
}
