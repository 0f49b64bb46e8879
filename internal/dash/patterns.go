package dash

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/gocampus/hark/watch"
)

// errorPatterns reduces an error to the words that describe its cause. In
// pattern, URLs lose their paths, and quoted words and IDs become stars. In
// anonymous, so do the words that contain the key's name or namespace. For the
// key shop/web:
//
//	message    sync web-tls: job "a" got 503 from 10.0.0.7
//	pattern    sync web-tls job * got 503 from *
//	anonymous  sync * job * got 503 from *
type errorPatterns struct{ pattern, anonymous []byte }

// set replaces the patterns by those of a key's error, and reuses their memory.
func (p *errorPatterns) set(message string, k watch.Key) {
	p.pattern = p.pattern[:0]
	p.anonymous = p.anonymous[:0]

	text := withoutURLPaths(message)
	start := 0
	for i, r := range text {
		if !separatesWords(r) {
			continue
		}
		if i > start {
			p.addWord(text[start:i], k)
		}
		_, size := utf8.DecodeRuneInString(text[i:])
		start = i + size
	}
	if start < len(text) {
		p.addWord(text[start:], k)
	}
}

// appendTo appends both patterns, each after a newline, which no word contains.
func (p *errorPatterns) appendTo(b []byte) []byte {
	b = append(append(b, '\n'), p.pattern...)
	return append(append(b, '\n'), p.anonymous...)
}

func (p *errorPatterns) addWord(word string, k watch.Key) {
	if len(p.pattern) > 0 {
		p.pattern = append(p.pattern, ' ')
		p.anonymous = append(p.anonymous, ' ')
	}

	// Short numbers stay, because 403 and 503 are different causes.
	const longestCode = 3
	isQuoted := isQuote(word[0]) || isQuote(word[len(word)-1])
	if isQuoted || len(word) > longestCode && strings.ContainsFunc(word, isASCIIDigit) {
		word = "*"
	}
	p.pattern = append(p.pattern, word...)

	if hasName(word, k.Name) || hasName(word, k.Namespace) {
		word = "*"
	}
	p.anonymous = append(p.anonymous, word...)
}

// withoutURLPaths replaces each URL, from its "://" on, by a space and its host. A
// regular expression would take as long as all the rest of errorPatterns.
func withoutURLPaths(text string) string {
	before, rest, hasURL := strings.Cut(text, "://")
	if !hasURL {
		return text
	}

	var result strings.Builder
	result.Grow(len(text))
	for hasURL {
		result.WriteString(before)
		result.WriteByte(' ')

		host := rest[:indexOrEnd(rest, "/"+urlEnds)]
		if host != "" {
			result.WriteString(host)

			// If a closing quote stayed next to the host, errorPatterns would take the
			// host for a quoted word and hide it.
			rest = strings.TrimPrefix(rest[indexOrEnd(rest, urlEnds):], `"`)
		}
		before, rest, hasURL = strings.Cut(rest, "://")
	}
	result.WriteString(before)
	return result.String()
}

// urlEnds holds the characters that end a URL in an error.
const urlEnds = "\" \t\n\f\r"

// indexOrEnd is like strings.IndexAny, but returns the length of text instead of -1.
func indexOrEnd(text, chars string) int {
	if i := strings.IndexAny(text, chars); i >= 0 {
		return i
	}
	return len(text)
}

func separatesWords(r rune) bool {
	if 'a' <= r && r <= 'z' {
		return false
	}
	switch r {
	case '-', '_', '.', '"', '\'':
		return false
	}
	return !unicode.IsLetter(r) && !unicode.IsDigit(r)
}

func isASCIIDigit(r rune) bool { return '0' <= r && r <= '9' }

func isQuote(c byte) bool { return c == '"' || c == '\'' }

// hasName reports whether a word is a name, or is made from it, as web-tls and
// web.shop.svc are from web.
func hasName(word, name string) bool {
	// With a hyphen at both ends, only whole parts match: web is not in webhook.
	delimit := func(text string) string { return "-" + strings.ReplaceAll(text, ".", "-") + "-" }
	return strings.Contains(word, name) && strings.Contains(delimit(word), delimit(name))
}
