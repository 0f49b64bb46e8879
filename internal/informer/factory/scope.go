package factory

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/scope"
)

// Rule says which namespaces an informer has. The zero Rule leaves that to its kube.SourceOptions. Informers with
// equal rules share one scope.
type Rule struct {
	// Selector is a label selector for Namespaces.
	Selector string
	// Set and Shards are those of scope.Options. Shards must be comparable.
	Set    *informer.Scope
	Shards scope.Shards
}

// Validate returns an error if the selector is malformed, or is given beside a Set. hasNames says that the user has
// also named namespaces.
func (r Rule) Validate(hasNames bool) error {
	if _, err := labels.Parse(r.Selector); err != nil {
		return fmt.Errorf("namespace selector %q: %w", r.Selector, err)
	}
	ways := 0
	for _, isUsed := range []bool{hasNames, r.Selector != "", r.Set != nil} {
		if isUsed {
			ways++
		}
	}
	if ways > 1 {
		return errors.New("choose the namespaces in one way: by their names, by NamespaceSelector, or by NamespaceSet")
	}
	return nil
}

// sharedScope is the scope of one Rule. It runs from the Start of its first informer until the Release of its last.
type sharedScope struct {
	*scope.Follower
	namespaces *Informer // nil without Rule.Selector; the scope is one of its users
	running    sync.WaitGroup

	// Factory.mu guards these fields.
	users int                // informers
	stop  context.CancelFunc // nil before start
}

// acquireScope returns the scope of a rule, and counts one more user. The caller holds mu.
func (f *Factory) acquireScope(r Rule) *sharedScope {
	s := f.scopes[r]
	if s == nil {
		s = &sharedScope{}
		o := scope.Options{Selector: r.Selector, Set: r.Set, Shards: r.Shards}
		if r.Selector != "" {
			s.namespaces = f.acquire(identityOf(scope.NamespaceKind, scope.NamespaceOptions(r.Selector), Rule{}))
			o.Selected = s.namespaces.Informer
		}
		s.Follower = scope.New(o)
		f.scopes[r] = s
	}
	s.users++
	return s
}

// start runs the scope, unless it runs already. The caller holds Factory.mu.
func (s *sharedScope) start() {
	if s.stop != nil {
		return
	}
	if s.namespaces != nil {
		s.namespaces.start()
	}
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	s.running.Go(func() { s.Run(ctx) })
}

// releaseScope counts one user less. For the last user it stops the scope.
func (f *Factory) releaseScope(r Rule) {
	f.mu.Lock()
	s := f.scopes[r]
	s.users--
	isLast := s.users == 0
	if isLast {
		delete(f.scopes, r)
	}
	f.mu.Unlock()
	if !isLast {
		return
	}
	if s.stop != nil {
		s.stop()
		s.running.Wait()
	}
	if s.namespaces != nil {
		s.namespaces.Release()
	}
}

// Namespaces returns the informer of the Namespaces that Rule.Selector selects, or nil. It runs as long as i does.
func (i *Informer) Namespaces() *Informer {
	if i.scope == nil {
		return nil
	}
	return i.scope.namespaces
}

// SetHolder is embedded by the public set of namespaces, as Owner is by the public factory.
type SetHolder struct{ scope *informer.Scope }

// HoldSet returns the SetHolder of a scope.
func HoldSet(s *informer.Scope) SetHolder { return SetHolder{s} }

func (h SetHolder) heldSet() *informer.Scope { return h.scope }

// SetOf returns the scope of a type that embeds SetHolder.
func SetOf(holder interface{ heldSet() *informer.Scope }) *informer.Scope { return holder.heldSet() }
