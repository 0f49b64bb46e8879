package watch

import (
	"fmt"
	"time"
)

// ErrorKind says how an informer handles an error.
type ErrorKind uint8

const (
	// KindUnavailable: no response, or a server error.
	KindUnavailable ErrorKind = iota
	// KindExpired: 410, the resourceVersion or continue token is too old.
	KindExpired
	// KindTooLargeVersion: 504, the server has not reached the requested resourceVersion.
	KindTooLargeVersion
	// KindTooManyRequests: 429.
	KindTooManyRequests
	// KindUnauthorized: 401.
	KindUnauthorized
	// KindForbidden: 403.
	KindForbidden
	// KindNotFound: 404, the server does not have the kind.
	KindNotFound
	// KindInvalid: 400, 405, 406, 415 or 422, the server refuses the parameters.
	KindInvalid
	// KindMalformed: the response cannot be read.
	KindMalformed
	// KindObject: one object or event cannot be read. The next one can.
	KindObject
)

var errorKindNames = [...]string{
	"unavailable", "expired", "too large resource version", "too many requests",
	"unauthorized", "forbidden", "not found", "invalid", "malformed", "bad object",
}

// String returns the kind in lower-case words, such as "too many requests".
func (k ErrorKind) String() string {
	if int(k) >= len(errorKindNames) {
		return fmt.Sprintf("error kind %d", uint8(k))
	}
	return errorKindNames[k]
}

// MarshalText implements encoding.TextMarshaler. It never fails.
func (k ErrorKind) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// Error is the error of a list or watch.
type Error struct {
	Kind ErrorKind
	// Code is the HTTP status code, or 0 without a response.
	Code int
	// Message names the verb, the resource, the namespace and the reason.
	Message string
	// RetryAfter is the pause that the server asks for, or 0.
	RetryAfter time.Duration
	// Err is the cause, or nil.
	Err error
}

// Error implements error.
func (e *Error) Error() string {
	switch {
	case e.Message != "":
		return e.Message
	case e.Err != nil:
		return e.Kind.String() + ": " + e.Err.Error()
	}
	return e.Kind.String()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }
