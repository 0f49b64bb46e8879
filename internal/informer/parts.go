package informer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/protocol"
	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/watch"
)

// DivisibleSource is a source that can be read one namespace at a time.
type DivisibleSource interface {
	protocol.Source
	// InNamespace returns the same selection in one namespace.
	InNamespace(namespace string) protocol.Source
	// Empty returns a source that needs the same rights, but selects next to nothing.
	Empty() protocol.Source
	// CanOmit asks the server whether it leaves out the namespaces of protocol.ListOptions.Omit. It needs an object
	// that exists, and fails if that is gone.
	CanOmit(ctx context.Context, example watch.Key) (bool, error)
	// Namespaced may change once, when the server confirms an optional kind.
	Namespaced() bool
}

// NewScoped is like New, but the informer has only the namespaces of a scope, which may be nil.
//
// A part that enters is listed. Then it becomes readable at once, and handlers get its objects as Added events with
// watch.CauseScope. A part that leaves stays readable while somebody holds it: see Hold. Then handlers get its objects
// as Deleted events with that cause. These are no deletions.
//
// A few namespaces have a watch each. Further ones share a watch of all namespaces, unless the server forbids that.
// A part whose list is forbidden, or whose own first list fails, is not readable. It delays neither Synced nor Refresh.
// Options.Reflector.OnStatus is called for all watches, also concurrently.
func NewScoped(source DivisibleSource, scope *Scope, o Options) *Informer {
	if scope == nil {
		return New(source, o)
	}
	i := newInformer(o)
	i.parts = &partSet{informer: i, source: source, scope: scope, wake: make(chan struct{}, 1), parts: map[string]*part{}}
	i.parts.missingKind = newSharedAwait()
	return i
}

// partSet has the parts of an informer with a scope. Its goroutine run decides where they are stored: see placement.go.
//
// The order of the locks is scopedWatcher.mu, Informer.writing, Informer.mu, partSet.mu.
type partSet struct {
	informer    *Informer
	source      DivisibleSource
	scope       *Scope
	wake        chan struct{} // has a value if run should look at the parts
	listeners   signals
	missingKind *sharedAwait
	placement   // only run uses it

	mu sync.RWMutex
	// parts has those in the scope, and those that have left but are held. Only run adds and removes them.
	parts map[string]*part
	// watchers has the running ones. It is replaced, never modified. shared is the one for all namespaces, or nil.
	watchers   []*scopedWatcher
	shared     *scopedWatcher
	lastSerial uint64
	ended      watch.Counts // of the watchers that have stopped
}

// part is the state of one part in one informer. partSet.mu guards it.
type part struct {
	name    string
	watcher *scopedWatcher
	// state changes only while watcher.mu is held too. To or from readable, it changes under Informer.mu as well.
	state partState
	// epoch is that of the scope, unless the part has left since, or its list was forbidden.
	epoch uint64
	// serial is new each time that Hold begins to succeed.
	serial uint64
	holds  int
	// backlog has the events since the version of the part's own list, while it is joining. watcher.mu guards it.
	backlog *backlog
}

type partState uint8

const (
	unlisted  partState = iota // its events are ignored
	requested                  // like unlisted, but the watcher is about to list
	joining                    // its namespace is listed beside the watch
	listing                    // the running list of the watcher stores its objects
	readable
)

// wholeKind is the only part of a kind without namespaces.
const wholeKind = ""

// partOf returns the name of the part that has a namespace.
func (s *partSet) partOf(namespace string) string {
	switch {
	case namespace == "" || !s.source.Namespaced():
		return wholeKind
	case s.scope.options.PartOf == nil:
		return namespace
	}
	return s.scope.options.PartOf(namespace)
}

var wholeKindEpochs = map[string]uint64{wholeKind: 1}

// wanted returns the parts that the informer should have, with their epochs. It is nil while they are unknown.
func (s *partSet) wanted() map[string]uint64 {
	if !s.source.Namespaced() {
		return wholeKindEpochs
	}
	return s.scope.Parts()
}

// readablePart returns the part of a namespace if that is readable, or nil. The caller holds mu.
func (s *partSet) readablePart(namespace string) *part {
	if p := s.parts[s.partOf(namespace)]; p != nil && p.state == readable {
		return p
	}
	return nil
}

func (s *partSet) isReadable(namespace string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.readablePart(namespace) != nil
}

// isCurrent reports whether a part is readable, and has been in the scope ever since. p may be nil. The caller holds mu.
func (s *partSet) isCurrent(p *part) bool {
	if p == nil || p.state != readable {
		return false
	}
	return p.epoch != 0 && p.epoch == s.wanted()[p.name]
}

