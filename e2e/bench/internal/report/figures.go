package report

import (
	"fmt"
	"strconv"
	"strings"
)

// Figure is one measured value of a published table.
type Figure struct {
	Text  string // "15.3KiB"
	Value float64
}

// Figures has the rows of a published table by their names.
type Figures map[string]struct{ Peer, Hark Figure }

// ParseFigures reads the rows of Table in a document. It ignores other lines.
func ParseFigures(document string) Figures {
	figures := Figures{}
	for line := range strings.Lines(document) {
		cells := strings.Split(strings.TrimPrefix(line, "| "), " | ")
		if len(cells) < 4 {
			continue
		}
		peer, peerErr := parseFigure(cells[2])
		hark, harkErr := parseFigure(cells[3])
		if peerErr == nil && harkErr == nil {
			figures[cells[0]] = struct{ Peer, Hark Figure }{peer, hark}
		}
	}
	return figures
}

// parseFigure reads a result of Format.
func parseFigure(text string) (Figure, error) {
	unit := strings.TrimLeft(text, "0123456789.")
	number := strings.TrimSuffix(text, unit)
	value, err := strconv.ParseFloat(number, 64)
	factor, isKnown := map[string]float64{
		"": 1, "B": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "ns": 1e-9, "µs": 1e-6, "ms": 1e-3, "s": 1,
	}[unit]
	if err != nil || !isKnown {
		return Figure{}, fmt.Errorf("report: %q is no figure", text)
	}
	if unit == "" {
		number = strings.TrimSuffix(number, ".0") // a count
	}
	return Figure{strings.TrimSpace(number + " " + unit), value * factor}, nil
}
