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

	"github.com/gocampus/hark/internal/apiserver/service"
	"github.com/gocampus/hark/internal/support/logs"
	"github.com/gocampus/hark/internal/workqueue"
)

// This file records what goes wrong in the controller during a trial, which is
// one run under Check. Errors are normal, and matter only if they never end:
// see checkRecovery. Panics and violations of Scenario.Invariant are called
// problems. They raise an alarm at once, without the further runs that confirm
// a difference.

// controllerError is an error that the controller has reported, or a write that
// the server has rejected.
type controllerError struct {
	step int
	at   time.Duration // since the start of the run
	text string
	// isRejection is set for a rejected write, which the controller may have
	// expected.
	isRejection bool
}

// withErrorReports returns the context for the controller. Hark reports its
// failed reconciles through this context, whichever logger it uses. The errors
// of other libraries are seen if they are logged to the context's logger.
func (r *trial) withErrorReports(ctx context.Context) context.Context {
	ctx = logr.NewContext(ctx, logr.New(errorSink{trial: r}))
	return logs.WithFailureReport(ctx, func(err error) {
		if p, ok := errors.AsType[*workqueue.PanicError](err); ok {
			r.recordPanic(p.Value, string(p.Stack))
		}
		r.recordError(err, "")
	})
}

// recordError records err, or message if err is nil.
func (r *trial) recordError(err error, message string) {
	if err != nil {
		message = err.Error()
	}
	r.addError(controllerError{text: message})
}

// addError records an error with the current step and time, unless the run is
// over. An error may be reported twice in a row at the same instant, for
// example through the context and through the logger. It then counts once.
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

// recordRejection records an error if code says that the server rejected a
// write. It leaves out what controllers expect: "already exists" for a
// creation, and "not found" for a deletion.
func (r *trial) recordRejection(sent sentRequest, code int) {
	alreadyExists := sent.id.verb == "create" && code == http.StatusConflict
	alreadyGone := sent.id.verb == "delete" && code == http.StatusNotFound
	isExpected := alreadyExists || alreadyGone
	if code >= http.StatusBadRequest && !isExpected {
		text := fmt.Sprintf("the server has answered %v with %d %s",
			sent.id, code, http.StatusText(code))
		r.addError(controllerError{text: text, isRejection: true})
	}
}

// errorsIn returns the errors of a step, oldest first. The run must be over.
func (r *trial) errorsIn(step int) []controllerError {
	return slices.DeleteFunc(slices.Clone(r.errors), func(e controllerError) bool {
		return e.step != step
	})
}

// errorAfterRestart returns the last error that the controller has reported
// after the restart of trialOptions.restartsAtEnd. It ignores rejected writes,
// errors that also came at the first start, and errors after which the
// controller changed an object. It returns "" if none is left. The run must be
// over.
func (r *trial) errorAfterRestart() string {
	// A change by the controller shows that it got past the errors before it.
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
		isExpected := e.isRejection || slices.ContainsFunc(ofEachStart, isSame)
		if e.at >= since && !isExpected {
			return e.text
		}
	}
	return ""
}

// recordPanic records a panic as a problem, with the top of its stack.
func (r *trial) recordPanic(value any, stack string) {
	// The frames above the call of panic belong to the code that has recovered.
	if at := strings.LastIndex(stack, "\npanic("); at >= 0 {
		stack = stack[at+1:]
	}

	const maxLines = 14 // seven frames of two lines each
	lines := strings.Split(stack, "\n")
	top := strings.Join(lines[:min(len(lines), maxLines)], "\n")
	r.recordProblem(panicName(stack), fmt.Sprintf("%v\n%s", value, top))
}

// callInStack matches a call in a stack trace, and captures the name of the
// function without its import path. A logged panic has its stack only as text.
var callInStack = regexp.MustCompile(`(?m)^(?:\S*/)?(\S+)\(.*\)$`)

// panicName names a panic after the innermost function outside of the runtime,
// as in "panic in main.reconcile".
func panicName(stack string) string {
	for _, call := range callInStack.FindAllStringSubmatch(stack, -1) {
		function := call[1]
		if function != "panic" && !strings.HasPrefix(function, "runtime.") {
			return "panic in " + function
		}
	}
	return "panic"
}

// errorSink is the logger in the context of the controller. It prints nothing,
// because hundreds of runs would repeat it.
type errorSink struct{ trial *trial }

func (errorSink) Init(logr.RuntimeInfo)            {}
func (errorSink) Enabled(int) bool                 { return false }
func (errorSink) Info(int, string, ...any)         {}
func (s errorSink) WithValues(...any) logr.LogSink { return s }
func (s errorSink) WithName(string) logr.LogSink   { return s }

// Error implements logr.LogSink. Besides the error, it records a panic if the
// attribute "stack" shows one. Hark logs recovered panics that way, in
// internal/workqueue, internal/manager and internal/factory.
func (s errorSink) Error(err error, message string, keysAndValues ...any) {
	s.trial.recordError(err, message)
	for pair := range slices.Chunk(keysAndValues, 2) {
		// The last chunk has no value if the caller passed an odd number of
		// arguments, so pair[1] might not exist.
		stack := fmt.Sprint(pair[len(pair)-1])
		if pair[0] == "stack" && strings.Contains(stack, "\npanic(") {
			s.trial.recordPanic(err, stack)
		}
	}
}

// A problem is a panic or a violation of the invariant.
type problem struct {
	name, text string
	step       int
}

// maxProblems bounds the problems of a run. If the error of an invariant
// contains a counter, each violation has a new name.
const maxProblems = 5

// recordProblem records a problem, unless one of the same name is known, the
// run has maxProblems already, or the run is over.
func (r *trial) recordProblem(name, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isOver || len(r.problems) >= maxProblems {
		return
	}
	isKnown := slices.ContainsFunc(r.problems, func(p problem) bool { return p.name == name })
	if isKnown {
		return
	}

	text = fmt.Sprintf("at %v: %s", time.Since(r.began).Round(time.Millisecond), text)
	r.problems = append(r.problems, problem{name: name, text: text, step: r.step})
}

// checkInvariant calls Scenario.Invariant, and records its error as a problem.
// A run with trialOptions.startsLate is exempt, because its steps take place
// without the controller.
func (r *trial) checkInvariant() {
	if r.scenario.Invariant == nil || r.startsLate {
		return
	}
	if err := r.scenario.Invariant(r.server); err != nil {
		firstLine, _, _ := strings.Cut(err.Error(), "\n")
		r.recordProblem("invariant ("+firstLine+")", err.Error())
	}
}