// watchersNear returns the watchers that may have readable objects of a namespace. "" stands for all. The caller holds mu.
func (s *partSet) watchersNear(namespace string) []*scopedWatcher {
	if namespace == "" {
		return s.watchers
	}
	if p := s.readablePart(namespace); p != nil {
		return []*scopedWatcher{p.watcher}
	}
	return nil
}

// collect returns the readable objects among those that read returns for each of watchersNear.
func (s *partSet) collect(near string, read func(*watcher) []*wire.Object) []*wire.Object {
	s.mu.RLock() // so that each part is complete, or left out
	defer s.mu.RUnlock()
	var all []*wire.Object
	for _, w := range s.watchersNear(near) {
		for _, object := range read(w.watcher) {
			if p := s.readablePart(object.Key().Namespace); p != nil && p.watcher == w {
				all = append(all, object)
			}
		}
	}
	return all
}

// makeReadable lets readers and handlers have some parts that a watcher has stored. The caller holds the watcher's mu.
func (s *partSet) makeReadable(w *scopedWatcher, parts []*part) {
	if len(parts) == 0 {
		return
	}
	objects := w.objectsOf(parts)
	slices.SortFunc(objects, func(a, b *wire.Object) int { // the newest first, as for the keys of a first list
		return cmp.Or(cmp.Compare(b.Version().Number(), a.Version().Number()), a.Key().Compare(b.Key()))
	})
	i := s.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	s.mu.Lock()
	for _, p := range parts {
		p.state = readable
		p.endJoin()
		p.serial = s.nextSerial()
	}
	s.mu.Unlock()
	cause := watch.CauseScope
	if !i.handlersSynced {
		cause = watch.CauseInitial
	}
	for _, object := range objects {
		i.pushChange(delta.Change{Key: object.Key(), New: object, Cause: cause})
	}
	i.wakeHandlers()
	s.listeners.notify()
}

// detach takes some parts from readers and handlers, unless they are held. It returns the objects of those that it
// has taken. The caller holds the watcher's mu.
func (s *partSet) detach(w *scopedWatcher, parts []*part) []*wire.Object {
	i := s.informer
	i.mu.Lock()
	defer i.mu.Unlock()
	s.mu.Lock()
	parts = slices.DeleteFunc(parts, func(p *part) bool { return p.holds > 0 }) // a read has begun
	wasReadable := map[string]bool{}
	for _, p := range parts {
		wasReadable[p.name] = p.state == readable
		p.endJoin()
		delete(s.parts, p.name)
	}
	s.mu.Unlock()
	objects := w.objectsOf(parts)
	for _, object := range objects {
		if wasReadable[s.partOf(object.Key().Namespace)] {
			i.pushChange(delta.Change{Key: object.Key(), Old: object, Cause: watch.CauseScope})
		}
	}
	i.wakeHandlers()
	s.listeners.notify()
	return objects
}

// nextSerial returns a new part.serial. The caller holds mu.
func (s *partSet) nextSerial() uint64 {
	s.lastSerial++
	return s.lastSerial
}

// hold counts one more holder of some parts. The caller holds mu.
func (s *partSet) hold(parts ...*part) (release func()) {
	for _, p := range parts {
		p.holds++
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range parts {
			p.holds--
			if p.holds == 0 && !s.isCurrent(p) {
				chans.TrySignal(s.wake)
			}
		}
	}
}

// UnreadableError says that the Store lacks a namespace.
type UnreadableError struct {
	Namespace string
	// IsOutside is set if the namespace is not in the scope. Otherwise it is not listed yet.
	IsOutside bool
	// Reason is the failure of its list, or nil.
	Reason *watch.Error
}

// Error implements error.
func (e *UnreadableError) Error() string {
	switch {
	case e.IsOutside:
		return fmt.Sprintf("the namespace %q is not watched by this process", e.Namespace)
	case e.Reason != nil:
		return fmt.Sprintf("the namespace %q cannot be listed: %s", e.Namespace, e.Reason)
	}
	return fmt.Sprintf("the namespace %q is being listed", e.Namespace)
}

// unreadableError says why a namespace is not readable. The caller holds mu.
func (s *partSet) unreadableError(namespace, name string) *UnreadableError {
	wanted := s.wanted()
	err := &UnreadableError{Namespace: namespace, IsOutside: wanted != nil && wanted[name] == 0}
	if p := s.parts[name]; p != nil {
		err.Reason = p.watcher.reflector.Status().Reason
	}
	return err
}

func doNothing() {}

// Scoped reports whether the informer has a scope.
func (i *Informer) Scoped() bool { return i.parts != nil }

