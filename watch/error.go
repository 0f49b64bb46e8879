package watch

import (
	"fmt"
	"time"
)

// ErrorType classifies the failure of a list or watch. An informer chooses by
// it how to recover. The numbers below are the usual HTTP status codes.
type ErrorType uint8

const (
	// ErrorUnavailable means that there was no response, a broken connection, or
	// a server error. It is also the type of any failure that has no other.
	ErrorUnavailable ErrorType = iota
	// ErrorExpired means that the resourceVersion or continue token is too old (410).
	ErrorExpired
	// ErrorTooLargeVersion means that the server has not reached the requested
	// resourceVersion (504).
	ErrorTooLargeVersion
	// ErrorTooManyRequests means that the server is throttling requests (429).
	ErrorTooManyRequests
	// ErrorUnauthorized means that the server does not accept the credentials (401).
	ErrorUnauthorized
	// ErrorForbidden means that the user lacks the permission (403).
	ErrorForbidden
	// ErrorNotFound means that the server does not have the kind (404).
	ErrorNotFound
	// ErrorInvalid means that the server refuses the parameters (400, 405, 406,
	// 415 or 422).
	ErrorInvalid
	// ErrorMalformed means that the response cannot be read, or that it
	// contradicts an earlier one.
	ErrorMalformed
	// ErrorBadObject means that one object or event cannot be read. The stream
	// continues with the next one.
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
	// Code is the HTTP status code with which the server has answered. It is 0 if
	// the failure has none, for example after a broken connection.
	Code int
	// Message is the text of the error. For a failed request it names the verb,
	// the resource, the namespace and the reason. If it is "", the text is made
	// from Type and Err.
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
