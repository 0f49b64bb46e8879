package hook

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/workqueue"
)

// The program that "hark run" runs reports its result with an answer, a JSON
// object such as {"requeueAfter":"30s"}. parseAnswer reads it, and toResult
// turns it into a Result or an error. The parser is strict, and its errors tell
// the author of the program what to change.

// Result is the result of a successful run.
type Result struct {
	// RequeueAfter is the time until another run; 0 means none.
	RequeueAfter time.Duration
}

// ErrAgain is returned when the program asks for another try later. It does not
// count as a failure, except with --once, which has to end.
var ErrAgain = errors.New("the program asked for a retry")

// ParkError is returned when an object is to be parked, which means that it is
// not retried until it changes. Usually the program has asked for that.
// Command.ArgsFor also returns it.
type ParkError struct {
	// Reason is the text that the user sees.
	Reason string

	// Err is the *ExitError of a program that ended with exitPark and gave no
	// reason. Otherwise it is nil.
	Err error
}

// Error implements error.
func (e *ParkError) Error() string { return e.Reason }

// Unwrap returns Err.
func (e *ParkError) Unwrap() error { return e.Err }

// resultVariable names the path to which a program writes its answers.
const resultVariable = "HARK_RESULT"

// answer is the JSON object with which a program answers. A nil field was not
// given. The package comment describes the fields.
type answer struct {
	ID           string
	RequeueAfter *string
	Park         *string
	Retry        *bool
	Error        *string
	RetryAfter   *string
}

// maxAnswer is the maximum length of an answer in bytes.
const maxAnswer = 64 << 10

// errBadAnswer is wrapped by the errors that say what is wrong with an answer.
var errBadAnswer = errors.New("the answer in $HARK_RESULT is not valid")

func badAnswer(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errBadAnswer, fmt.Sprintf(format, args...))
}

// parseAnswer decodes an answer. It fails unless text is a single JSON object
// with only the fields of answer, each of the right type and at most once.
//
// The text may contain a part of a Secret, so an error quotes nothing from it
// but the name of a field, after hide has redacted that.
func parseAnswer(text []byte, hide redactor) (answer, error) {
	text = bytes.TrimSpace(text)
	if err := checkSyntax(text); err != nil {
		return answer{}, err
	}

	// Decode field by field, because json.Unmarshal would accept a field that
	// occurs twice, or is spelled in another case.
	var a answer
	seen := map[string]bool{}
	decoder := json.NewDecoder(bytes.NewReader(text))

	// Token cannot fail, because checkSyntax has accepted the text.
	_, _ = decoder.Token() // the opening brace
	for decoder.More() {
		token, _ := decoder.Token()
		name, _ := token.(string)

		target, want := a.field(name)
		if target == nil {
			return answer{}, badAnswer("unknown field %q; "+
				"the fields are requeueAfter, park, retry, error, retryAfter and id",
				truncate(hide(name)))
		}
		if seen[name] {
			return answer{}, badAnswer("%s occurs twice", name)
		}
		seen[name] = true

		if err := decoder.Decode(target); err != nil {
			return answer{}, badAnswer("%s must be %s", name, want)
		}
	}
	return a, nil
}

// field returns a pointer to the field with this JSON name, or nil if there is
// none. want describes the field's type for an error message.
func (a *answer) field(name string) (target any, want string) {
	switch name {
	case "id":
		return &a.ID, "a string"
	case "requeueAfter":
		return &a.RequeueAfter, `a string such as "30s"`
	case "park":
		return &a.Park, "a string"
	case "retry":
		return &a.Retry, "true or false"
	case "error":
		return &a.Error, "a string"
	case "retryAfter":
		return &a.RetryAfter, `a string such as "30s"`
	}
	return nil, ""
}

// checkSyntax fails unless text is a single JSON object of at most maxAnswer bytes.
func checkSyntax(text []byte) error {
	switch {
	case len(text) > maxAnswer:
		return badAnswer("it is longer than %d KiB", maxAnswer>>10)
	case bytes.HasPrefix(text, []byte("\ufeff")), bytes.HasPrefix(text, []byte("\xff\xfe")):
		return badAnswer("it begins with a byte order mark; write UTF-8 without one")
	case !bytes.HasPrefix(text, []byte("{")):
		return badAnswer(`it does not begin with {; want a JSON object such as {"error":"reason"}`)
	}

	var object json.RawMessage
	err := json.NewDecoder(bytes.NewReader(text)).Decode(&object)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return badAnswer("JSON syntax error near byte %d; "+
			"check the quotes, or build the answer with jq", syntax.Offset)
	}
	if err != nil {
		return badAnswer("a closing quote or brace is missing")
	}
	if len(object) < len(text) {
		return badAnswer("text follows the JSON object; write only one answer")
	}
	return nil
}

// looksLikeAnswer reports whether parseAnswer would accept a line of output.
func looksLikeAnswer(line []byte) bool {
	// The error is not shown, so the redactor needs no Secrets.
	_, err := parseAnswer(line, redact.TextFunc())
	return err == nil
}

// splitAnswers is a bufio.SplitFunc for a pipe with several answers. A token is
// one JSON object, which may span several lines and need not end with a
// newline. If the input is not a valid object, the token is the rest of the
// line, so that reading can resume after a malformed answer.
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

		// Ask for more input if the object is merely incomplete.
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
	if fields := a.exclusiveFields(); len(fields) > 1 {
		return Result{}, badAnswer("%s exclude each other", strings.Join(fields, " and "))
	}

	switch {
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
		// retryAfter on its own counts as a failure.
		return Result{}, a.withRetryAfter(errors.New(noReason))
	}
	return Result{}, nil
}

// exclusiveFields returns the names of the given fields that cannot be combined
// with each other. A valid answer has at most one.
func (a answer) exclusiveFields() (names []string) {
	if a.RequeueAfter != nil {
		names = append(names, "requeueAfter")
	}
	if a.Park != nil {
		names = append(names, "park")
	}

	// retryAfter may accompany retry and error, but not the two fields above.
	if a.RetryAfter != nil && len(names) > 0 {
		names = append(names, "retryAfter")
	}
	if a.Retry != nil {
		names = append(names, "retry")
	}
	if a.Error != nil {
		names = append(names, "error")
	}
	return names
}

// withAnswerError combines err, the error of a run, with invalid, which says
// what is wrong with the run's answer. The result is a *ParkError if err is
// one, and otherwise an ordinary failure.
func withAnswerError(err, invalid error) error {
	// Only the text of err is kept. If it were wrapped, an ErrAgain would keep
	// the run from counting as a failure.
	both := fmt.Errorf("%s; %w", err.Error(), invalid)
	if _, parks := errors.AsType[*ParkError](err); parks {
		return &ParkError{Reason: both.Error()}
	}
	return both
}

// withRetryAfter gives an error the time of its retry, if the answer has one.
func (a answer) withRetryAfter(err error) error {
	if a.RetryAfter == nil {
		return err
	}

	after, invalid := parsePause("retryAfter", *a.RetryAfter)
	if invalid != nil {
		return withAnswerError(err, invalid)
	}
	return workqueue.RetryAfter(err, after)
}

// parsePause reads the positive duration in a field of an answer.
func parsePause(field, text string) (time.Duration, error) {
	after, err := time.ParseDuration(text)
	if err != nil || after <= 0 {
		return 0, fmt.Errorf("%s is %q; want a positive time in ms, s, m or h, such as 30s",
			field, truncate(text))
	}
	return after, nil
}
