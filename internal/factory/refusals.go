package factory

import (
	"context"
	"errors"
	"sync"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/watch"
)

// Refusals notes the reads of one call of the user's code that a cache could not
// answer, because that code may ignore their errors. The zero value is empty. It is
// safe for concurrent use.
type Refusals struct {
	mu     sync.Mutex
	newest *watch.NotYetError // the one whose cause began last

	failure error // the last error that Note or NoteFailure has recorded

	hasSkippedOptional bool // Note has ignored a forbidden optional kind
}

type refusalsKey struct{}

// WithRefusals returns a context whose reads are noted in r.
func WithRefusals(ctx context.Context, r *Refusals) context.Context {
	return context.WithValue(ctx, refusalsKey{}, r)
}

// RefusalsOf returns the argument of WithRefusals, or nil.
func RefusalsOf(ctx context.Context) *Refusals {
	r, _ := ctx.Value(refusalsKey{}).(*Refusals)
	return r
}

// Note records the error of a read if it is a "not yet". It does nothing if r is
// nil. An optional kind may stay forbidden for ever, so that is ignored too.
func (r *Refusals) Note(err error, isOptional bool) {
	if refusal := refusalToNote(err, isOptional); refusal != nil {
		r.NoteOwn(refusal, isOptional)
		r.NoteFailure(refusal)
	} else if r != nil && IsForbidden(err) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.hasSkippedOptional = true
	}
}

// HasSkippedOptional reports whether a read was refused because an optional kind is forbidden,
// which Unanswered does not count.
func (r *Refusals) HasSkippedOptional() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hasSkippedOptional
}

// NoteOwn is like Note, for a read whose result the user's code does not get. That code
// cannot draw a wrong conclusion from it, so Unanswered ignores the error.
func (r *Refusals) NoteOwn(err error, isOptional bool) {
	refusal := refusalToNote(err, isOptional)
	if r == nil || refusal == nil {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newest == nil || refusal.Since.After(r.newest.Since) {
		r.newest = refusal
	}
}

// refusalToNote returns the "not yet" in err, or nil if Note ignores err.
func refusalToNote(err error, isOptional bool) *watch.NotYetError {
	if isOptional && IsForbidden(err) {
		return nil
	}
	refusal, _ := errors.AsType[*watch.NotYetError](err)
	return refusal
}

// IsForbidden reports whether a cache has refused a read because the server forbids its list or
// its watch.
func IsForbidden(err error) bool {
	refusal, isRefused := errors.AsType[*watch.NotYetError](err)
	if !isRefused {
		return false
	}
	failure, _ := errors.AsType[*watcherr.Error](refusal.Failure)
	return failure != nil && failure.Type == watcherr.Forbidden
}

// Newest returns the refusal whose cause began last, or nil.
func (r *Refusals) Newest() *watch.NotYetError {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.newest
}

// NoteFailure records the error of a read that has not returned all that it should, although
// the cache is current. Its request may have failed, or an object may be unreadable. It does
// nothing if r is nil.
func (r *Refusals) NoteFailure(err error) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failure = err
}

// Unanswered returns the error of a read that was refused or has failed, or nil.
func (r *Refusals) Unanswered() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failure
}
