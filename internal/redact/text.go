package redact

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Text replaces the values of Secrets in a text. The search is a best effort. It finds values of
// at least six bytes and their parts: lines, strings in JSON, values of settings, and passwords
// in URLs. They may be escaped for Go, JSON, URLs, HTML or a shell. Call Text before a text is cut.
func Text(text string, secrets ...map[string]any) string {
	var values []string
	for _, secret := range secrets {
		values = append(values, encodedAndDecodedValues(secret)...)
	}
	return patternsOf(values).maskMatches(text)
}

// patterns is the set of texts to search for.
type patterns map[string]bool

const (
	// pieceSize is the length in bytes of the pieces of a long line. They find a value that
	// a program has cut or folded.
	pieceSize = 32
	// maxPatterns bounds the time of a search. Beyond it, only whole values are added.
	maxPatterns = 4096
)

func patternsOf(values []string) patterns {
	p := patterns{}
	// Short values come first, so that a large file does not use up the bound.
	for _, value := range slices.SortedFunc(slices.Values(values), func(a, b string) int { return len(a) - len(b) }) {
		p.addWithParts(value)
		p.add(value)
		if raw := []byte(value); len(raw) <= 4<<10 {
			p.add(base64.RawStdEncoding.EncodeToString(raw))
			p.add(base64.RawURLEncoding.EncodeToString(raw))
			p.add(hex.EncodeToString(raw))
			p.add(strings.Trim(fmt.Sprint(raw), "[]"))
		}
	}
	return p
}

// add reports whether a text is new and long enough. Line ends around it are left out, so that a
// replacement keeps the end of a line.
func (p patterns) add(text string) bool {
	if text = strings.Trim(text, "\r\n"); len(text) < shortestLeak || p[text] {
		return false
	}
	p[text] = true
	return true
}

var (
	setting     = regexp.MustCompile(`^[\w .@"-]+[:=]\s*["']?(.*?)["']?,?$`)
	urlPassword = regexp.MustCompile(`:([^:/@\s]+)@`)
)

func (p patterns) addWithParts(value string) {
	if len(p) >= maxPatterns || !p.add(value) {
		return
	}
	var document any
	if json.Unmarshal([]byte(value), &document) == nil {
		p.addStrings(document)
	}
	if decoded, err := base64.StdEncoding.DecodeString(value); err == nil && utf8.Valid(decoded) {
		p.addWithParts(string(decoded))
	}
	if value = strings.TrimSpace(value); strings.Contains(value, "\n") {
		for line := range strings.Lines(value) {
			p.addWithParts(strings.TrimSpace(line))
		}
		return
	}
	p.add(value)
	for _, part := range [...]*regexp.Regexp{setting, urlPassword} {
		if len(value) > 4<<10 {
			break // its pieces are enough
		}
		if match := part.FindStringSubmatch(value); match != nil {
			p.addWithParts(match[1])
		}
	}
	for ; len(value) >= pieceSize && len(p) < maxPatterns; value = value[pieceSize:] {
		p.add(value[:pieceSize])
	}
}

func (p patterns) addStrings(document any) {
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

// maskMatches puts one Mask in the place of matches that overlap or touch.
func (p patterns) maskMatches(text string) string {
	if len(p) == 0 {
		return text
	}
	plain := unescapedText{text, make([]int, len(text)+1)}
	for i := range plain.origin {
		plain.origin[i] = i
	}
	hidden := make([]bool, len(text))
	p.markMatches(plain, hidden, 2) // as for a URL in JSON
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

// markMatches marks the original bytes of each match in d, below up to depth levels of escapes.
func (p patterns) markMatches(d unescapedText, hidden []bool, depth int) {
	for pattern := range p {
		step := max(1, len(pattern)-pieceSize) // matches may overlap
		for start := 0; ; start += step {
			at := strings.Index(d.text[start:], pattern)
			if at < 0 {
				break
			}
			start += at
			for i := d.origin[start]; i < d.origin[start+len(pattern)]; i++ {
				hidden[i] = true
			}
		}
	}
	if depth == 0 {
		return
	}
	for _, e := range escapings {
		if next := e.decode(d); next.text != d.text {
			p.markMatches(next, hidden, depth-1)
		}
	}
}

// unescapedText is a text after some of its escapes were decoded.
type unescapedText struct {
	text   string
	origin []int // for each byte and for the end: the offset in the original text
}

// escapeScheme is a way to write special characters. Encoders differ in which characters they escape,
// so the search decodes the text instead of encoding the values.
type escapeScheme struct {
	escape   *regexp.Regexp
	unescape func(string) string
}

var escapings = [...]escapeScheme{
	{regexp.MustCompile(`\\(u[dD][89abAB]\w\w\\u\w{4}|u\w{4}|U\w{8}|x\w\w|[0-7]{3}|.)`), unescapeBackslash},
	{regexp.MustCompile(`%[[:xdigit:]]{2}`), unescapeURL},
	{regexp.MustCompile(`%[[:xdigit:]]{2}|\+`), unescapeURL},
	{regexp.MustCompile(`&#?\w+;`), html.UnescapeString},
	{regexp.MustCompile(`'\\''|'"'"'|''`), func(string) string { return "'" }},
}

func (e escapeScheme) decode(d unescapedText) unescapedText {
	matches := e.escape.FindAllStringIndex(d.text, -1)
	if matches == nil {
		return d
	}
	var text strings.Builder
	origin, end := make([]int, 0, len(d.origin)), 0
	for _, match := range matches {
		text.WriteString(d.text[end:match[0]] + e.unescape(d.text[match[0]:match[1]]))
		origin = append(origin, d.origin[end:match[0]]...)
		for len(origin) < text.Len() {
			origin = append(origin, d.origin[match[0]])
		}
		end = match[1]
	}
	return unescapedText{text.String() + d.text[end:], append(origin, d.origin[end:]...)}
}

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
