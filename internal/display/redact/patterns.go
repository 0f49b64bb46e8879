package redact

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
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

	// split holds the values whose parts were already added. Like splitBudget,
	// it is used only while patternsOf runs.
	split map[string]bool
	// splitBudget is the number of bytes that may still be split for the current
	// value.
	splitBudget int
}

const (
	// pieceSize is the length in bytes of the pieces into which a long value is
	// divided. They match even if a program has truncated or wrapped the value.
	// It must be below 64, the number of bits in an entry of lengths.
	pieceSize = 32
	// splitsPerByte limits how often the bytes of a value are split. Parts have
	// parts, as in a=b=c=d.
	splitsPerByte = 16
	// maxShortValue is the length in bytes up to which a value is also added in
	// other encodings, and a line is examined for a setting or a password.
	maxShortValue = 4 << 10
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

// decimalBytes returns bytes as fmt prints them, without the brackets.
func decimalBytes(raw []byte) string {
	var text []byte
	for _, b := range raw {
		text = strconv.AppendInt(text, int64(b), 10)
		text = append(text, ' ')
	}
	return strings.TrimSpace(string(text))
}

// add adds pieces that cover a text. The last two may overlap, because a short
// remainder would be too short to search for, or would match harmless text.
func (p *patterns) add(text string) {
	text = strings.Trim(text, "\r\n")
	for end := pieceSize; end < len(text); end += pieceSize {
		p.addPiece(text[end-pieceSize : end])
	}
	p.addPiece(text[max(0, len(text)-pieceSize):])
}

// addPiece adds a piece without the newlines around it, so that masking a match
// does not join two lines.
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

// addWithParts adds a value and, while splitBudget lasts, the parts of it that a
// program might print on their own.
func (p *patterns) addWithParts(value string) {
	if len(value) < shortestLeak || p.split[value] {
		return
	}
	p.add(value)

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
		return // its pieces are enough
	}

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
