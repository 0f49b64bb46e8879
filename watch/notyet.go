package watch

import (
	"errors"
	"fmt"
	"time"
)

// ErrNotSynced matches every NotYetError in errors.Is.
var ErrNotSynced = errors.New("the cache cannot answer yet")

// NotYetError is the error of a read that a cache cannot answer now, but may
// answer later, for example because its first list is still running. It never
// means that an object is absent. Wait for Done, and then repeat the read.
type NotYetError struct {
	Reason NotYetReason
	// Key identifies what the cache is missing. A key without a name stands for
	// a whole namespace, and the zero Key stands for all objects.
	Key Key
	// Failure is why the cache's list or watch fails, or nil. Unwrap does not
	// return it, because it is not about the object that was read: a 404 for the
	// kind must not be mistaken for a missing object.
	Failure error
	// Since is when the cause began: the first failure of the list or watch, or else
	// the first read that the cache could not answer.
	Since time.Time
	// Done is closed when the read is worth repeating.
	Done <-chan struct{}
}

// NotYetReason says why a cache cannot answer.
type NotYetReason string

const (
	// NotSynced means that the kind or namespace is not listed yet.
	NotSynced NotYetReason = "not synced"
	// Stale means that the cache may be far behind the server. That is so after
	// its requests have failed for 40 seconds, or after the server has sent
	// nothing for about 160 seconds. It is also so while failures keep the cache
	// of a new leader from catching up, and while the cache lists again because
	// the server was restored from a backup. A cache that has skipped an unreadable
	// object is stale for lists, and for the objects that it lacks.
	Stale NotYetReason = "stale"
	// PendingWrite means that this process has made a write whose result the
	// cache does not have yet, so the read could return the state before that
	// write. It also means that a reconcile has read the response to a patch, and
	// the watch has yet to deliver the changes that came before that patch.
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
