package wire

import (
	"unicode/utf16"
	"unicode/utf8"
)

// This file turns the JSON strings that a scanner has found into Go strings.
// scanString returns only the position of a string in the buffer, a stringSpan.
// It has already checked the escapes, so nothing here can fail. Most results
// point into the buffer, and are valid only until the scanner reads on.
//
// All three methods return "" once the current item or event is over the size
// limit, because the scanner has then dropped its bytes.

// rawText returns the text of a span with its escapes, without copying it.
func (s *scanner) rawText(text stringSpan) string {
	if s.exceedsLimit {
		return ""
	}
	return unsafeString(s.buf[text.start:text.end])
}

// keyText returns the unescaped name of a member, for comparing it with known
// names. Unlike unquotedText, it does not check for invalid UTF-8, because such
// a name matches no known name either way.
func (s *scanner) keyText(text stringSpan) string {
	if text.escaped && !s.exceedsLimit {
		return unquote(s.buf[text.start:text.end])
	}
	return s.rawText(text)
}

// unquotedText returns the string that a span stands for. The result points into
// the buffer, unless the span has escapes or invalid UTF-8.
func (s *scanner) unquotedText(text stringSpan) string {
	if s.exceedsLimit {
		return ""
	}

	if b := s.buf[text.start:text.end]; text.escaped || !utf8.Valid(b) {
		return unquote(b)
	}
	return s.rawText(text)
}

// unquote returns the value of a valid JSON string. As in encoding/json, invalid
// UTF-8 and halves of surrogate pairs become U+FFFD.
func unquote(b []byte) string {
	out := make([]byte, 0, len(b)+utf8.UTFMax)
	for len(b) > 0 {
		var n int
		var r rune
		if b[0] == '\\' {
			r, n = unescape(b)
		} else {
			r, n = utf8.DecodeRune(b)
		}
		out = utf8.AppendRune(out, r)
		b = b[n:]
	}
	return string(out)
}

// unescape returns the character of the escape at the start of b, and the length
// of the escape.
func unescape(b []byte) (rune, int) {
	switch c := b[1]; c {
	case 'b':
		return '\b', 2
	case 'f':
		return '\f', 2
	case 'n':
		return '\n', 2
	case 'r':
		return '\r', 2
	case 't':
		return '\t', 2
	case 'u':
		return unescapeUnicode(b)
	default:
		// A quote, a slash or a backslash stands for itself.
		return rune(c), 2
	}
}

// unescapeUnicode is unescape for \uXXXX, alone or as a surrogate pair.
func unescapeUnicode(b []byte) (rune, int) {
	const size = len(`\uXXXX`)
	r := parseHex4(b[2:size])
	if !utf16.IsSurrogate(r) {
		return r, size
	}

	// A surrogate is valid only if its other half follows.
	if next := b[size:]; len(next) >= size && string(next[:2]) == `\u` {
		if pair := utf16.DecodeRune(r, parseHex4(next[2:size])); pair != utf8.RuneError {
			return pair, 2 * size
		}
	}
	return utf8.RuneError, size
}

// parseHex4 returns the value of four valid hexadecimal digits.
func parseHex4(b []byte) rune {
	return hexDigitValue(b[0])<<12 | hexDigitValue(b[1])<<8 |
		hexDigitValue(b[2])<<4 | hexDigitValue(b[3])
}

// hexDigitValue returns the value of a hexadecimal digit, or -1.
func hexDigitValue(c byte) rune {
	switch {
	case '0' <= c && c <= '9':
		return rune(c - '0')
	case 'a' <= c && c <= 'f':
		return rune(c-'a') + 10
	case 'A' <= c && c <= 'F':
		return rune(c-'A') + 10
	}
	return -1
}
