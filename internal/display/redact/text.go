package redact

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"html"
	"math/bits"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"
)

// Text replaces the values of Secrets in a text. The search is a best effort. It
// finds values of at least six bytes and their parts: lines, strings in JSON,
// values of settings, and passwords in URLs. They may be escaped for Go, JSON,
// URLs, HTML or a shell. Call Text before a text is cut. A text that is too
// expensive to search is replaced by Withheld.
func Text(text string, secrets ...map[string]any) string { return TextFunc(secrets...)(text) }

// TextFunc returns a function like Text for several texts. It prepares the
// search once, at its first call. The function is safe for concurrent use.
func TextFunc(secrets ...map[string]any) func(text string) string {
	if sizeOfValues(secrets) > maxValueBytes {
		return withhold
	}

	search := sync.OnceValue(func() *patterns {
		var values []string
		for _, secret := range secrets {
			values = append(values, encodedAndDecodedValues(secret)...)
		}
		return patternsOf(values)
	})
	return func(text string) string {
		if len(text) < shortestLeak {
			return text
		}
		return search().maskMatches(text)
	}
}

// maxValueBytes bounds the values that TextFunc prepares a search for, as they
// are written in JSON.
const maxValueBytes = 512 << 10

func sizeOfValues(secrets []map[string]any) (size int) {
	for _, secret := range secrets {
		for _, field := range [...]string{"data", "stringData"} {
			values, _ := secret[field].(map[string]any)
			for _, value := range values {
				written, _ := value.(string)
				size += len(written)
			}
		}
	}
	return size
}

// withhold replaces a text by Withheld, unless it is too short to contain a
// value. It keeps a final newline.
func withhold(text string) string {
	if len(text) < shortestLeak {
		return text
	}
	return Withheld + text[len(strings.TrimSuffix(text, "\n")):]
}

// patterns is the set of texts to search for. The time of a search does not
// depend on their number.
//
// For example, the value "token=hunter22" adds itself and its part "hunter22" as
// pieces. The latter sets bit 8 of lengths["hunter"]. A search looks up the six
// bytes at each position of a text in lengths. In "bad hunter22!" it finds
// "hunter", so it looks up eight bytes in pieces, and gives "bad REDACTED!".
type patterns struct {
	// pieces have shortestLeak to pieceSize bytes.
	pieces map[string]bool
	// lengths has an entry for the first shortestLeak bytes of each piece. Bit n
	// is set if such a piece has n bytes.
	lengths map[string]uint64
	// split has the texts whose parts were added.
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
	// lookupsPerByte limits the search of a text. A text with all kinds of
	// escapes needs 31.
	lookupsPerByte = 40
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
		if raw := []byte(value); len(raw) <= 4<<10 {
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
		text = append(strconv.AppendInt(text, int64(b), 10), ' ')
	}
	return strings.TrimSpace(string(text))
}

