package text

import (
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

// This file aligns text on a terminal, whose lines consist of cells of equal
// width. Package fmt cannot do that, because it counts runes, and a Chinese
// character takes two cells.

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

// runeWidth returns the number of cells of r, by the rules of Width.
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

// Columns formats a table, and returns a line for each row. It makes each entry
// Printable, pads it to the widest entry of its column, and puts gap, which
// must consist of spaces, between the columns. Rows may differ in length. Lines
// have no trailing spaces.
func Columns(rows [][]string, gap string) (lines []string) {
	widths := map[int]int{}
	for _, row := range rows {
		for column, entry := range row {
			widths[column] = max(widths[column], Width(Printable(entry)))
		}
	}

	for _, row := range rows {
		var line strings.Builder
		for column, entry := range row {
			line.WriteString(Pad(Printable(entry), widths[column]) + gap)
		}
		lines = append(lines, strings.TrimRight(line.String(), " "))
	}
	return lines
}
