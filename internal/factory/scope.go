package factory

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/scope"
)

// Rule says which namespaces an informer caches. The zero Rule leaves that to
// its listwatch.Options.
//
// The namespaces that a rule selects at the moment are its scope. Rules are
// comparable, and informers with equal rules share one scope.
type Rule struct {
	// At most one of Names, Selector and Set may be set.
	Names    Names               // a fixed set of namespaces
	Selector string              // a label selector for Namespace objects
	Set      *scope.NamespaceSet // a set that may change while the informer runs

	// Shards divides the namespaces among several processes. If it is not nil,
	// the informer caches only those that are assigned to this process at the
	// moment.
	Shards scope.Shards
}

// Names is a comparable set of namespaces. The zero value stands for all.
type Names struct{ joined string }

// nameSeparator occurs in no name that a user would write. With a comma, the
// invalid name "a,b" would pass Validate as two names.
const nameSeparator = "\x00"

// NamesOf returns the set of some namespaces. None, or metav1.NamespaceAll
// among them, means all.
func NamesOf(namespaces ...string) Names {
	if slices.Contains(namespaces, metav1.NamespaceAll) {
		return Names{}
	}
	unique := slices.Compact(slices.Sorted(slices.Values(namespaces)))
	return Names{joined: strings.Join(unique, nameSeparator)}
}

// List returns the namespaces, or nil for all.
func (n Names) List() []string {
	if n.joined == "" {
		return nil
	}
	return strings.Split(n.joined, nameSeparator)
}

// Validate returns an error if a name or the selector is malformed.
func (r Rule) Validate() error {
	for _, name := range r.Names.List() {
		if err := (listwatch.Options{Namespace: name}).Validate(); err != nil {
			return err
		}
	}
	if _, err := labels.Parse(r.Selector); err != nil {
		return fmt.Errorf("namespace selector %q: %w", r.Selector, err)
	}
	return nil
}

// MayOverlap reports whether two valid rules may have a namespace in common.
// For a Set it considers the namespaces that the set has now. It ignores
// Shards.
func (r Rule) MayOverlap(other Rule) bool {
	if r.Selector != "" && other.Selector != "" {
		return !listwatch.LabelsExclude(r.Selector, other.Selector)
	}

	// Rules with the same Set overlap even while it is empty, because they will
	// share whatever is added to it.
	if r.Set != nil && r.Set == other.Set {
		return true
	}

	// A rule without names is for all namespaces, or has a selector, whose labels
	// any namespace may get. Either may include a namespace of the other rule.
	names, isNamed := r.currentNames()
	otherNames, isOtherNamed := other.currentNames()
	if !isNamed || !isOtherNamed {
		return true
	}

	return slices.ContainsFunc(names, func(name string) bool {
		return slices.Contains(otherNames, name)
	})
}

// currentNames returns the namespaces of the rule. isNamed is false if they
// cannot be enumerated, as for a selector or all namespaces.
func (r Rule) currentNames() (names []string, isNamed bool) {
	if r.Set != nil {
		return r.Set.Names()
	}
	return r.Names.List(), r.Names != Names{}
}

// NamespaceSet returns the set that limits an informer with the rule, or nil for
// all namespaces. It ignores Shards. For Names or a Selector each call returns a
// new set, and that of a Selector is unknown until the caller fills it.
func (r Rule) NamespaceSet() *scope.NamespaceSet {
	switch {
	case r.Names != Names{}:
		return scope.NamedNamespaces(r.Names.List())
	case r.Selector != "":
		return scope.NewNamespaceSet("with " + r.Selector)
	}
	return r.Set
}

// sharedScope is the scope of one Rule, shared by all informers with that rule.
// If the rule has a selector, a goroutine keeps the scope up to date with the
// Namespaces that match. It runs from the first Start of any of these informers
// until the last of them is released.
type sharedScope struct {
	scope.Scope

	// selected is the informer of the Namespaces that match Rule.Selector, or nil
	// without a selector. The scope is one of its users.
	selected *Shared

	running sync.WaitGroup // the goroutine that follows selected

	// Factory.mu guards these fields.
	users int                // the number of informers with this scope
	stop  context.CancelFunc // ends the goroutine; nil until that has started
}

// acquireScope returns the scope of a rule, and counts one more user. The
// caller holds mu.
func (f *Factory) acquireScope(r Rule) *sharedScope {
	s := f.scopes[r]
	if s == nil {
		s = f.newScope(r)
		f.scopes[r] = s
	}
	s.users++
	return s
}

// newScope returns a scope without users. The caller holds mu.
func (f *Factory) newScope(r Rule) *sharedScope {
	s := &sharedScope{Namespaces: r.NamespaceSet(), Shards: r.Shards}
	if r.Selector != "" {
		options := listwatch.NamespaceOptions(r.Selector)
		s.selected = f.acquire(identityOf(listwatch.NamespaceKind, options, Rule{}))
	}
	return s
}

// start makes the scope follow its selector, unless it does so already. The
// caller holds Factory.mu.
func (s *sharedScope) start() {
	if s.selected == nil || s.stop != nil {
		return
	}

	s.selected.start()
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.running.Go(func() { informer.FollowNamespaces(ctx, s.selected.Informer, s.Namespaces) })
}

// releaseScope undoes one acquireScope, and stops the scope after its last
// user.
func (f *Factory) releaseScope(r Rule) {
	s, isLast := f.removeScopeUser(r)
	if !isLast {
		return
	}

	// The scope has left the factory, so stop can be read without Factory.mu.
	// That lock must not be held here, because Release takes it.
	if s.stop != nil {
		s.stop()
		s.running.Wait()
	}
	if s.selected != nil {
		s.selected.Release()
	}
}

// removeScopeUser takes a scope out of the factory along with its last user.
func (f *Factory) removeScopeUser(r Rule) (s *sharedScope, isLast bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	s = f.scopes[r]
	s.users--
	if s.users == 0 {
		delete(f.scopes, r)
	}
	return s, s.users == 0
}

// Namespaces returns the informer of the Namespaces that Rule.Selector selects,
// or nil. It runs as long as s does.
func (s *Shared) Namespaces() *Shared { return s.scope.selected }
