package redact

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gocampus/hark/internal/display/ansi"
)

// patterns is the set of strings that would reveal a Secret if they were
// printed. patternsOf builds it, and maskMatches searches a text for it. The
// strings are indexed by their first bytes, so a search need not try them all.
//
// For example, the value "token=hunter22" adds itself and its part "hunter22"
// as pieces. The latter sets bit 8 of lengths["hunter"]. A search looks up the
// six bytes at each position of a text in lengths. In "bad hunter22!" it finds
// "hunter", so it looks up eight bytes in pieces, and returns "bad REDACTED!".
type patterns struct {
	// pieces holds the strings, each of shortestLeak to pieceSize bytes.
	pieces map[string]bool
	// lengths has an entry for the first shortestLeak bytes of each piece. Bit n
	// is set if such a piece has n bytes.
	lengths map[string]uint64

	// split holds the values that addWithParts has already split into parts, so
	// that it does not split them again.
	split map[string]bool
	// examined is the total length of the lines that addLine has examined.
	examined int
	// splitBudget is the number of bytes that addWithParts may still split.
	// patternsOf resets it for each value.
	splitBudget int
}

const (
	// pieceSize is the length in bytes of the pieces into which a long value is
	// divided. They match even if a program has truncated or wrapped the value.
	// It must be below 64, the number of bits in an entry of lengths.
	pieceSize = 32
	// splitsPerByte limits the work of splitting a value to this multiple of its
	// length. A limit is needed because parts have parts: a=b=c=d contains the
	// setting b=c=d, which contains c=d, so the work could grow quadratically.
	splitsPerByte = 16
	// maxShortValue is the length in bytes up to which a value is also added in
	// other encodings, and a line is examined for a setting or a password.
	maxShortValue = 4 << 10
)

// These limit the work for all values together. Beyond either of them, the
// patterns stay incomplete, and every text is withheld.
const (
	// maxParts limits patterns.split. A line such as key=value has two parts, so
	// it is enough for 8,000 settings.
	maxParts = 16 << 10
	// maxExamined limits patterns.examined, because the regular expressions are
	// slow. It is twice the size of the largest Secret, for lines and their values.
	maxExamined = 2 << 20
)

// patternsOf returns the patterns for the values, their parts, and the encodings
// in which programs usually print bytes.
func patternsOf(values []string) *patterns {
	p := &patterns{
		pieces:  map[string]bool{},
		lengths: map[string]uint64{},
		split:   map[string]bool{},
	}

	for _, value := range values {
		if p.isIncomplete() {
			break
		}

		p.splitBudget = splitsPerByte * len(value)
		p.addWithParts(value)
		if raw := []byte(value); len(raw) <= maxShortValue {
			p.add(base64.RawStdEncoding.EncodeToString(raw))
			p.add(base64.RawURLEncoding.EncodeToString(raw))
			p.add(hex.EncodeToString(raw))
			p.add(decimalBytes(raw))
		}
	}
	return p
}

// isIncomplete reports whether the values were too expensive to split. Some
// patterns are then missing, so a search cannot show that a text is harmless.
func (p *patterns) isIncomplete() bool {
	return len(p.split) > maxParts || p.examined > maxExamined
}

// decimalBytes returns raw as fmt prints a []byte with %v, but without the
// brackets, such as "104 105".
func decimalBytes(raw []byte) string {
	var text []byte
	for _, b := range raw {
		text = strconv.AppendInt(text, int64(b), 10)
		text = append(text, ' ')
	}
	return strings.TrimSpace(string(text))
}

// add divides a text into pieces of pieceSize bytes, and adds them. A shorter
// text is a single piece. The last piece is taken from the end of the text and
// may overlap the one before it, because the mere remainder could be too short
// to search for, or could match harmless text.
func (p *patterns) add(text string) {
	text = strings.Trim(text, "\r\n")
	for end := pieceSize; end < len(text); end += pieceSize {
		p.addPiece(text[end-pieceSize : end])
	}
	p.addPiece(text[max(0, len(text)-pieceSize):])
}

// addPiece adds a piece, unless it is shorter than shortestLeak. It first trims
// the newlines around the piece, so that masking a match does not join two
// lines.
func (p *patterns) addPiece(piece string) {
	piece = strings.Trim(piece, "\r\n")
	if len(piece) >= shortestLeak {
		p.pieces[piece] = true
		p.lengths[piece[:shortestLeak]] |= 1 << len(piece)
	}
}

var (
	// setting captures the value in a line such as key=value or "key": "value".
	setting = regexp.MustCompile(`^[\w .@"-]+[:=]\s*["']?(.*?)["']?,?$`)

	// urlPassword captures the password in user:password@host.
	urlPassword = regexp.MustCompile(`:([^:/@\s]+)@`)
)

// addWithParts adds a value and, while splitBudget lasts, the parts of it that
// a program might print on their own. For example, a value may be a
// configuration file, of which an error message quotes one line or only the
// password.
func (p *patterns) addWithParts(value string) {
	if len(value) < shortestLeak || p.split[value] {
		return
	}
	if p.isIncomplete() {
		return
	}
	p.add(value)

	// A binary value may contain what a text loses before it is searched.
	if stripped := ansi.Strip(value); stripped != value {
		p.add(stripped)
	}

	if len(value) > p.splitBudget {
		return
	}
	p.splitBudget -= len(value)
	p.split[value] = true

	// The value may wrap others, in JSON or in base64.
	var document any
	if json.Unmarshal([]byte(value), &document) == nil {
		p.addStrings(document)
	}
	if decoded, err := base64.StdEncoding.DecodeString(value); err == nil && utf8.Valid(decoded) {
		p.addWithParts(string(decoded))
	}

	// Split a text into its lines, and a single line into its parts.
	value = strings.TrimSpace(value)
	if strings.Contains(value, "\n") {
		for line := range strings.Lines(value) {
			p.addWithParts(strings.TrimSpace(line))
		}
		return
	}

	p.addLine(value)
}

// addLine adds a single line, and the value of a setting or the password of a
// URL in it.
func (p *patterns) addLine(line string) {
	p.add(line)
	if len(line) > maxShortValue {
		return // too long to examine, but its pieces still match
	}

	p.examined += len(line)
	for _, part := range [...]*regexp.Regexp{setting, urlPassword} {
		if match := part.FindStringSubmatch(line); match != nil {
			p.addWithParts(match[1])
		}
	}
}

// addStrings adds all string values in a decoded JSON document, with their parts.
func (p *patterns) addStrings(document any) {
	switch document := document.(type) {
	case string:
		p.addWithParts(document)
	case []any:
		for _, element := range document {
			p.addStrings(element)
		}
	case map[string]any:
		for _, field := range document {
			p.addStrings(field)
		}
	}
}
