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

	// Retried means that the run failed or returned ErrAgain, and that the item
	// runs again after the queue's backoff, or after the pause given to
	// RetryAfter.
	Retried

	// Parked means that the run failed, and that the item is not retried until
	// it is added again. Either the error was Permanent, or the item has
	// reached PoolOptions.MaxTries.
	Parked

	// Interrupted means that the run failed after PoolOptions.DrainTimeout had
	// ended its context, or that it returned ErrInterrupted, as a controller
	// does when it has lost its Lease. The item is queued again, and the try
	// does not count.
	Interrupted

	// Skipped means that there was nothing to do for the item. Its failures are
	// forgotten, or replaced if the error is a *Restored.
	Skipped

	// Waiting means that the run could not be completed yet, through no fault
	// of the item: a cache could not answer a read, or the API server could not
	// serve one of Hark's own requests. The try does not count. The controller
	// adds the item again when the wait is over. If nobody does, the item runs
	// after maxWait.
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

// Restored lets the failures of an item outlive a process. Hark's command-line
// tool saves them, and in a later process its function returns a *Restored
// instead of doing the work. The outcome is Skipped, but the item gets the
// saved failures. A parked item stays parked, and any other item runs again at
// once.
type Restored struct {
	Tries    int       // see Attempt.Tries
	Failures int       // see Attempt.Failures
	Err      error     // the error of the last try; must not be nil
	Parked   time.Time // when the item was parked, or zero if it was not
}

// Error implements error.
func (r *Restored) Error() string { return r.Err.Error() }

// Unwrap returns ErrSkipped.
func (r *Restored) Unwrap() error { return ErrSkipped }
