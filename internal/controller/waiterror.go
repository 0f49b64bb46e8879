package controller

import (
	"errors"

	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// waitingError marks the error of a reconcile as a wait rather than a failure.
type waitingError struct{ error }

func (e waitingError) Unwrap() []error { return []error{e.error, workqueue.ErrWaiting} }

// IsWait reports whether the error of a reconcile will lead to the outcome
// Waiting. Such an error is no failure, so a layer (a wrapper around Reconcile)
// must not abandon work because of it.
func IsWait(err error) bool {
	return errors.Is(err, workqueue.ErrWaiting) || consistsOf(err, isNotYet)
}

// isNotYet reports whether err itself is a *watch.NotYetError. It does not look
// at wrapped errors.
func isNotYet(err error) bool {
	_, ok := err.(*watch.NotYetError) // consistsOf unwraps
	return ok
}

// consistsOf reports whether an error matches, or wraps only errors that do.
// Unlike errors.Is, it is false if one of several joined errors does not match.
// It is false for nil.
func consistsOf(err error, matches func(error) bool) bool {
	if matches(err) {
		return true
	}

	var wrapped []error
	switch wrapper := err.(type) { // this is the unwrapping
	case interface{ Unwrap() []error }:
		wrapped = wrapper.Unwrap()
	case utilerrors.Aggregate:
		wrapped = wrapper.Errors()
	case interface{ WrappedErrors() []error }: // go-multierror
		wrapped = wrapper.WrappedErrors()
	case interface{ Unwrap() error }:
		wrapped = []error{wrapper.Unwrap()}
	}

	for _, inner := range wrapped {
		if !consistsOf(inner, matches) {
			return false
		}
	}
	return len(wrapped) > 0
}
