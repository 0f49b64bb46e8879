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

// PrintableJSON escapes the characters that are not printable and that JSON
// allows in strings. The document keeps its meaning.
func PrintableJSON(document []byte) []byte {
	// JSON already escapes the control characters below '~' in strings. Outside
	// of strings they are white space, which must stay.
	needsEscape := func(r rune) bool { return r > '~' && !IsPrintable(r) }
	if !bytes.ContainsFunc(document, needsEscape) {
		return document
	}

	var out bytes.Buffer
	for _, r := range string(document) {
		if needsEscape(r) {
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&out, `\u%04x`, unit)
			}
		} else {
			out.WriteRune(r)
		}
	}
	return out.Bytes()
}
