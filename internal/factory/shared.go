package factory

import (
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/store/selectors"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/watch"
)

// Shared is an informer with several users. Each user gets it from
// Factory.Acquire, and calls Start and Release instead of Informer.Run. While
// the informer runs, Shared also shows the writes of the process to its readers
// (writes.go), and logs its failures (log.go).
type Shared struct {
	Informer *informer.Informer
	Source   *listwatch.Source // sends the Informer's requests, and knows what they select

	factory *Factory
	id      identity     // the key in Factory.informers
	scope   *sharedScope // the namespaces that are cached at the moment

	// Factory.mu guards these fields.
	users int                // calls of Acquire without a Release
	stop  context.CancelFunc // nil before Start

	goroutines    sync.WaitGroup // Informer.Run and logProblems
	statusChanged chan struct{}  // wakes logProblems

	confirmations  confirmations  // asks the server for the results of writes
	fullOverlayLog rate.Sometimes // limits the warnings of warnIfOverlayIsFull

	selectorIndexes selectors.Indexes // the indexes that Candidates uses

	// indexing guards indexUsers. It is held while an index is added or removed.
	indexing   sync.Mutex
	indexUsers map[string]int // the number of users of each index, by name; see UseIndex
}

// newShared returns an informer without users. The caller holds Factory.mu.
func newShared(f *Factory, id identity) *Shared {
	source := listwatch.New(f.client, id.kind, id.options).WithOwnLimiter().Within(id.rule.Names.List())
	s := &Shared{
		Source:         source,
		factory:        f,
		id:             id,
		scope:          f.acquireScope(id.rule),
		statusChanged:  make(chan struct{}, 1),
		confirmations:  newConfirmations(f.log.With("watch", source.Name())),
		fullOverlayLog: rate.Sometimes{Interval: time.Minute},
		indexUsers:     map[string]int{},
	}

	wakeLog := func() { chans.TrySignal(s.statusChanged) }
	s.Informer = informer.New(s.Source, informer.Options{
		Scope:      s.scope.Scope,
		Optional:   id.options.Optional,
		AllowStale: id.options.AllowStale,
		Restores:   s.Source.Restores(),
		Indexes: map[string]informer.IndexFunc{
			informer.NamespaceIndex: informer.IndexByNamespace,
		},
		OnPanic:        f.logPanic,
		OnOverdueWrite: s.logOverdueWrite,
		Reflector: reflector.Options{
			OnStatus: func(reflector.Status) { wakeLog() },
			OnStale:  wakeLog,
		},
		HasOneNamespace: id.options.Namespace != "",
	})
	return s
}

// Start runs the informer in the background, unless another user has started
// it. It may be called only between the caller's Acquire and Release.
func (s *Shared) Start() {
	s.factory.mu.Lock()
	defer s.factory.mu.Unlock()
	s.start()
}

// start is Start for a caller that holds Factory.mu.
func (s *Shared) start() {
	if s.stop != nil {
		return
	}

	s.scope.start()

	// The informer may outlive the user that starts it, so it cannot run with that
	// user's context.
	ctx, stop := context.WithCancel(context.Background())
	s.confirmations.open(ctx)
	unsubscribe := s.Source.Writes().Subscribe(s.id.kind.GVR.Group, subscriber{s})

	// The sources of new work are shut off first, so that Release can wait for the
	// goroutines without further ones being started.
	s.stop = func() {
		unsubscribe()
		s.confirmations.close()
		stop()
	}

	s.goroutines.Go(func() { _ = s.Informer.Run(ctx) }) // it ends only with ctx
	s.goroutines.Go(func() { s.logProblems(ctx) })
}

// Release undoes one Acquire. If the caller is the last user, Release stops the
// informer and waits for its goroutines. A user must close its handlers and
// remove its indexes first.
func (s *Shared) Release() {
	if isLast := s.removeUser(); !isLast {
		return
	}

	// No user is left who could call Start, so stop can be read without the lock.
	if s.stop != nil {
		s.stop()
		s.goroutines.Wait()
		s.confirmations.running.Wait()
	}
	s.factory.releaseScope(s.id.rule)
}

// removeUser counts one user less. If that was the last, it also takes the
// informer out of the factory, so that a later Acquire creates a new one.
func (s *Shared) removeUser() (isLast bool) {
	f := s.factory
	f.mu.Lock()
	defer f.mu.Unlock()

	s.users--
	if s.users > 0 {
		return false
	}
	delete(f.informers, s.id)
	return true
}

// UseIndex adds an index, which stays until each of its users has called
// remove, once. Users that pass the same name share one index, built with the
// function of the first, so their functions must be equivalent.
func (s *Shared) UseIndex(name string, values informer.IndexFunc) (remove func(), err error) {
	s.indexing.Lock()
	defer s.indexing.Unlock()

	if s.indexUsers[name] == 0 {
		if err := s.Informer.AddIndex(name, values); err != nil {
			return nil, err
		}
	}
	s.indexUsers[name]++
	return func() { s.releaseIndex(name) }, nil
}

// releaseIndex undoes one UseIndex, and removes the index after its last user.
func (s *Shared) releaseIndex(name string) {
	s.indexing.Lock()
	defer s.indexing.Unlock()

	s.indexUsers[name]--
	if s.indexUsers[name] == 0 {
		delete(s.indexUsers, name)
		s.Informer.RemoveIndex(name)
	}
}

// selectionCovers reports whether the Source's requests can return an object
// with this key, judging by its namespace and name alone. A key without a name
// stands for its namespace, and the zero key for all namespaces.
func (s *Shared) selectionCovers(k watch.Key) bool {
	if k.Name != "" {
		return s.Source.Covers(k)
	}
	return k.Namespace == "" || s.Source.CoversNamespace(k.Namespace)
}

// IsSharded reports whether the namespaces are divided among several processes,
// so that the informer has only those of this process: see Rule.Shards.
func (s *Shared) IsSharded() bool { return s.id.rule.Shards != nil }

// Rule returns the rule for the informer's namespaces.
func (s *Shared) Rule() Rule { return s.id.rule }
