package redact

import (
	"encoding/json"
	"html"
	"math/bits"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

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
