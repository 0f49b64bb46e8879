package wire

import "fmt"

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
