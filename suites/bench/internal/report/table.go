package report

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
)

const tableHead = "| row | what is measured, and *peer vs. Hark* | peer | Hark | Hark ÷ peer | result |\n" +
	"|---|---|---|---|---|---|\n"

// Table returns lines in Markdown, with a heading and a table for each section.
// The sections are in the order of their first lines.
func Table(lines []Line) string {
	var sections []string
	rows := map[string]string{}
	for _, l := range lines {
		if rows[l.Section] == "" {
			sections = append(sections, l.Section)
		}
		rows[l.Section] += l.tableRow() + "\n"
	}

	var tables []string
	for _, section := range sections {
		tables = append(tables, "### "+section+"\n\n"+tableHead+rows[section])
	}
	return strings.Join(tables, "\n")
}

// tableRow formats a line with the columns of tableHead. ParseFigures reads the
// first four of them back, and MergeRows finds a row by the first.
func (l Line) tableRow() string {
	// The spread has no column, because a single round has none, and a table may mix
	// the rows of several runs.
	result := l.inWords()
	if !math.IsNaN(l.PeerSpread) || !math.IsNaN(l.HarkSpread) {
		result += fmt.Sprintf("<br>spread: %s and %s", percent(l.PeerSpread), percent(l.HarkSpread))
	}

	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s |", l.Name, l.Work,
		Format(l.Peer, l.Unit), Format(l.Hark, l.Unit), Format(l.Ratio, Times), result)
}

// MergeRows updates some rows of earlier results, and keeps the others. text is
// empty, or ends with the output of Table.
//
// A line replaces the row of the same name. A line without such a row is
// inserted after the row of the previous line, or at the end of the text if it
// is the first line. So a new row may stand under the wrong heading until the
// whole text is generated again.
func MergeRows(text string, lines []Line) string {
	if strings.TrimSpace(text) == "" {
		return Table(lines)
	}

	rows := strings.Split(strings.TrimSpace(text), "\n")
	insertAt := len(rows)
	for _, l := range lines {
		old := slices.IndexFunc(rows, func(row string) bool {
			return strings.HasPrefix(row, "| "+l.Name+" |")
		})
		if old >= 0 {
			rows = slices.Delete(rows, old, old+1)
			insertAt = old
		}
		rows = slices.Insert(rows, insertAt, l.tableRow())
		insertAt++
	}
	return strings.Join(rows, "\n") + "\n"
}

// percent formats a fraction as a percentage, and NaN as "-".
func percent(fraction float64) string {
	if math.IsNaN(fraction) {
		return "-"
	}
	return fmt.Sprintf("%.0f %%", 100*fraction)
}

// Begin and End are the markers around the generated part of a document.
const (
	Begin = "<!-- bench: begin -->"
	End   = "<!-- bench: end -->"
)

// Replace replaces the text between the markers of a document. It fails unless the
// document has each marker once and in order.
func Replace(document []byte, text string) ([]byte, error) {
	if bytes.Count(document, []byte(Begin)) != 1 || bytes.Count(document, []byte(End)) != 1 {
		return nil, fmt.Errorf("report: the document does not have %q and %q once each", Begin, End)
	}

	head, rest, _ := bytes.Cut(document, []byte(Begin))
	_, tail, found := bytes.Cut(rest, []byte(End))
	if !found {
		return nil, fmt.Errorf("report: %q comes before %q", End, Begin)
	}
	return fmt.Appendf(nil, "%s%s\n%s\n%s%s", head, Begin, strings.TrimSpace(text), End, tail), nil
}
