package report

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
)

const tableHead = "| row | what is measured, and *peer vs. Hark* | peer | Hark | Hark ÷ peer | " +
	"result | spread of the peer | of Hark |\n" +
	"|---|---|---|---|---|---|---|---|\n"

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

func (l Line) tableRow() string {
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %s | %s |",
		l.Name, l.Work,
		Format(l.Base, l.Unit), Format(l.Hark, l.Unit), Format(l.Ratio, Times),
		l.inWords(), percent(l.BaseSpread), percent(l.Spread))
}

// MergeRows puts lines into the tables with which text ends, and keeps their
// other rows. A line replaces the row of the same name. If there is no such row,
// it is inserted after the previous element of lines, or at the very end if it
// is the first. So a new row may be under the wrong heading until a full run.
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
