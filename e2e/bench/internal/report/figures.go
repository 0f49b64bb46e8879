package report

import (
	"regexp"
	"strings"
)

// Figures has the rows of a published table by their names. A figure is a text
// such as "15.3 KiB".
type Figures map[string]struct{ Peer, Hark string }

// publishedRow matches the name of a row, and the number and unit of its two figures.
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
