package hook

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	strictjson "sigs.k8s.io/json"

	"github.com/gocampus/hark/workqueue"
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

// resultVariable names the path to which a program writes its answers.
const resultVariable = "HARK_RESULT"

// answer is the JSON object with which a program answers.
type answer struct {
	ID           string  `json:"id"`
	RequeueAfter *string `json:"requeueAfter"`
	Park         *string `json:"park"`
	Retry        *bool   `json:"retry"`
	Error        *string `json:"error"`
	RetryAfter   *string `json:"retryAfter"`
}

// maxAnswer is the maximum length of an answer in bytes.
const maxAnswer = 64 << 10

// errBadAnswer does not quote the answer, which may contain a part of a Secret.
var errBadAnswer = errors.New(`the answer in $HARK_RESULT is not valid: want one JSON object of at most 64 KiB, such as {"error":"reason"}`)

// parseAnswer returns errBadAnswer unless text is a single JSON object with only the fields of
// answer. Each must have the right type, and may occur once.
func parseAnswer(text []byte) (answer, error) {
	text = bytes.TrimSpace(text)
	if len(text) > maxAnswer || !bytes.HasPrefix(text, []byte("{")) {
		return answer{}, errBadAnswer
	}
	var a answer
	violations, err := strictjson.UnmarshalStrict(text, &a)
	if err != nil || len(violations) > 0 {
		return answer{}, errBadAnswer
	}
	return a, nil
}

// looksLikeAnswer reports whether a line of output would be valid as an answer.
func looksLikeAnswer(line []byte) bool {
	_, err := parseAnswer(line)
	return err == nil
}

// splitAnswers is a bufio.SplitFunc. A token is a JSON object, which may have several lines and
// needs no line feed. Of other text, a token is the rest of the line.
func splitAnswers(data []byte, atEOF bool) (advance int, token []byte, err error) {
	text := bytes.TrimLeft(data, " \t\r\n")
	spaces := len(data) - len(text)
	if len(text) == 0 {
		return spaces, nil, nil
	}
	if text[0] == '{' {
		var object json.RawMessage
		err := json.NewDecoder(bytes.NewReader(text)).Decode(&object)
		if err == nil {
			return spaces + len(object), object, nil
		}
		mayContinue := !atEOF && len(text) <= maxAnswer
		if mayContinue && errors.Is(err, io.ErrUnexpectedEOF) {
			return spaces, nil, nil
		}
	}
	line, _, _ := bytes.Cut(text, []byte("\n"))
	return spaces + len(line), line, nil
}

// noReason replaces an empty text of park or error.
const noReason = "the answer in $HARK_RESULT gives no reason"

// toResult converts an answer to the result of a run.
func (a answer) toResult() (Result, error) {
	results := 0
	for _, given := range [...]bool{a.RequeueAfter != nil, a.Park != nil, a.Retry != nil, a.Error != nil} {
		if given {
			results++
		}
	}
	isRetried := a.RequeueAfter == nil && a.Park == nil
	switch {
	case results > 1, a.RetryAfter != nil && !isRetried:
		return Result{}, errors.New("the answer says several things at once")
	case a.RequeueAfter != nil:
		after, err := parsePause("requeueAfter", *a.RequeueAfter)
		return Result{RequeueAfter: after}, err
	case a.Park != nil:
		return Result{}, &ParkError{Reason: cmp.Or(truncate(*a.Park), noReason)}
	case a.Error != nil:
		return Result{}, a.withRetryAfter(errors.New(cmp.Or(truncate(*a.Error), noReason)))
	case a.Retry != nil && *a.Retry:
		return Result{}, a.withRetryAfter(ErrAgain)
	case a.RetryAfter != nil:
		return Result{}, a.withRetryAfter(errors.New(noReason))
	}
	return Result{}, nil
}

// withRetryAfter gives an error the time of its retry, if the answer has one.
func (a answer) withRetryAfter(err error) error {
	if a.RetryAfter == nil {
		return err
	}
	after, invalid := parsePause("retryAfter", *a.RetryAfter)
	if invalid != nil {
		return fmt.Errorf("%s; %w", err.Error(), invalid) // an ordinary failure, whose text names both
	}
	return workqueue.RetryAfter(err, after)
}

// parsePause reads the positive duration in a field of an answer.
func parsePause(field, text string) (time.Duration, error) {
	after, err := time.ParseDuration(text)
	if err != nil || after <= 0 {
		return 0, fmt.Errorf("%s is %q; want a time such as 30s", field, truncate(text))
	}
	return after, nil
}
