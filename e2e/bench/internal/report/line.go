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

// Unit of a value.
type Unit string

// Units of values.
const (
	Seconds Unit = "s"
	Bytes   Unit = "B"
	Count   Unit = "count"
	Times   Unit = "×"
)

// scales lists the multiples of each unit, the largest first. A value is shown
// in the first one whose minimum it reaches.
var scales = map[Unit][]struct {
	minimum float64
	name    string
}{
	Seconds: {{1, "s"}, {1e-3, "ms"}, {1e-6, "µs"}, {0, "ns"}},
	Bytes:   {{1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}, {0, "B"}},
}

// Format returns a value in a readable size of its unit, with three digits and
// without a blank: "12.3µs".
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

	for _, scale := range scales[unit] {
		// The minimum of a multiple is also its size. The exception is the smallest
		// one, whose minimum is 0 so that it takes all remaining values.
		divisor := scale.minimum
		if divisor == 0 {
			divisor = 1
			if unit == Seconds {
				divisor = 1e-9
			}
		}

		if math.Abs(value) >= scale.minimum {
			return formatNumber(value/divisor) + scale.name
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
	Name string
	// Section is the heading under which the table shows the line.
	Section string
	// Work describes the measured work for the table.
	Work string
	// Base and Hark are the medians of the peer and of Hark, in Unit. They are NaN
	// if the measurement is missing. BaseSpread and Spread are the results of the
	// function Spread for the same samples.
	Base, Hark         float64
	Unit               Unit
	BaseSpread, Spread float64
	// Ratio is Hark ÷ Base.
	Ratio float64
	// NoPeer says that Base is not from another library, but for example from Hark
	// in another setup. Such a line is neither a win nor a loss.
	NoPeer bool
}

// String formats the line for printing.
func (l Line) String() string {
	return fmt.Sprintf("RATIO %s %s %s %s",
		l.Name, Format(l.Base, l.Unit), Format(l.Hark, l.Unit), Format(l.Ratio, Times))
}

// tolerance is the factor up to which two figures count as about the same. The
// benchmark's page states it.
const tolerance = 1.1

// inWords says which side has the larger figure, and by what factor.
func (l Line) inWords() string {
	if math.IsNaN(l.Base) || math.IsNaN(l.Hark) {
		return "not measured"
	}
	if l.NoPeer {
		return fmt.Sprintf("no peer: the second figure is %s of the first", percent(l.Ratio))
	}

	larger, smaller := max(l.Base, l.Hark), min(l.Base, l.Hark)
	if larger <= tolerance*smaller {
		return "about the same"
	}

	subject := "the peer"
	if l.Hark > l.Base {
		subject = "**Hark**"
	}
	if smaller <= 0 {
		return "only " + subject + " has any"
	}

	factor := larger / smaller
	decimals := 1
	if factor >= 9.95 {
		decimals = 0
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
