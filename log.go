package hark

import (
	"context"
	"log/slog"

	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/logs"
)

// loggers has the loggers of a controller. It is replaced, never modified.
type loggers struct {
	named *slog.Logger // with the name of the controller
	// isDefault is set if neither ManagerOptions.Logger nor the context of Run has a logger.
	isDefault bool
}

// setLogger makes the controller use a logger. nil means the default.
func (r *untypedController) setLogger(logger *slog.Logger) {
	r.cache.loggers.Store(&loggers{named: logs.Adapt(logger).With("controller", r.name), isDefault: logger == nil})
}

func (r *untypedController) log() *slog.Logger { return r.cache.Logger() }

// withKeyLogger returns the context of a reconcile. By default a program's calls of klog still reach klog, with its flags.
func (r *untypedController) withKeyLogger(ctx context.Context, k Key) context.Context {
	l := r.cache.loggers.Load()
	if l.isDefault {
		return klog.NewContext(ctx, klog.Background().WithValues("controller", r.name, "key", k))
	}
	return logs.NewContext(ctx, l.named.With("key", k))
}

// Logger returns the controller's logger with the attribute "controller", and in Reconcile and Cleanup also
// with "key". klog.FromContext and logr.FromContext have the same attributes there.
func (c *Cache) Logger() *slog.Logger {
	if c.stores == nil || c.given != nil {
		return slog.Default()
	}
	named := c.loggers.Load().named
	if c.key == nil {
		return named
	}
	return named.With("key", *c.key)
}
