// Package outcome has the errors by which the controller and its layers tell a
// workqueue.Pool how a run has ended. They are internal, so a function of the
// user cannot return them by accident.
package outcome

import (
	"errors"
	"time"
)

var (
	// ErrSkipped says that the item had no work. The run is not counted, and the
	// item's failures are forgotten.
	ErrSkipped = errors.New("the item was skipped")

	// ErrInterrupted queues the item again. It keeps its tries.
	ErrInterrupted = errors.New("the run was interrupted")

	// ErrWaiting says that a cache cannot answer yet. The item keeps its tries,
	// and the controller adds it again.
	ErrWaiting = errors.New("the item waits for a cache")

	// ErrAgain retries the item after the backoff, without counting a failure.
	ErrAgain = errors.New("the run asked for a retry")
)

// These are the values of workqueue.Outcome for ErrSkipped and ErrWaiting. They
// follow its public constants.
const (
	Skipped = 6
	Waiting = 7
)

// IsCounted reports whether a run with the workqueue.Outcome o is counted.
// Skipped and waiting runs are not, and their errors are not failures.
func IsCounted[Outcome ~uint8](o Outcome) bool { return o != Skipped && o != Waiting }

// Restored is like ErrSkipped, but gives the item the failures that an earlier
// process has saved. An item that is not parked runs again at once.
type Restored struct {
	Tries, Failures int
	Err             error
	Parked          time.Time // zero unless the item is parked
}

// Error implements error.
func (r *Restored) Error() string { return r.Err.Error() }

// Unwrap returns ErrSkipped.
func (r *Restored) Unwrap() error { return ErrSkipped }
