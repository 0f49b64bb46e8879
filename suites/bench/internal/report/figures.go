package report

import (
	"regexp"
	"strings"
)

// Figures holds the results in a published table, by the name of their row.
// Each row has the figure of the peer and that of Hark, as a text such as "15.3
// KiB".
type Figures map[string]struct{ Peer, Hark string }

// publishedRow matches the beginning of a row that Line.tableRow has written:
//
//	| name | description | 49.5MiB | 8.76MiB |
//
// Its groups are the name, the peer's number and unit, and Hark's number and
// unit.
var publishedRow = regexp.MustCompile(`(?m)^\| (\S+) \| [^|]+ \| ([\d.]+)(\S*) \| ([\d.]+)(\S*) \|`)

// ParseFigures reads the rows that Table wrote into a document. It ignores
// other lines, and rows in which a measurement is missing.
func ParseFigures(document string) Figures {
	figures := Figures{}
	for _, m := range publishedRow.FindAllStringSubmatch(document, -1) {
		// A count has no unit, so the blank after its number is trimmed again.
		figures[m[1]] = struct{ Peer, Hark string }{
			strings.TrimSpace(m[2] + " " + m[3]),
			strings.TrimSpace(m[4] + " " + m[5]),
		}
	}
	return figures
}

// ParseMachine returns the first line after the marker Begin of a document, which
// describes the machine and the number of rounds.
func ParseMachine(document string) string {
	_, generated, _ := strings.Cut(document, Begin)
	line, _, _ := strings.Cut(strings.TrimSpace(generated), "\n")
	return strings.TrimSpace(line)
}
