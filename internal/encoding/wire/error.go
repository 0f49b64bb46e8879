package wire

import (
	"errors"
	"fmt"
)

// Error describes input that is malformed or cannot be read.
type Error struct {
	// Offset is the position in the stream or object.
	Offset int64
	// What says what is wrong, such as "event has no type".
	What string
	// Object is true if only one object or frame is bad. The reader can continue
	// with the next one. Otherwise the stream must be opened again.
	Object bool
	// Err is the cause, such as io.ErrUnexpectedEOF. It is nil for bad content.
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

// shiftErrorOffset modifies err, whose offset counts from the start of an
// object, so that it counts from the start of the stream. It returns err.
func shiftErrorOffset(err error, objectOffset int64) error {
	if e, ok := errors.AsType[*Error](err); ok {
		e.Offset += objectOffset
	}
	return err
}

// checkSize returns an error if the value that began at the given offset is
// over the limit. what names the value in the message.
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
