package wire

import (
	"errors"
	"fmt"
)

// Error describes input that is malformed or cannot be read.
type Error struct {
	// Offset is the position of the problem in bytes. It counts from the start
	// of the stream for the errors of a ListReader or WatchReader, and
	// otherwise from the start of the object.
	Offset int64
	// What says what is wrong, such as "event has no type".
	What string
	// Object is true if the error concerns only one item of a list or one event
	// of a watch. The reader can then continue with the next one. Otherwise the
	// error is final, and the list or watch must be requested again.
	Object bool
	// Err is the underlying error, such as io.ErrUnexpectedEOF or an error of
	// package protowire. It is nil if What says everything.
	Err error
}

// Error implements error.
func (e *Error) Error() string {
	if e.Err != nil {
		return fmt.Sprintf("wire: at byte %d: %s: %v", e.Offset, e.What, e.Err)
	}
	return fmt.Sprintf("wire: at byte %d: %s", e.Offset, e.What)
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// shiftErrorOffset modifies an *Error whose offset counts from the start of an
// object, so that it counts from the start of the stream. objectOffset is where
// the object begins in the stream. It returns err.
func shiftErrorOffset(err error, objectOffset int64) error {
	if e, ok := errors.AsType[*Error](err); ok {
		e.Offset += objectOffset
	}
	return err
}

// checkSize returns an error if size is over the limit. what names the value in
// the message, and began is its offset in the stream. The error has Object set,
// so the caller must skip the value or clear that field.
func checkSize(what string, began, size int64, limit int) error {
	if size <= int64(limit) {
		return nil
	}
	return &Error{
		Offset: began,
		What:   fmt.Sprintf("%s of %d bytes is longer than the limit of %d", what, size, limit),
		Object: true,
	}
}
