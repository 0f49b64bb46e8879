package text

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"

	"golang.org/x/text/width"
)

// Width returns the number of terminal cells of s: two for a wide or fullwidth
// character (https://www.unicode.org/reports/tr11/), none for a combining or
// invisible one, and one for all others.
func Width(s string) int {
	cells := 0
	for _, r := range s {
		cells += runeWidth(r)
	}
	return cells
}

func runeWidth(r rune) int {
	if unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf, unicode.Cc) {
		return 0
	}
	switch width.LookupRune(r).Kind() {
	case width.EastAsianWide, width.EastAsianFullwidth:
		return 2
	}
	return 1
}

// Pad appends blanks until s has the given number of cells. A longer s is returned
// unchanged.
func Pad(s string, cells int) string {
	return s + strings.Repeat(" ", max(0, cells-Width(s)))
}

// Truncate shortens s to at most the given number of cells, which must be at least
// 1. A shortened text ends with an ellipsis.
func Truncate(s string, cells int) string {
	if Width(s) <= cells {
		return s
	}

	// One cell is reserved for the ellipsis.
	used := 0
	for i, r := range s {
		if used+runeWidth(r) > cells-1 {
			return s[:i] + "…"
		}
		used += runeWidth(r)
	}
	return s
}

// Printable replaces all characters that IsPrintable rejects, and
// bytes that are not UTF-8. Values in a cluster come
// from other users and must not move the cursor.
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

// IsPrintable reports whether a character may reach a terminal: a letter, mark,
// number, punctuation, symbol or space, or one of the two joiners that Persian
// and emoji need.
func IsPrintable(r rune) bool {
	return unicode.IsGraphic(r) || unicode.Is(unicode.Join_Control, r)
}

// Columns aligns the cells of rows, with gap between them. It makes the cells
// Printable.
func Columns(rows [][]string, gap string) (lines []string) {
	widths := map[int]int{}
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], Width(Printable(cell)))
		}
	}

	for _, row := range rows {
		line := ""
		for i, cell := range row {
			line += Pad(Printable(cell), widths[i]) + gap
		}
		lines = append(lines, strings.TrimRight(line, " "))
	}
	return lines
}
