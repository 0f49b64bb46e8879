package harktest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/go-logr/logr"

	"github.com/gocampus/hark/workqueue"

	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/logs"
)

// This file collects the errors and panics of a controller under Check.

// controllerError is an error that the controller has reported, or a write that
// the server has rejected.
type controllerError struct {
	step int
	at   time.Duration // since the start of the run
	text string
	// isResponse is set for a rejected write, which the controller may have expected.
	isResponse bool
}

// withErrorReports returns the context for the controller. Hark reports its
// failed reconciles through this context, whichever logger it uses. The errors
// of other libraries are seen if they are logged to the context's logger.
func (r *trial) withErrorReports(ctx context.Context) context.Context {
	return logs.WithFailureReport(logr.NewContext(ctx, logr.New(errorSink{r})), func(err error) {
		if p, ok := errors.AsType[*workqueue.PanicError](err); ok {
			r.notePanic(p.Value, string(p.Stack))
		}
		r.noteError(err, "")
	})
}

// noteError records err, or message if err is nil.
func (r *trial) noteError(err error, message string) {
	if err != nil {
		message = err.Error()
	}
	r.addError(controllerError{text: message})
}

// addError records an error with the current step and time. An error that is
// reported twice at the same instant, as through two channels, counts once.
func (r *trial) addError(e controllerError) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e.step = r.step
	e.at = time.Since(r.began)

	isRepeated := len(r.errors) > 0 && r.errors[len(r.errors)-1] == e
	if !r.isOver && !isRepeated {
		r.errors = append(r.errors, e)
	}
}

// noteResponse records a write that the server has rejected. Controllers expect
// "already exists", and "not found" for a deletion.
func (r *trial) noteResponse(sent sentRequest, code int) {
	alreadyExists := sent.id.verb == "create" && code == http.StatusConflict
	alreadyGone := sent.id.verb == "delete" && code == http.StatusNotFound
	isExpected := alreadyExists || alreadyGone
	if code >= http.StatusBadRequest && !isExpected {
		text := fmt.Sprintf("the server has answered %v with %d %s",
			sent.id, code, http.StatusText(code))
		r.addError(controllerError{text: text, isResponse: true})
	}
}

func (r *trial) errorsIn(step int) []controllerError {
	return slices.DeleteFunc(slices.Clone(r.errors), func(e controllerError) bool {
		return e.step != step
	})
}

// errorAfterRestart returns the last error that the controller has reported
// after trialOptions.restartsAtEnd. It returns "" if there is none, or if a
// successful write has followed.
func (r *trial) errorAfterRestart() string {
	since := r.restartedAt
	for _, c := range r.history.Changes {
		if c.Author == service.Controller {
			since = max(since, c.At)
		}
	}

	// An error that also came at the first start says nothing about the steps.
	ofEachStart := r.errorsIn(0)
	for _, e := range slices.Backward(r.errors) {
		isSame := func(other controllerError) bool { return other.text == e.text }
		isExpected := e.isResponse || slices.ContainsFunc(ofEachStart, isSame)
		if e.at >= since && !isExpected {
			return e.text
		}
	}
	return ""
}

// callInStack matches the name of a function in a stack, without its import path.
// A logged panic has its stack only as text.
var callInStack = regexp.MustCompile(`(?m)^(?:\S*/)?(\S+)\(.*\)$`)

// notePanic records a panic under the name of its function.
func (r *trial) notePanic(value any, stack string) {
	// The frames above the call of panic belong to the code that has recovered.
	if at := strings.LastIndex(stack, "\npanic("); at >= 0 {
		stack = stack[at+1:]
	}

	// The name is that of the innermost function outside of the runtime.
	name := "panic"
	for _, call := range callInStack.FindAllStringSubmatch(stack, -1) {
		if call[1] != "panic" && !strings.HasPrefix(call[1], "runtime.") {
			name += " in " + call[1]
			break
		}
	}

	const maxLines = 14
	lines := strings.Split(stack, "\n")
	top := strings.Join(lines[:min(len(lines), maxLines)], "\n")
	r.noteProblem(name, fmt.Sprintf("%v\n%s", value, top))
}

// errorSink is the logger in the context of the controller. It prints nothing,
// because hundreds of runs would repeat it.
type errorSink struct{ trial *trial }

func (errorSink) Init(logr.RuntimeInfo)            {}
func (errorSink) Enabled(int) bool                 { return false }
func (errorSink) Info(int, string, ...any)         {}
func (s errorSink) WithValues(...any) logr.LogSink { return s }
func (s errorSink) WithName(string) logr.LogSink   { return s }

// Error also notices the panics that Hark's pools and informers log with their stack.
func (s errorSink) Error(err error, message string, keysAndValues ...any) {
	s.trial.noteError(err, message)
	for pair := range slices.Chunk(keysAndValues, 2) {
		stack := fmt.Sprint(pair[len(pair)-1])
		if pair[0] == "stack" && strings.Contains(stack, "\npanic(") {
			s.trial.notePanic(err, stack)
		}
	}
}

// problem is an alarm that needs no comparison.
type problem struct {
	name, text string
	step       int
}

// maxProblems bounds the problems of a run. If the error of an invariant
// contains a counter, each violation has a new name.
const maxProblems = 5

// noteProblem records a panic or a violation of the invariant, once for each name.
func (r *trial) noteProblem(name, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isKnown := slices.ContainsFunc(r.problems, func(p problem) bool { return p.name == name })
	if !isKnown && !r.isOver && len(r.problems) < maxProblems {
		at := time.Since(r.began).Round(time.Millisecond)
		r.problems = append(r.problems, problem{name, fmt.Sprintf("at %v: %s", at, text), r.step})
	}
}

func (r *trial) checkInvariant() {
	if r.scenario.Invariant == nil || r.startsLate {
		return
	}
	if err := r.scenario.Invariant(r.server); err != nil {
		firstLine, _, _ := strings.Cut(err.Error(), "\n")
		r.noteProblem("invariant ("+firstLine+")", err.Error())
	}
}
