package follow

import (
	"context"
	"sync"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/watch"
)

// ScopeRule limits a selection to a set of namespaces that may change over time.
// The zero value allows all namespaces.
type ScopeRule struct {
	BySelector bool // only the namespaces that match ScopeOptions.Selector
	ByShards   bool // only the namespaces in ScopeOptions.Shards
}

// ScopeOptions configures Scopes. Each field to which a ScopeRule refers must be
// set.
type ScopeOptions struct {
	// Selector is a label selector for Namespaces.
	Selector string
	// Once keeps the namespaces that Selector selects at the start, and ignores
	// later changes. It cannot be combined with Shards.
	Once bool
	// Shards is the share of the namespaces that belongs to this process, if the
	// replicas of "hark run --divide-cache" divide them among themselves.
	Shards scope.Shards
}

// Scopes holds the sets of namespaces that a command's informers are limited
// to. A set is either a fixed list of names, or the namespaces that currently
// match --namespace-selector. To keep the latter up to date, Scopes runs an
// informer for Namespaces. Unlike that of a factory.Factory, it is a stream, so
// that it reports failures and gives up as the command's other watches do.
type Scopes struct {
	options ScopeOptions

	// selected holds the names of the namespaces that match the selector. It is
	// nil without a selector.
	selected *scope.NamespaceSet
	// namespaces runs the informer from which selected is filled. It is nil
	// without a selector.
	namespaces *stream

	mu    sync.Mutex                            // guards named
	named map[factory.Names]*scope.NamespaceSet // the results of internSet
}

// NewScopes returns the scopes of a command. It is not known which namespaces
// match the selector until Run has listed them.
//
// o holds the options of the command's Follower. The informer for Namespaces
// connects, reports failures and gives up as o says, but its events are not
// passed to o.Out or o.Handle.
func NewScopes(o Options, scopeOptions ScopeOptions) *Scopes {
	s := &Scopes{options: scopeOptions, named: map[factory.Names]*scope.NamespaceSet{}}
	if scopeOptions.Selector == "" {
		return s
	}

	options := listwatch.NamespaceOptions(scopeOptions.Selector)
	options.AllowStale = o.AllowStale
	source := listwatch.New(o.Client, listwatch.NamespaceKind, options)
	s.namespaces = New(o).newStream(source, scope.Scope{})
	s.selected = factory.Rule{Selector: scopeOptions.Selector}.NamespaceSet()
	return s
}

// Namespaces returns the informer of the selected Namespaces. ok is false
// without a selector.
func (s *Scopes) Namespaces() (source *listwatch.Source, i *informer.Informer, ok bool) {
	if s.namespaces == nil {
		return nil, nil, false
	}
	return s.namespaces.source, s.namespaces.informer, true
}

// scopeOf returns the scope for an informer that is limited by a rule and a
// list of namespaces. The list takes precedence over the selector. s may be nil
// if the rule is the zero value and the list is empty.
func (s *Scopes) scopeOf(rule ScopeRule, names []string) scope.Scope {
	var result scope.Scope
	if rule.ByShards {
		result.Shards = s.options.Shards
	}
	switch {
	case len(names) > 0:
		result.Namespaces = s.internSet(factory.NamesOf(names...))
	case rule.BySelector:
		result.Namespaces = s.selected
	}
	return result
}

// internSet returns the set of the named namespaces, and creates it on first
// use. The same names always yield the same pointer, so that "hark run" can
// tell which informers share a scope.
func (s *Scopes) internSet(names factory.Names) *scope.NamespaceSet {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.named[names] == nil {
		s.named[names] = factory.Rule{Names: names}.NamespaceSet()
	}
	return s.named[names]
}

// Run keeps the scopes up to date until ctx ends, and returns its cause. It
// ends earlier, with a *RefusedError, if the server refuses for good to list or
// watch Namespaces.
func (s *Scopes) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var running sync.WaitGroup
	if s.namespaces != nil {
		if !s.options.Once {
			running.Go(func() { informer.FollowNamespaces(ctx, s.namespaces.informer, s.selected) })
		}
		running.Go(func() { s.handleFirstList(ctx) })
		s.namespaces.cancel = cancel
		if err := s.runNamespaces(ctx); err != nil {
			cancel(err)
		}
	}

	// Block even without a selector, because callers stop their informers when
	// Run returns.
	<-ctx.Done()
	running.Wait()
	return context.Cause(ctx)
}

// runNamespaces runs the informer of the selected Namespaces until ctx ends.
func (s *Scopes) runNamespaces(ctx context.Context) error {
	_, err := s.namespaces.informer.Handle(s.printChange, informer.HandlerOptions{Name: "notices"})
	if err != nil {
		return err
	}
	return s.namespaces.run(ctx)
}

// handleFirstList waits for the first list of Namespaces, and prints a notice if
// it is empty. With ScopeOptions.Once, that list becomes the scope.
func (s *Scopes) handleFirstList(ctx context.Context) {
	if s.namespaces.informer.WaitSync(ctx) != nil {
		return // ctx has ended
	}

	var names []string
	for namespace := range s.namespaces.informer.Store().All() {
		names = append(names, namespace.Key().Clone().Name)
	}

	if len(names) == 0 {
		s.namespaces.follower.printNotice(text.NoNamespaceSelected, "selector", s.options.Selector)
	}
	if s.options.Once {
		s.selected.Set(names)
	}
}

// printChange prints a notice when a namespace enters or leaves the scope. The
// first list is no change, and with ScopeOptions.Once the scope never changes.
func (s *Scopes) printChange(e informer.Event) {
	if s.options.Once || e.Cause == watch.CauseInitial {
		return
	}
	switch e.Type {
	case watch.EventAdded:
		s.namespaces.follower.printNotice(text.NamespaceEntered,
			"namespace", e.Key.Name, "selector", s.options.Selector)
	case watch.EventDeleted:
		s.namespaces.follower.printNotice(text.NamespaceLeft,
			"namespace", e.Key.Name, "selector", s.options.Selector)
	}
}
