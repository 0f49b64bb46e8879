package follow

import (
	"context"
	"sync"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/scope"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// ScopeRule says which namespaces a selection has at each moment. The zero value leaves out none.
type ScopeRule struct {
	BySelector bool // only those of ScopeOptions.Selector
	ByShards   bool // only those of ScopeOptions.Shards
}

// ScopeOptions of Scopes. A ScopeRule needs the fields that it names.
type ScopeOptions struct {
	// Selector is a label selector for Namespaces.
	Selector string
	// Once keeps the namespaces that Selector selects at the start. It excludes Shards.
	Once   bool
	Shards scope.Shards
}

// Scopes has one scope for each rule. The Followers of a command share them.
type Scopes struct {
	options    ScopeOptions
	byRule     map[ScopeRule]*scope.Follower
	namespaces *stream // nil without a selector
}

// NewScopes returns scopes that are unknown until Run. Of o it uses the options for connections and Dash.
func NewScopes(o Options, rules ScopeOptions) *Scopes {
	s := &Scopes{options: rules, byRule: map[ScopeRule]*scope.Follower{}}
	if rules.Shards != nil {
		s.byRule[ScopeRule{ByShards: true}] = scope.New(scope.Options{Shards: rules.Shards})
	}
	if rules.Selector == "" {
		return s
	}
	choice := scope.NamespaceOptions(rules.Selector)
	choice.AllowStale = o.AllowStale
	source := listwatch.New(o.Client, scope.NamespaceKind, choice)
	s.namespaces = New(o).newStream(source, nil)
	selected := s.namespaces.informer
	s.byRule[ScopeRule{BySelector: true}] = scope.New(scope.Options{Selected: selected, Selector: rules.Selector})
	if rules.Shards != nil {
		s.byRule[ScopeRule{BySelector: true, ByShards: true}] = scope.New(scope.Options{Selected: selected, Selector: rules.Selector, Shards: rules.Shards})
	}
	return s
}

// Namespaces returns the informer of the selected Namespaces. ok is false without a selector.
func (s *Scopes) Namespaces() (source *listwatch.Source, i *informer.Informer, ok bool) {
	if s.namespaces == nil {
		return nil, nil, false
	}
	return s.namespaces.source, s.namespaces.informer, true
}

// scopeOf returns the scope of a kind under a rule, or nil. s may be nil if the rule is the zero value.
func (s *Scopes) scopeOf(kind kube.Kind, rule ScopeRule) *informer.Scope {
	if !kind.Namespaced || rule == (ScopeRule{}) {
		return nil
	}
	return s.byRule[rule].Scope
}

// Run keeps the scopes up to date. It ends like Follower.Run.
func (s *Scopes) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	if !s.options.Once {
		for _, f := range s.byRule {
			running.Go(func() { f.Run(ctx) })
		}
	}
	if s.namespaces != nil {
		running.Go(func() { s.handleFirstList(ctx) })
		s.namespaces.cancel = cancel
		if err := s.runNamespaces(ctx); err != nil {
			cancel(err)
		}
	}
	<-ctx.Done()
	running.Wait()
	return context.Cause(ctx)
}

func (s *Scopes) runNamespaces(ctx context.Context) error {
	if _, err := s.namespaces.informer.Handle(s.printChange, informer.HandlerOptions{Name: "notices"}); err != nil {
		return err
	}
	return s.namespaces.run(ctx)
}

// handleFirstList says if the selector matches nothing, and sets the scope for ScopeOptions.Once.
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
		s.byRule[ScopeRule{BySelector: true}].Scope.Set(names)
	}
}

// printChange names a namespace that enters or leaves.
func (s *Scopes) printChange(e informer.Event) {
	if s.options.Once || e.Cause == watch.CauseInitial {
		return
	}
	switch e.Type {
	case watch.EventAdded:
		s.namespaces.follower.printNotice(text.NamespaceEntered, "namespace", e.Key.Name, "selector", s.options.Selector)
	case watch.EventDeleted:
		s.namespaces.follower.printNotice(text.NamespaceLeft, "namespace", e.Key.Name, "selector", s.options.Selector)
	}
}
