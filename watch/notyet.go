package watch

import (
	"errors"
	"fmt"
)

// ErrNotSynced matches every NotYetError in errors.Is.
var ErrNotSynced = errors.New("the cache cannot answer yet")

// NotYetError is the error of a read that a cache cannot answer now, and will
// answer later. It never means that an object is absent.
type NotYetError struct {
	Reason NotYetReason
	// Key identifies what the cache is missing. A key without a name stands for
	// a whole namespace, and the zero Key stands for all objects.
	Key Key
	// Failure is why the list or watch fails, or nil. It is not wrapped, because
	// it is not about the object that was read.
	Failure *Error
	// Done is closed when the read is worth repeating.
	Done <-chan struct{}
}

// NotYetReason says why a cache cannot answer.
type NotYetReason string

const (
	// NotSynced means that the kind or namespace is not listed yet.
	NotSynced NotYetReason = "not synced"
	// Stale means that the cache may be far behind the server, because its
	// requests have failed for 40 seconds or have been silent for 160. It is also
	// stale while it lists again after a restore of the server.
	Stale NotYetReason = "stale"
	// PendingWrite means that the process knows of a write whose result the cache
	// does not have yet.
	PendingWrite NotYetReason = "pending write"
)

// Error implements error.
func (e *NotYetError) Error() string {
	text := fmt.Sprintf("%s: %s", ErrNotSynced, e.Reason)
	switch {
	case e.Key.Name != "":
		text += " for " + e.Key.String()
	case e.Key.Namespace != "":
		text += fmt.Sprintf(" in the namespace %q", e.Key.Namespace)
	}

	if e.Failure != nil {
		text += ": " + e.Failure.Error()
	}
	return text
}

// Unwrap returns ErrNotSynced.
func (e *NotYetError) Unwrap() error { return ErrNotSynced }
