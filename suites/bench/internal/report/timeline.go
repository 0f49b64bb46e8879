package report

// Timeline is the resident memory of one process over time. The benchmark saves
// it as JSON, and suites/bench/chart draws it.
type Timeline struct {
	Samples []Sample
	// RelistAt is when the watch was ended for a relist, in seconds.
	RelistAt float64
}

// Sample is the resident memory at some seconds after the start.
type Sample struct {
	Seconds float64
	MiB     int
}
