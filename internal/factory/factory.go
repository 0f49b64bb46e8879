// Package factory shares informers, so that a process lists, watches and stores
// the same objects only once. A "user" of an informer is any code that has
// acquired it, such as a hark.Controller or a typed informer of the public
// package informer. The informers here are untyped: they hold encoded objects.
//
// An informer counts its users. It runs from the first Start until the last
// Release, so no user can stop an informer that another one still needs.
//
// Besides the informer's own goroutines, one logs its failures, and two serve each
// list that confirms the result of a write.
package factory

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/loglimit"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
)

// Factory holds one informer for each combination of a kind, options and a Rule
// that has users. It is safe for concurrent use.
type Factory struct {
	client *kube.Client
	log    *slog.Logger

	// These limit the warnings about watches.
	failures, staleCaches *loglimit.Limit

	// mu guards both maps, and the fields users and stop of their values.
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
		client:      client,
		log:         log,
		failures:    loglimit.New(),
		staleCaches: loglimit.New(),
		informers:   map[identity]*Shared{},
		scopes:      map[Rule]*sharedScope{},
	}
}

// Client returns the client of all informers.
func (f *Factory) Client() *kube.Client { return f.client }

// Acquire returns the informer of a kind with the given options, in the
// namespaces that the rule selects. It creates the informer if there is none,
// but does not start it. The caller becomes a user, and must call Release once.
// A cluster-scoped kind ignores the rule.
func (f *Factory) Acquire(kind kube.Kind, o listwatch.Options, r Rule) *Shared {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.acquire(identityOf(kind, o, r))
}

// acquire counts one more user of an informer. The caller holds mu.
func (f *Factory) acquire(id identity) *Shared {
	shared := f.informers[id]
	if shared == nil {
		shared = newShared(f, id)
		f.informers[id] = shared
	}
	shared.users++
	return shared
}

// identityOf normalizes the arguments of Acquire, so that users who ask for the
// same objects in different ways still share an informer.
func identityOf(kind kube.Kind, o listwatch.Options, r Rule) identity {
	// The request itself can select a single namespace, so the rule need not.
	if names := r.Names.List(); len(names) == 1 && r.Shards == nil {
		o.Namespace = names[0]
		r.Names = Names{}
	}
	if !kind.Namespaced {
		o.Namespace = ""
		r = Rule{}
	}

	// If the server sends the kind only as JSON, asking for JSON makes no
	// difference. That cannot be known of an optional kind, which the server may
	// not have yet: its description may be a guess, and it may turn out to have
	// protobuf.
	if !kind.Protobuf && !o.Optional {
		o.JSON = false
	}

	// Parsing and printing a selector gives it a canonical order and spacing. A
	// malformed one stays as it is, for Validate to report.
	if selector, err := labels.Parse(o.LabelSelector); err == nil {
		o.LabelSelector = selector.String()
	}
	// A namespace selector that matches everything is left alone, because it
	// would print as "", which means that the rule has no selector.
	if selector, err := labels.Parse(r.Selector); err == nil && !selector.Empty() {
		r.Selector = selector.String()
	}
	return identity{kind: kind, options: o, rule: r}
}

// kindBackoff has the same limits as the default backoff of a failed watch.
var kindBackoff = workqueue.Backoff{Base: 800 * time.Millisecond, Max: 30 * time.Second}

// WaitKind looks a kind up by discovery, and retries until the server has it.
// It logs each new reason for a failure. As long as ctx has not ended, it also
// passes each failure to onFailure, which may be nil. If ctx ends first, the
// error wraps the cause of ctx and the last reason.
func (f *Factory) WaitKind(
	ctx context.Context, gvk schema.GroupVersionKind, onFailure func(error),
) (kube.Kind, error) {
	log := failureLog{factory: f, watch: gvk.GroupKind().String()}
	find := f.client.KindFor

	var reason error
	for failures := 1; ; failures++ {
		kind, err := find(ctx, gvk)
		if err == nil {
			log.reportRecovery()
			return kind, nil
		}

		// An error that the end of ctx caused must not replace the real reason.
		if ctx.Err() == nil {
			reason = err
			if onFailure != nil {
				onFailure(err)
			}
			log.reportFailure(err)
		}

		// Once the group and version are known, the retries need to ask the server
		// only for that API group, instead of all groups.
		if missing, ok := errors.AsType[*kube.NoKindError](err); ok && missing.Version != "" {
			find = f.client.DiscoverKind
		}

		if ended := sleep.For(ctx, kindBackoff.Delay(failures)); ended != nil {
			return kind, errors.Join(ended, reason)
		}
	}
}
