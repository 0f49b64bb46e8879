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

// Goal is the highest ratio that passes; 0 means none.
type Goal float64

// String returns the goal with up to three digits, or "-" if there is none.
func (g Goal) String() string {
	if g == 0 {
		return "-"
	}
	return strconv.FormatFloat(float64(g), 'g', 3, 64)
}

// Verdict returns PASS or FAIL, or INFO without a goal. The ratio of a missing
// measurement is NaN, which fails because no comparison with it is true.
func (g Goal) Verdict(ratio float64) string {
	switch {
	case g == 0:
		return "INFO"
	case ratio <= float64(g):
		return "PASS"
	}
	return "FAIL"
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
	Goal  Goal
}

// String formats the line for printing.
func (l Line) String() string {
	return fmt.Sprintf("RATIO %s %s %s %s goal %s %s",
		l.Name, Format(l.Base, l.Unit), Format(l.Hark, l.Unit), Format(l.Ratio, Times),
		l.Goal, l.Goal.Verdict(l.Ratio))
}

// Spread returns the difference between the largest and the smallest sample,
// divided by the median. It returns NaN for fewer than two samples.
func Spread(samples []float64) float64 {
	if len(samples) < 2 {
		return math.NaN()
	}
	return (slices.Max(samples) - slices.Min(samples)) / Median(samples)
}
