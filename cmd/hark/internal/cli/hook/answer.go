package hook

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
)

// Result is the result of a successful run.
type Result struct {
	// RequeueAfter is the time until another run; 0 means none.
	RequeueAfter time.Duration
}

// ErrAgain is returned when the program asks for another try later. It does not
// count as a failure.
var ErrAgain = errors.New("the program asked for a retry")

// ParkError is returned when the program parks its object.
type ParkError struct {
	Reason string
	Err    error // the program's exit error if the exit code was the answer, else nil
}

// Error implements error.
func (e *ParkError) Error() string { return e.Reason }

// Unwrap returns Err.
func (e *ParkError) Unwrap() error { return e.Err }

// answer is the JSON line with which a program answers.
type answer struct {
	RequeueAfter *string `json:"requeueAfter"`
	Park         *string `json:"park"`
	Retry        *bool   `json:"retry"`
	Error        *string `json:"error"`
}

// maxAnswer is the maximum length of an answer in bytes.
const maxAnswer = 4 << 10

// parseAnswer parses a line. ok is false unless the line is a single JSON object
// with only the fields of answer, each of the right type.
func parseAnswer(line []byte) (a answer, ok bool) {
	line = bytes.TrimSpace(line)
	if len(line) > maxAnswer || len(line) < 2 || line[0] != '{' {
		return a, false
	}
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&a) != nil {
		return a, false
	}
	_, err := decoder.Token()
	return a, err == io.EOF
}

// isResult reports whether an answer is allowed as the last line of a program that
// is started for each request. Exit codes say the rest.
func (a answer) isResult() bool {
	return a.Retry == nil && a.Error == nil && (a.RequeueAfter == nil) != (a.Park == nil)
}

// toResult converts an answer to the result of a run.
func (a answer) toResult() (Result, error) {
	results := 0
	for _, given := range [...]bool{a.RequeueAfter != nil, a.Park != nil, a.Retry != nil, a.Error != nil} {
		if given {
			results++
		}
	}
	switch {
	case results > 1:
		return Result{}, errors.New("the answer says several things at once")
	case a.RequeueAfter != nil:
		return parseRequeueAfter(*a.RequeueAfter)
	case a.Park != nil:
		return Result{}, &ParkError{Reason: *a.Park}
	case a.Error != nil:
		return Result{}, errors.New(truncate(*a.Error))
	case a.Retry != nil && *a.Retry:
		return Result{}, ErrAgain
	}
	return Result{}, nil
}

func parseRequeueAfter(text string) (Result, error) {
	after, err := time.ParseDuration(text)
	if err != nil || after <= 0 {
		return Result{}, fmt.Errorf("requeueAfter is %q; want a time such as 30s", truncate(text))
	}
	return Result{RequeueAfter: after}, nil
}
