package workqueue

import (
	"errors"
	"time"
)

// Outcome says what a Pool does with an item after a run. It follows from what
// the pool's function returned: see judge. The zero value means that no run has
// ended.
type Outcome uint8

const (
	// Succeeded means that the item is done. Its failures are forgotten.
	Succeeded Outcome = iota + 1

	// Requeued means that the run succeeded, and that the item runs again
	// after Result.RequeueAfter.
	Requeued

	// Retried means that the run failed, and that the item runs again after
	// the queue's backoff.
	Retried

	// Parked means that the run failed, and that the item is not retried.
	Parked

	// Interrupted means that the run failed after ErrDrainTimeout, or after
	// a controller lost its Lease. The item is queued again, and the try does
	// not count.
	Interrupted

	// Skipped means that there was nothing to do for the item. Its failures are
	// forgotten.
	Skipped

	// Waiting means that a cache could not answer a read yet, or that the server
	// could not serve one of Hark's own requests. The try does not count. The
	// controller adds the item again; otherwise it runs after maxWait.
	Waiting
)

var outcomeNames = [...]string{
	0:           "unknown",
	Succeeded:   "succeeded",
	Requeued:    "requeued",
	Retried:     "retried",
	Parked:      "parked",
	Interrupted: "interrupted",
	Skipped:     "skipped",
	Waiting:     "waiting",
}

// String returns the outcome in one lower-case word.
func (o Outcome) String() string {
	if int(o) >= len(outcomeNames) {
		o = 0
	}
	return outcomeNames[o]
}

// MarshalText implements encoding.TextMarshaler. It never fails.
func (o Outcome) MarshalText() ([]byte, error) { return []byte(o.String()), nil }

// IsCounted reports whether a run with this outcome appears in the counts.
// Skipped and waiting runs do not, and their errors are not failures.
func (o Outcome) IsCounted() bool { return o != Skipped && o != Waiting }

// A pool's function returns these errors to choose the outcome of a run. They
// are for Hark's controller, and the public package does not export them.
var (
	// ErrSkipped leads to the outcome Skipped.
	ErrSkipped = errors.New("the item was skipped")

	// ErrInterrupted leads to the outcome Interrupted.
	ErrInterrupted = errors.New("the run was interrupted")

	// ErrWaiting leads to the outcome Waiting.
	ErrWaiting = errors.New("the item waits for a cache")

	// ErrAgain leads to the outcome Retried, but does not count as a failure.
	ErrAgain = errors.New("the run asked for a retry")
)

// Restored is an error like ErrSkipped, but gives the item the failures that an
// earlier process saved. An item that is not parked runs again at once.
type Restored struct {
	Tries, Failures int
	Err             error
	Parked          time.Time // zero unless the item is parked
}

// Error implements error.
func (r *Restored) Error() string { return r.Err.Error() }

// Unwrap returns ErrSkipped.
func (r *Restored) Unwrap() error { return ErrSkipped }
