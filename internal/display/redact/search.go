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

// This file searches a text for the values of Secrets, even if they are
// escaped. It decodes the escapes, and remembers where each byte came from. The
// strings to search for are in a patterns, which patterns.go builds.
//
// For example, the value "open sesame" does not occur in "pw=open%20sesame&x".
// It does occur at [3:14] of the decoded text "pw=open sesame&x". These bytes
// came from [3:16] of the original, so the result is "pw=REDACTED&x".

// Limits of the search of one text.
const (
	// escapeLevels is how deeply escapes may be nested. A URL inside JSON has
	// two levels.
	escapeLevels = 2
	// lookupsPerByte limits the map lookups for each byte of the text, so that a
	// crafted Secret cannot make the search arbitrarily slow. The limit leaves
	// room for the normal case: with the five escapeSchemes and two levels, up to
	// 1 + 5 + 25 versions of the text are searched, each with about one lookup
	// per byte.
	lookupsPerByte = 40
)

// mayOccurIn reports whether text contains one of the patterns, or is too
// expensive to search.
func (p *patterns) mayOccurIn(text string) bool { return p.maskMatches(text) != text }

// maskMatches returns text with the matches replaced by TextMask. If the search
// exceeds its budget or lacks some patterns, it may miss a match, so the whole
// text is replaced by Withheld.
func (p *patterns) maskMatches(text string) string {
	if p.isIncomplete() {
		return withhold(text)
	}
	if len(p.pieces) == 0 {
		return text
	}

	// Before any escape is decoded, each byte is its own origin.
	original := unescapedText{text: text, origin: make([]int, len(text)+1)}
	for i := range original.origin {
		original.origin[i] = i
	}

	search := textSearch{
		patterns: p,
		hidden:   make([]bool, len(text)),
		budget:   lookupsPerByte * len(text),
	}
	search.markMatches(original, escapeLevels)
	if search.budget < 0 {
		return withhold(text)
	}
	return maskHidden(text, search.hidden)
}

// maskHidden returns text with one TextMask for each run of hidden bytes.
func maskHidden(text string, hidden []bool) string {
	var out strings.Builder
	for i := range len(text) {
		if !hidden[i] {
			out.WriteByte(text[i])
		} else if i == 0 || !hidden[i-1] {
			out.WriteString(TextMask)
		}
	}
	return out.String()
}

// textSearch is the state of one call of maskMatches.
type textSearch struct {
	*patterns
	// hidden[i] is set if byte i of the original text belongs to a match.
	hidden []bool
	// budget is the number of lookups that are left. If it is negative, the
	// search gave up, and hidden may be incomplete.
	budget int
}

// markMatches finds the matches in input, and marks the bytes of the original
// text that they come from. It then decodes up to depth levels of escapes, and
// searches those results too.
func (s *textSearch) markMatches(input unescapedText, depth int) {
	// Try every position, even within a match, because matches may overlap.
	// Without a match the length is 0, and nothing is marked.
	marked := 0 // the end of the last match, up to which no byte needs marking again
	for start := 0; start+shortestLeak <= len(input.text); start++ {
		if s.budget < 0 {
			return
		}
		length := s.matchPrefix(input.text[start:])
		end := input.origin[start+length]
		for i := max(marked, input.origin[start]); i < end; i++ {
			s.hidden[i] = true
		}
		marked = max(marked, end)
	}

	if depth == 0 {
		return
	}
	for _, scheme := range escapeSchemes {
		if next := scheme.decode(input); next.text != input.text {
			s.markMatches(next, depth-1)
		}
	}
}

// matchPrefix returns the length of the longest pattern with which text begins,
// or 0. It charges its lookups to the budget. text must have at least
// shortestLeak bytes.
func (s *textSearch) matchPrefix(text string) int {
	s.budget--
	lengths := s.lengths[text[:shortestLeak]]

	// Bit n of lengths is set if a pattern of n bytes begins like text. Try the
	// highest bit first, to find the longest match.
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
	escape   *regexp.Regexp      // matches one escape
	unescape func(string) string // decodes such a match
}

// escapeSchemes lists the ways in which a program may have escaped a value
// before printing it. lookupsPerByte depends on their number.
var escapeSchemes = [...]escapeScheme{
	// Strings of Go and JSON. A surrogate pair counts as one escape.
	{
		escape:   regexp.MustCompile(`\\(u[dD][89abAB]\w\w\\u\w{4}|u\w{4}|U\w{8}|x\w\w|[0-7]{3}|.)`),
		unescape: unescapeBackslash,
	},

	// URLs. A plus stands for itself in a path, and for a space in a query.
	{escape: regexp.MustCompile(`%[[:xdigit:]]{2}`), unescape: unescapeURL},
	{escape: regexp.MustCompile(`%[[:xdigit:]]{2}|\+`), unescape: unescapeURL},

	// HTML entities.
	{escape: regexp.MustCompile(`&#?\w+;`), unescape: html.UnescapeString},

	// A single quote within single quotes, as in a shell or YAML.
	{escape: regexp.MustCompile(`'\\''|'"'"'|''`), unescape: func(string) string { return "'" }},
}

// decode returns input with all escapes of this scheme decoded.
func (e escapeScheme) decode(input unescapedText) unescapedText {
	matches := e.escape.FindAllStringIndex(input.text, -1)
	if matches == nil {
		return input
	}

	var text strings.Builder
	origin := make([]int, 0, len(input.origin))
	done := 0 // input.text[:done] is decoded
	for _, match := range matches {
		start := match[0]
		end := match[1]
		text.WriteString(input.text[done:start])
		origin = append(origin, input.origin[done:start]...)

		// All bytes that an escape stands for have their origin at its start.
		text.WriteString(e.unescape(input.text[start:end]))
		for len(origin) < text.Len() {
			origin = append(origin, input.origin[start])
		}
		done = end
	}

	text.WriteString(input.text[done:])
	origin = append(origin, input.origin[done:]...)
	return unescapedText{text: text.String(), origin: origin}
}

// unescapeBackslash decodes an escape of Go or JSON. From any other escape, it
// just removes the backslash.
func unescapeBackslash(escape string) string {
	// Try Go first, and then JSON, which also has surrogate pairs and \/.
	quoted := `"` + escape + `"`
	text, err := strconv.Unquote(quoted)
	if err != nil && json.Unmarshal([]byte(quoted), &text) != nil {
		return escape[1:]
	}
	return text
}

// unescapeURL decodes an escape such as %20, or a plus sign.
func unescapeURL(escape string) string {
	text, _ := url.QueryUnescape(escape) // the expressions match only valid escapes
	return text
}
