// Package logs connects Hark's slog loggers to logr, which client-go and
// controller-runtime use. It also holds the messages that several packages log.
package logs

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"

	"github.com/go-logr/logr"
)

// Adapt returns the logger to use for one that the user has passed. Nil means
// slog.Default().
//
// logr has no level for warnings, and would show Hark's warnings about failures
// as information. So if the logger comes from logr.ToSlogHandler, Adapt replaces
// its handler by one that passes these warnings on as errors. Any other logger
// is returned unchanged.
func Adapt(logger *slog.Logger) *slog.Logger {
	logger = cmp.Or(logger, slog.Default())
	_, isHidden := logger.Handler().(hiddenHandler)
	if !isHidden && reflect.TypeOf(logger.Handler()) != logrHandlerType {
		return logger
	}
	return slog.New(handler{logger: logr.FromSlogHandler(hiddenHandler{logger.Handler()})})
}

// logrHandlerType is the private type that logr.ToSlogHandler returns.
var logrHandlerType = reflect.TypeOf(logr.ToSlogHandler(logr.Discard()))

// hiddenHandler keeps logr.FromSlogHandler from recognizing logr's own handler. It
// would unwrap the user's sink and initialize it again, which is a data race, and
// makes all the user's later log lines name the wrong caller.
type hiddenHandler struct{ slog.Handler }

// FromContext returns the logr logger of a context as Adapt would, or nil if
// there is none.
func FromContext(ctx context.Context) *slog.Logger {
	logger, err := logr.FromContext(ctx)
	if err != nil {
		return nil
	}

	// A logr logger that only wraps a slog.Handler is unwrapped again.
	if _, wrapsHandler := logger.GetSink().(logr.Underlier); wrapsHandler {
		return slog.New(logr.ToSlogHandler(logger))
	}
	return slog.New(handler{logger: logger})
}

// NewContext returns a context in which logr.FromContext and klog.FromContext
// find logger. If logger only adapts a logr logger, they find the original.
func NewContext(ctx context.Context, logger *slog.Logger) context.Context {
	if h, isLogr := logger.Handler().(handler); isLogr {
		return logr.NewContext(ctx, h.logger)
	}
	return logr.NewContextWithSlogLogger(ctx, logger)
}

// handler is a slog.Handler that passes records to a logr logger. Unlike that
// of logr.ToSlogHandler, it logs warnings about failures as errors.
type handler struct {
	logger logr.Logger
	group  string // the names of the open groups, each with a dot
}

// Enabled implements slog.Handler. The verbosity of logr is the negative level.
// Warnings always pass, because Handle may turn them into errors, which logr
// writes at any verbosity.
func (h handler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || h.logger.V(-int(level)).Enabled()
}

// callDepth is the number of frames between Handle and the code that logs. logr
// skips them, so that it reports the file and line of that code.
const callDepth = 3

// Handle implements slog.Handler. A warning counts as a failure, and is logged
// as an error, if the record has the attribute "error" or "reason". Those are
// the names under which Hark logs what went wrong.
func (h handler) Handle(_ context.Context, r slog.Record) error {
	attrs := slices.Collect(r.Attrs)
	errorIndex := slices.IndexFunc(attrs, func(a slog.Attr) bool {
		return a.Key == "error" || a.Key == "reason"
	})

	logger := h.logger.WithCallDepth(callDepth)
	switch {
	case r.Level >= slog.LevelWarn && errorIndex >= 0:
		// logr takes the error as an argument of its own.
		err := errorOf(attrs[errorIndex].Value)
		attrs = slices.Delete(attrs, errorIndex, errorIndex+1)
		logger.Error(err, r.Message, h.keysAndValues(attrs)...)
	case r.Level >= slog.LevelError:
		logger.Error(nil, r.Message, h.keysAndValues(attrs)...)
	default:
		logger.V(-int(r.Level)).Info(r.Message, h.keysAndValues(attrs)...)
	}
	return nil
}

// errorOf returns the error that value holds, or else one with its text.
func errorOf(value slog.Value) error {
	if err, isError := value.Any().(error); isError {
		return err
	}
	return errors.New(value.String())
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.logger = h.logger.WithValues(h.keysAndValues(attrs)...)
	return h
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	if name != "" {
		h.group += name + "."
	}
	return h
}

// keysAndValues converts attributes to logr's form. logr has no groups, so their
// names become prefixes of the keys.
func (h handler) keysAndValues(attrs []slog.Attr) []any {
	var all []any
	for _, a := range attrs {
		value := a.Value.Resolve()
		if value.Kind() == slog.KindGroup {
			inGroup := h.WithGroup(a.Key).(handler)
			all = append(all, inGroup.keysAndValues(value.Group())...)
			continue
		}
		all = append(all, h.group+a.Key, value.Any())
	}
	return all
}
