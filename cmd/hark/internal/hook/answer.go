package hook

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	strictjson "sigs.k8s.io/json"

	"github.com/gocampus/hark/cmd/hark/internal/text"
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
	ID           string  `json:"id"`
	RequeueAfter *string `json:"requeueAfter"`
	Park         *string `json:"park"`
	Retry        *bool   `json:"retry"`
	Error        *string `json:"error"`
	RetryAfter   *string `json:"retryAfter"`
}

// maxAnswer is the maximum length of an answer in bytes.
const maxAnswer = 64 << 10

// answerError says what is wrong with an answer.
type answerError struct {
	message string
	isEmpty bool // the answer has nothing but white space
}

// Error implements error.
func (e *answerError) Error() string { return e.message }

func badAnswer(lang text.Lang, reason string) *answerError {
	return &answerError{message: lang.Say(text.BadAnswer, "reason", reason)}
}

// newTextDecoder returns the decoder with which kubectl reads files: UTF-8, unless a
// byte order mark says UTF-16.
func newTextDecoder() transform.Transformer {
	return unicode.BOMOverride(unicode.UTF8.NewDecoder())
}

// parseAnswer decodes an answer. It fails unless content is a single JSON object
// with only the fields of answer, each of the right type and at most once.
//
// The content may hold a part of a Secret, so an error quotes nothing from it
// but the name of a field, after hide has redacted that.
func parseAnswer(content []byte, hide redactor, lang text.Lang) (answer, error) {
	if len(content) > maxAnswer {
		limit := strconv.Itoa(maxAnswer >> 10)
		return answer{}, badAnswer(lang, lang.Say(text.AnswerTooLong, "limit", limit))
	}
	content, _, err := transform.Bytes(newTextDecoder(), content)
	if err != nil {
		return answer{}, badAnswer(lang, err.Error())
	}

	// A shell creates the file before the command that is to fill it can fail.
	if len(bytes.TrimSpace(content)) == 0 {
		empty := badAnswer(lang, lang.Say(text.AnswerEmpty))
		empty.isEmpty = true
		return answer{}, empty
	}

	// The pointer stays nil for null, which jq prints for a missing field.
	var a *answer
	fieldErrs, err := strictjson.UnmarshalStrict(content, &a)
	isSyntaxError, offset := strictjson.SyntaxErrorOffset(err)
	wrongType, _ := errors.AsType[*json.UnmarshalTypeError](err)

	var reason string
	switch {
	case isSyntaxError:
		reason = lang.Say(text.AnswerSyntax, "offset", strconv.FormatInt(offset, 10))
	case wrongType != nil && wrongType.Field != "":
		reason = lang.Say(text.AnswerFieldType, "field", wrongType.Field)
	case err != nil, a == nil:
		reason = lang.Say(text.AnswerNotAnObject)
	case len(fieldErrs) > 0:
		if field, ok := errors.AsType[strictjson.FieldError](fieldErrs[0]); ok {
			field.SetFieldPath(truncate(hide.text(field.FieldPath())))
		}
		reason = lang.Say(text.AnswerField, "reason", fieldErrs[0].Error())
	default:
		return *a, nil
	}
	return answer{}, badAnswer(lang, reason)
}

// looksLikeAnswer reports whether parseAnswer would accept a line of output.
func looksLikeAnswer(line []byte) bool {
	// The error is not shown, so the redactor needs no Secrets.
	_, err := parseAnswer(line, redactorOf(), text.English)
	return err == nil
}

// splitAnswers is a bufio.SplitFunc for a pipe with several answers. A token is
// one JSON object, which may span several lines and need not end with a
// newline. If the input is not a valid object, the token is the rest of the
// line, so that reading can resume after a malformed answer.
func splitAnswers(data []byte, atEOF bool) (advance int, token []byte, err error) {
	rest := bytes.TrimLeft(data, " \t\r\n")
	spaces := len(data) - len(rest)
	if len(rest) == 0 {
		return spaces, nil, nil
	}

	if rest[0] == '{' {
		var object json.RawMessage
		err := json.NewDecoder(bytes.NewReader(rest)).Decode(&object)
		if err == nil {
			return spaces + len(object), object, nil
		}

		// Ask for more input if the object is merely incomplete.
		mayContinue := !atEOF && len(rest) <= maxAnswer
		if mayContinue && errors.Is(err, io.ErrUnexpectedEOF) {
			return spaces, nil, nil
		}
	}

	line, _, _ := bytes.Cut(rest, []byte("\n"))
	return spaces + len(line), line, nil
}

// noReason replaces an empty text of park or error.
const noReason = "the answer in $HARK_RESULT gives no reason"

// toResult converts an answer to the result of a run.
func (a answer) toResult(lang text.Lang) (Result, error) {
	if fields := a.exclusiveFields(); len(fields) > 1 {
		reason := lang.Say(text.AnswerFieldsExclusive, "field", fields[0], "other", fields[1])
		return Result{}, badAnswer(lang, reason)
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
func parsePause(field, value string) (time.Duration, error) {
	after, err := time.ParseDuration(value)
	if err != nil || after <= 0 {
		return 0, fmt.Errorf("%s is %q; want a positive time in ms, s, m or h, such as 30s",
			field, truncate(value))
	}
	return after, nil
}
