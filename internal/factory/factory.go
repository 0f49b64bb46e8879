// Package factory shares untyped informers among their users. Package informer
// gives them Go types, and a hark.Controller is a user too.
//
// An informer counts its users. It runs from the first Start until the last
// Release. So no user can stop the informer of another one.
package factory

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Factory has one informer for each kind and selection that has users. It is
// safe for concurrent use.
type Factory struct {
	client *kube.Client
	log    *slog.Logger

	mu        sync.Mutex
	informers map[identity]*Shared  // each has at least one user
	scopes    map[Rule]*sharedScope // each has at least one user
}

// identity is equal for users that can share an informer.
type identity struct {
	kind    kube.Kind
	options listwatch.Options
	rule    Rule
}

// New returns a factory. It logs the failures of watches and handlers.
func New(client *kube.Client, log *slog.Logger) *Factory {
	return &Factory{
		client:    client,
		log:       log,
		informers: map[identity]*Shared{},
		scopes:    map[Rule]*sharedScope{},
	}
}

// Client returns the client of all informers.
func (f *Factory) Client() *kube.Client { return f.client }

// Acquire returns the informer of a kind and selection, and counts one more
// user. The user must call Release once. A cluster-scoped kind ignores the
// rule.
func (f *Factory) Acquire(kind kube.Kind, o listwatch.Options, r Rule) *Shared {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.acquire(identityOf(kind, o, r))
}

// acquire counts one more user of an informer. The caller holds mu.
func (f *Factory) acquire(id identity) *Shared {
	i := f.informers[id]
	if i == nil {
		i = newShared(f, id)
		f.informers[id] = i
	}
	i.users++
	return i
}

// identityOf normalizes a selection, so that users who spell it differently
// still share an informer.
func identityOf(kind kube.Kind, o listwatch.Options, r Rule) identity {
	// A single namespace needs no scope, because the request can select it.
	if names := r.Names.List(); len(names) == 1 && r.Shards == nil {
		o.Namespace = names[0]
		r.Names = Names{}
	}
	if !kind.Namespaced {
		o.Namespace = ""
		r = Rule{}
	}

	// If the kind has only JSON, asking for JSON makes no difference.
	if !kind.Protobuf && !o.Optional {
		o.JSON = false
	}

	// Parsing and printing a selector gives it a canonical order and spacing.
	if selector, err := labels.Parse(o.LabelSelector); err == nil {
		o.LabelSelector = selector.String()
	}
	if selector, err := labels.Parse(r.Selector); err == nil && !selector.Empty() {
		r.Selector = selector.String()
	}
	return identity{kind, o, r}
}

// WaitKind looks a kind up, and retries until the server has it. It logs each
// new reason for a failure, and passes every failure to failed, which may be
// nil. If ctx ends first, the error wraps its cause and the last reason.
func (f *Factory) WaitKind(
	ctx context.Context, gvk schema.GroupVersionKind, failed func(error),
) (kube.Kind, error) {
	pauses := workqueue.Backoff{Base: 800 * time.Millisecond, Max: 30 * time.Second}
	log := failureLog{log: f.log, watch: gvk.GroupKind().String()}
	find := f.client.KindFor

	var reason error
	for failures := 1; ; failures++ {
		kind, err := find(ctx, gvk)
		if err == nil {
			log.recovered()
			return kind, nil
		}

		if ctx.Err() == nil {
			reason = err
			if failed != nil {
				failed(err)
			}
			log.failed(err)
		}

		// For the retries it is enough to ask for one API group instead of all.
		if missing, ok := errors.AsType[*kube.NoKindError](err); ok && missing.Version != "" {
			find = f.client.DiscoverKind
		}

		if ended := sleep.For(ctx, pauses.Delay(failures)); ended != nil {
			return kind, errors.Join(ended, reason)
		}
	}
}

// failureLog logs each new reason why a watch fails, and its recovery.
type failureLog struct {
	log    *slog.Logger
	watch  string
	reason string // the last one in the log; "" while the watch works

	// isStale is set once the log has said that the cache is stale.
	isStale bool
}

// stale logs once that a watch has failed for so long that its cache is out of
// date.
func (l *failureLog) stale(reason error, isAllowed bool) {
	if l.isStale {
		return
	}
	l.isStale = true
	l.reason = reason.Error()

	message := "cache is stale; its readers wait until the watch works again"
	if isAllowed {
		message = "cache is stale; its readers get old objects, because AllowStale is set"
	}
	l.log.Warn(message, "watch", l.watch, "reason", l.reason,
		"hint", "fix the reason; no restart is needed")
}

// failed logs a failure, unless its reason is the same as last time.
func (l *failureLog) failed(err error) {
	if err.Error() != l.reason {
		l.reason = err.Error()
		attributes := append([]any{"watch", l.watch, "reason", l.reason}, hintFor(err)...)
		l.log.Warn("watch failed, retrying", attributes...)
	}
}

// hintFor returns an attribute that says what to do about the failure of a
// watch, or nil if waiting may be enough.
func hintFor(err error) []any {
	reason, _ := errors.AsType[*watch.Error](err)
	_, isMissing := errors.AsType[*kube.NoKindError](err)
	switch {
	case isMissing, reason != nil && reason.Type == watch.ErrorNotFound:
		return []any{"hint", "install the CRD of this kind, or mark its Watch as Optional"}
	case reason == nil:
		return nil
	case reason.Type == watch.ErrorForbidden:
		return []any{"hint", "grant the verbs list and watch on this resource by RBAC"}
	case reason.Type == watch.ErrorUnauthorized:
		return []any{
			"hint", "the server does not accept the credentials; renew the token or the kubeconfig",
		}
	}
	return nil
}

// missing logs once that the server lacks an optional kind. That is not a
// failure.
func (l *failureLog) missing() {
	if l.reason != informer.ErrKindMissing.Error() {
		l.reason = informer.ErrKindMissing.Error()
		l.log.Info("optional kind is missing, going on without it", "watch", l.watch)
	}
}

// recovered logs that the watch works again, if a problem was logged before.
func (l *failureLog) recovered() {
	if l.reason != "" {
		l.reason = ""
		l.log.Info("watch recovered", "watch", l.watch)
	}
}