// FollowsShards reports whether namespaces enter and leave the scope with the shards of the process.
func (i *Informer) FollowsShards() bool {
	return i.parts != nil && i.parts.scope.options.IsElsewhere != nil
}

// Scope returns the scope of the informer, or nil.
func (i *Informer) Scope() *Scope {
	if i.parts == nil {
		return nil
	}
	return i.parts.scope
}

// InScope reports whether the informer has a namespace, or is about to. It is true without a scope, and for "".
func (i *Informer) InScope(namespace string) bool {
	if i.parts == nil || namespace == "" {
		return true
	}
	return i.parts.wanted()[i.parts.partOf(namespace)] != 0
}

// Hold keeps a namespace readable until release is called once, also if it leaves the scope. Hold fails if the
// namespace has left already, or is not readable. Without a scope it always succeeds.
func (i *Informer) Hold(namespace string) (release func(), ok bool) {
	s := i.parts
	if s == nil {
		return doNothing, true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.parts[s.partOf(namespace)]
	if !s.isCurrent(p) {
		return nil, false
	}
	return s.hold(p), true
}

// BeginRead is like Hold, but it also succeeds for a namespace that has left and is still held. Until end is called,
// the Store has all objects of the namespace.
func (i *Informer) BeginRead(namespace string) (end func(), err *UnreadableError) {
	s := i.parts
	if s == nil {
		return doNothing, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.readablePart(namespace)
	if p == nil {
		return nil, s.unreadableError(namespace, s.partOf(namespace))
	}
	return s.hold(p), nil
}

// BeginReadAll is like BeginRead for all parts of the scope. The Namespace of the error is the name of a part.
func (i *Informer) BeginReadAll() (end func(), err *UnreadableError) {
	s := i.parts
	if s == nil {
		return doNothing, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var parts []*part
	for name := range s.wanted() {
		p := s.parts[name]
		if p == nil || p.state != readable {
			return nil, s.unreadableError(name, name)
		}
		parts = append(parts, p)
	}
	return s.hold(parts...), nil
}

// CheckComplete returns the error of BeginReadAll.
func (i *Informer) CheckComplete() *UnreadableError {
	end, err := i.BeginReadAll()
	if err == nil {
		end()
	}
	return err
}

// PartOf returns the name of the part that has a namespace. The informer must have a scope.
func (i *Informer) PartOf(namespace string) string { return i.parts.partOf(namespace) }

// Parts returns the names of the parts that take memory or are about to. The informer must have a scope.
func (i *Informer) Parts() []string {
	i.parts.mu.RLock()
	defer i.parts.mu.RUnlock()
	return slices.Collect(maps.Keys(i.parts.parts))
}

// Serial returns 0 while Hold fails for a part. After that it returns a higher number than ever before. The informer
// must have a scope.
func (i *Informer) Serial(name string) uint64 {
	s := i.parts
	if !s.source.Namespaced() {
		name = wholeKind
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if p := s.parts[name]; s.isCurrent(p) {
		return p.serial
	}
	return 0
}

// NotifyParts signals when a part has gone, and when Serial has grown, until stop is called. The channel needs room for
// one value. The informer must have a scope.
func (i *Informer) NotifyParts(changed chan<- struct{}) (stop func()) {
	return i.parts.listeners.add(changed)
}

// run keeps the parts equal to the scope until ctx ends. It returns when the watchers have stopped.
func (s *partSet) run(ctx context.Context) {
	defer s.scope.Notify(s.wake)()
	defer s.goroutines.Wait()
	for {
		if wanted := s.wanted(); wanted != nil {
			s.removeParts(wanted)
			s.renewParts(wanted)
			s.addParts(ctx, wanted)
			s.listLateParts(ctx)
			s.stopIdleWatchers()
			s.markSyncedIfSettled()
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
			return
		}
	}
}

// markSyncedIfSettled ends the wait for the first lists when each part is readable, or has a reason why not.
func (s *partSet) markSyncedIfSettled() {
	if chans.IsClosed(s.informer.synced) {
		return
	}
	isPending := func(p *part) bool { return p.state != readable && p.watcher.isExpectedToList() }
	if len(s.selectParts(isPending)) > 0 {
		return
	}
	if s.shared != nil && s.shared.isRequired && !chans.IsClosed(s.shared.reflector.Synced()) {
		return
	}
	s.informer.markSynced()
	close(s.informer.synced)
}

// selectParts calls matches under the lock.
func (s *partSet) selectParts(matches func(*part) bool) []*part {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var selected []*part
	for _, p := range s.parts {
		if matches(p) {
			selected = append(selected, p)
		}
	}
	return selected
}
