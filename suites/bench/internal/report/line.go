package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
)

// Median returns the median of the samples, or NaN for none. It does not change
// the samples.
func Median(samples []float64) float64 {
	if len(samples) == 0 {
		return math.NaN()
	}

	sorted := slices.Sorted(slices.Values(samples))
	middle := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[middle]
	}
	return (sorted[middle-1] + sorted[middle]) / 2
}

// Unit is the unit of a measured value.
type Unit string

// Units of values.
const (
	Seconds Unit = "s"
	Bytes   Unit = "B"
	Count   Unit = "count"
	Times   Unit = "×" // a ratio
)

// multiples lists the multiples of each unit that has any, the largest first. A
// value is shown in the first one whose size it reaches, or else in the
// smallest.
var multiples = map[Unit][]struct {
	size float64
	name string
}{
	Seconds: {{1, "s"}, {1e-3, "ms"}, {1e-6, "µs"}, {1e-9, "ns"}},
	Bytes:   {{1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}, {1, "B"}},
}

// Format returns a value with about three digits, in a readable multiple of its
// unit, such as "12.3µs". Counts and ratios get no suffix, and a whole count is
// shown exactly. NaN, which stands for a missing measurement, becomes "none".
func Format(value float64, unit Unit) string {
	if math.IsNaN(value) {
		return "none"
	}
	if unit == Count && value == math.Trunc(value) {
		return strconv.FormatFloat(value, 'f', 0, 64)
	}
	if unit == Times && value < 1 {
		return fmt.Sprintf("%#.3g", value)
	}

	for i, multiple := range multiples[unit] {
		isSmallest := i == len(multiples[unit])-1
		if math.Abs(value) >= multiple.size || isSmallest {
			return formatNumber(value/multiple.size) + multiple.name
		}
	}
	return formatNumber(value)
}

// formatNumber shows three digits, or more for a value of 1000 and above.
func formatNumber(value float64) string {
	// The thresholds allow for rounding: 9.996 must become "10.0", not "10.00".
	decimals := 2
	switch {
	case math.Abs(value) >= 99.95:
		decimals = 0
	case math.Abs(value) >= 9.995:
		decimals = 1
	}
	return strconv.FormatFloat(value, 'f', decimals, 64)
}

// Line is the result of one row of the benchmark. It compares Hark with a peer,
// such as client-go.
type Line struct {
	// Name identifies the row, such as "harkctrl-start". It has no spaces.
	Name string
	// Section is the heading under which the table shows the line.
	Section string
	// Work describes the measured work for the table.
	Work string

	// Peer and Hark are the medians of the two sides' samples, in Unit. A
	// median is NaN if the measurement is missing.
	Peer, Hark float64
	Unit       Unit
	// Ratio is Hark ÷ Peer.
	Ratio float64
	// PeerSpread and HarkSpread say how much the samples of each side vary; see
	// the function Spread.
	PeerSpread, HarkSpread float64

	// NoPeer says that the figure in Peer is not from another library, but for
	// example from Hark in another setup. Such a line is neither a win nor a
	// loss.
	NoPeer bool
}

// String formats the line for printing.
func (l Line) String() string {
	return fmt.Sprintf("RATIO %s %s %s %s",
		l.Name, Format(l.Peer, l.Unit), Format(l.Hark, l.Unit), Format(l.Ratio, Times))
}

// tolerance is the factor up to which two figures count as about the same.
// suites/bench/results.md states it as 10 %, so change both together.
const tolerance = 1.1

// inWords returns the text of the table's column "result". It says which side
// has the larger, and so the worse, figure, and by what factor.
func (l Line) inWords() string {
	if math.IsNaN(l.Peer) || math.IsNaN(l.Hark) {
		return "not measured"
	}
	if l.NoPeer {
		return fmt.Sprintf("no peer: the second figure is %s of the first", percent(l.Ratio))
	}

	larger, smaller := max(l.Peer, l.Hark), min(l.Peer, l.Hark)
	if larger <= tolerance*smaller {
		return "about the same"
	}

	subject := "the peer"
	if l.Hark > l.Peer {
		subject = "**Hark**"
	}
	if smaller <= 0 {
		return "only " + subject + " has any"
	}

	factor := larger / smaller
	decimals := 1
	if factor >= 9.95 {
		decimals = 0 // "10", not "10.0"
	}
	if l.Unit == Count {
		return fmt.Sprintf("%s has %.*f times as many", subject, decimals, factor)
	}
	return fmt.Sprintf("%s needs %.*f times as much", subject, decimals, factor)
}

// Spread returns the difference between the largest and the smallest sample,
// divided by the median. It returns NaN for fewer than two samples.
func Spread(samples []float64) float64 {
	if len(samples) < 2 {
		return math.NaN()
	}
	return (slices.Max(samples) - slices.Min(samples)) / Median(samples)
}