// add adds pieces that cover a text. The last two may overlap.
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

	// A single line may be a setting, or contain a URL with a password.
	p.add(value)
	for _, part := range [...]*regexp.Regexp{setting, urlPassword} {
		if len(value) > 4<<10 {
			break // its pieces are enough
		}
		if match := part.FindStringSubmatch(value); match != nil {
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

// maskMatches puts one Mask in the place of matches that overlap or touch. If
// the search is too expensive, it withholds the text.
func (p *patterns) maskMatches(text string) string {
	if len(p.pieces) == 0 {
		return text
	}

	plain := unescapedText{text, make([]int, len(text)+1)}
	for i := range plain.origin {
		plain.origin[i] = i
	}

	// Escapes may be nested, as for a URL inside JSON.
	const escapeLevels = 2
	hidden := make([]bool, len(text))
	s := textSearch{patterns: p, hidden: hidden, budget: lookupsPerByte * len(text)}
	s.markMatches(plain, escapeLevels)
	if s.budget < 0 {
		return withhold(text)
	}

	var out strings.Builder
	for i := range len(text) {
		if !hidden[i] {
			out.WriteByte(text[i])
		} else if i == 0 || !hidden[i-1] {
			out.WriteString(Mask)
		}
	}
	return out.String()
}

// textSearch is the search of one text.
type textSearch struct {
	*patterns
	hidden []bool // for each byte of the text
	budget int    // the look-ups that are left; below 0 the search is given up
}

// markMatches finds the matches in d, and marks the bytes of the original text
// that they come from. It then decodes up to depth levels of escapes, and
// searches those results too.
func (s *textSearch) markMatches(d unescapedText, depth int) {
	marked := 0 // the end of the marked original bytes
	for start := 0; start+shortestLeak <= len(d.text); start++ {
		if s.budget < 0 {
			return
		}
		end := d.origin[start+s.longestPiece(d.text[start:])]
		for i := max(marked, d.origin[start]); i < end; i++ {
			s.hidden[i] = true
		}
		marked = max(marked, end)
	}

	if depth == 0 {
		return
	}
	for _, e := range escapings {
		if next := e.decode(d); next.text != d.text {
			s.markMatches(next, depth-1)
		}
	}
}

// longestPiece returns the length of the longest piece with which text begins, or 0.
func (s *textSearch) longestPiece(text string) int {
	s.budget--
	lengths := s.lengths[text[:shortestLeak]]
	for lengths != 0 {
		length := bits.Len64(lengths) - 1
		lengths &^= 1 << length
		if length > len(text) {
			continue
		}
		s.budget--
		if s.pieces[text[:length]] {
			return length
		}
	}
	return 0
}

// unescapedText is a text in which some escapes have been decoded. For example,
// "a%20b" becomes the text "a b" with the origins 0, 1, 4 and 5.
type unescapedText struct {
	text   string
	origin []int // for each byte and for the end: the offset in the original text
}

// escapeScheme is a way to write special characters. Encoders differ in which
// characters they escape, so the search decodes the text instead of encoding the
// values.
type escapeScheme struct {
	escape   *regexp.Regexp
	unescape func(string) string
}

var escapings = [...]escapeScheme{
	// Strings of Go and JSON. A surrogate pair counts as one escape.
	{
		regexp.MustCompile(`\\(u[dD][89abAB]\w\w\\u\w{4}|u\w{4}|U\w{8}|x\w\w|[0-7]{3}|.)`),
		unescapeBackslash,
	},

	// URLs. A plus stands for itself in a path, and for a space in a query.
	{regexp.MustCompile(`%[[:xdigit:]]{2}`), unescapeURL},
	{regexp.MustCompile(`%[[:xdigit:]]{2}|\+`), unescapeURL},

	// HTML entities.
	{regexp.MustCompile(`&#?\w+;`), html.UnescapeString},

	// A single quote within single quotes, as in a shell or YAML.
	{regexp.MustCompile(`'\\''|'"'"'|''`), func(string) string { return "'" }},
}

// decode returns d with all escapes of this scheme decoded.
func (e escapeScheme) decode(d unescapedText) unescapedText {
	matches := e.escape.FindAllStringIndex(d.text, -1)
	if matches == nil {
		return d
	}

	var text strings.Builder
	origin := make([]int, 0, len(d.origin))
	end := 0
	for _, match := range matches {
		text.WriteString(d.text[end:match[0]] + e.unescape(d.text[match[0]:match[1]]))
		origin = append(origin, d.origin[end:match[0]]...)

		// All bytes that an escape stands for have their origin at its start.
		for len(origin) < text.Len() {
			origin = append(origin, d.origin[match[0]])
		}
		end = match[1]
	}
	return unescapedText{text.String() + d.text[end:], append(origin, d.origin[end:]...)}
}

// unescapeBackslash decodes an escape of Go or JSON. From any other escape, it
// just removes the backslash.
func unescapeBackslash(escape string) string {
	quoted := `"` + escape + `"`
	text, err := strconv.Unquote(quoted)
	if err != nil && json.Unmarshal([]byte(quoted), &text) != nil {
		return escape[1:]
	}
	return text
}

func unescapeURL(escape string) string {
	text, _ := url.QueryUnescape(escape) // the expressions match only valid escapes
	return text
}

// Error is an error whose text has no values of Secrets. The first call of Text
// may take milliseconds.
type Error struct {
	Cause error
	Text  func() string
}

func (e *Error) Error() string { return e.Text() }

func (e *Error) Unwrap() error { return e.Cause }
