package report

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Table returns lines as a Markdown table.
func Table(lines []Line) string {
	var b strings.Builder
	b.WriteString("| row | what is measured, and *peer vs. Hark* | peer | Hark | Hark ÷ peer | " +
		"at most | | spread of the peer | of Hark |\n" +
		"|---|---|---|---|---|---|---|---|---|\n")
	for _, l := range lines {
		b.WriteString(l.tableRow() + "\n")
	}
	return b.String()
}

func (l Line) tableRow() string {
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %s | %s | %s |",
		l.Name, l.Work,
		Format(l.Base, l.Unit), Format(l.Hark, l.Unit), Format(l.Ratio, Times),
		l.Goal, l.Goal.Verdict(l.Ratio), percent(l.BaseSpread), percent(l.Spread))
}

// MergeRows puts lines into the table with which text ends, and keeps its other
// rows. A line replaces the row of the same name. If there is no such row, it
// is inserted after the previous element of lines, or at the end of the table
// if it is the first.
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

// percent formats a part as a percentage, and NaN as "-".
func percent(part float64) string {
	if math.IsNaN(part) {
		return "-"
	}
	return fmt.Sprintf("%.0f %%", 100*part)
}

// The markers around the replaced part of a document.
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
