package watch

import (
	"fmt"
	"time"
)

// ErrorType says how an informer handles an error.
type ErrorType uint8

const (
	// ErrorUnavailable: no response, or a server error.
	ErrorUnavailable ErrorType = iota
	// ErrorExpired: 410, the resourceVersion or continue token is too old.
	ErrorExpired
	// ErrorTooLargeVersion: 504, the server has not reached the requested resourceVersion.
	ErrorTooLargeVersion
	// ErrorTooManyRequests: 429.
	ErrorTooManyRequests
	// ErrorUnauthorized: 401.
	ErrorUnauthorized
	// ErrorForbidden: 403.
	ErrorForbidden
	// ErrorNotFound: 404, the server does not have the kind.
	ErrorNotFound
	// ErrorInvalid: 400, 405, 406, 415 or 422, the server refuses the parameters.
	ErrorInvalid
	// ErrorMalformed: the response cannot be read.
	ErrorMalformed
	// ErrorBadObject: one object or event cannot be read. The next one can.
	ErrorBadObject
)

var errorTypeNames = [...]string{
	"unavailable", "expired", "too large resource version", "too many requests",
	"unauthorized", "forbidden", "not found", "invalid", "malformed", "bad object",
}

// String returns the type in lower-case words, such as "too many requests".
func (t ErrorType) String() string {
	if int(t) >= len(errorTypeNames) {
		return fmt.Sprintf("error kind %d", uint8(t))
	}
	return errorTypeNames[t]
}

// MarshalText implements encoding.TextMarshaler. It never fails.
func (t ErrorType) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// Error is the error of a list or watch.
type Error struct {
	Type ErrorType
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
		return e.Type.String() + ": " + e.Err.Error()
	}
	return e.Type.String()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }
