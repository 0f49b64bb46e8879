package text

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
)

// The values in a cluster come from other users. The functions in this file keep
// them from moving the cursor, or otherwise controlling the reader's terminal.

// IsPrintable reports whether a character may reach a terminal: a letter, mark,
// number, punctuation, symbol or space, or one of the two joiners that Persian
// and emoji need.
func IsPrintable(r rune) bool {
	return unicode.IsGraphic(r) || unicode.Is(unicode.Join_Control, r)
}

// Printable replaces invalid UTF-8, and all characters that IsPrintable rejects,
// with U+FFFD.
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if !IsPrintable(r) {
			return unicode.ReplacementChar
		}
		return r
	}, strings.ToValidUTF8(s, string(unicode.ReplacementChar)))
}

// PrintableLines is like Printable, but keeps line feeds.
func PrintableLines(s string) string {
	lines := strings.Split(s, "\n")
	for i, line := range lines {
		lines[i] = Printable(line)
	}
	return strings.Join(lines, "\n")
}

// PrintableJSON is like Printable for a valid JSON document, but replaces the
// unprintable characters by \u escapes, so that the document keeps its meaning.
// It returns document itself if there is nothing to escape.
func PrintableJSON(document []byte) []byte {
	// Within strings, JSON already escapes the control characters below the
	// space. Outside of strings they are white space, which must stay. So only
	// the characters after "~", the last printable one of ASCII, are left to
	// escape.
	needsEscape := func(r rune) bool { return r > '~' && !IsPrintable(r) }
	if !bytes.ContainsFunc(document, needsEscape) {
		return document
	}

	var out bytes.Buffer
	for _, r := range string(document) {
		if needsEscape(r) {
			// JSON writes a character beyond U+FFFF as a surrogate pair.
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&out, `\u%04x`, unit)
			}
		} else {
			out.WriteRune(r)
		}
	}
	return out.Bytes()
}
