package factory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/store/selectors"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// These errors say that a store does not know an answer. Package informer documents them.
var (
	ErrNotSynced        = errors.New("the cache is not synced")
	ErrKindMissing      = errors.New("the server does not have this optional kind")
	ErrOutsideSelection = errors.New("outside of the watched selection")
)

// Shared is an informer that several users share. They do not call its Run.
type Shared struct {
	*informer.Informer
	Source *listwatch.Source

	factory       *Factory
	id            identity
	scope         *sharedScope
	statusChanged chan struct{} // has a value after a change of the status
	goroutines    sync.WaitGroup

	confirmations confirmations

	// Factory.mu guards these fields.
	users int                // calls of Acquire without a Release
	stop  context.CancelFunc // nil before Start

	selectorIndexes selectors.Indexes

	indexing   sync.Mutex
	indexUsers map[string]int // by the name of the index; see UseIndex
}

// newShared returns an informer without users. The caller holds Factory.mu.
func newShared(f *Factory, id identity) *Shared {
	s := &Shared{
		Source:        listwatch.New(f.client, id.kind, id.options).Within(id.rule.Names.List()),
		scope:         f.acquireScope(id.rule),
		factory:       f,
		id:            id,
		statusChanged: make(chan struct{}, 1),
		indexUsers:    map[string]int{},
	}
	s.confirmations.log = f.log.With("watch", s.Source.Name())
	s.confirmations.pending = map[listID][]*informer.Doubt{}
	s.confirmations.retries = map[string]*retries{}
	logStatus := func() { chans.TrySignal(s.statusChanged) }
	s.Informer = informer.New(s.Source, informer.Options{
		Scope:      s.scope.Scope,
		Optional:   id.options.Optional,
		AllowStale: id.options.AllowStale,
		Restores:   s.Source.Restores(),
		Indexes:    map[string]informer.IndexFunc{informer.NamespaceIndex: informer.IndexByNamespace},
		OnPanic: func(p *informer.PanicError) {
			f.log.Error("handler panicked", "error", p, "stack", string(p.Stack))
		},
		Reflector: reflector.Options{OnStatus: func(watch.Status) { logStatus() }, OnStale: logStatus},
	})
	return s
}

// Start runs the informer, unless another user has started it. Only a user may call it.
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
	ctx, stop := context.WithCancel(context.Background())
	s.confirmations.open(ctx)
	unsubscribe := s.Source.Writes().Subscribe(s.id.kind.GVR.Group, subscriber{s})
	s.stop = func() {
		unsubscribe()
		s.confirmations.close()
		stop()
	}
	s.goroutines.Go(func() { _ = s.Run(ctx) }) // it ends only with ctx
	s.goroutines.Go(func() { s.logProblems(ctx) })
}

// Release counts one user less. For the last user it stops the informer, and waits for its goroutines.
// A user closes its handlers and removes its indexes first.
func (s *Shared) Release() {
	if isLast := s.removeUser(); !isLast {
		return
	}
	if s.stop != nil {
		s.stop()
		s.goroutines.Wait()
		s.confirmations.running.Wait()
	}
	s.factory.releaseScope(s.id.rule)
}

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

// UseIndex adds an index until remove is called. Users of one name share the index, so they must pass
// equal functions.
func (s *Shared) UseIndex(name string, values informer.IndexFunc) (remove func(), err error) {
	s.indexing.Lock()
	defer s.indexing.Unlock()
	if s.indexUsers[name] == 0 {
		if err := s.AddIndex(name, values); err != nil {
			return nil, err
		}
	}
	s.indexUsers[name]++
	return func() { s.releaseIndex(name) }, nil
}

func (s *Shared) releaseIndex(name string) {
	s.indexing.Lock()
	defer s.indexing.Unlock()
	s.indexUsers[name]--
	if s.indexUsers[name] == 0 {
		delete(s.indexUsers, name)
		s.RemoveIndex(name)
	}
}

// CheckReadable returns an error that wraps ErrNotSynced, ErrKindMissing or informer.ErrStopped, unless the store
// follows the server. It does not check that all namespaces are readable.
func (s *Shared) CheckReadable() error { return s.checkReadableIn("") }

// BeginReadAll is like CheckReadable, and also checks all parts. They then stay in the store until end is called.
func (s *Shared) BeginReadAll() (end func(), err error) {
	if err := s.CheckReadable(); err != nil {
		return nil, err
	}
	end, unreadable := s.Informer.BeginReadAll()
	if unreadable != nil {
		return nil, s.scopeError(unreadable, "")
	}
	return end, nil
}

// BeginRead is like CheckReadable for one namespace, which then stays in the store until end is called. The error
// wraps ErrOutsideSelection for a namespace outside of the scope.
func (s *Shared) BeginRead(namespace string) (end func(), err error) {
	if !s.Source.Namespaced() {
		namespace = ""
	}
	end, unreadable := s.Informer.BeginRead(namespace)
	if unreadable != nil {
		return nil, cmp.Or(s.checkRunning(), s.scopeError(unreadable, namespace))
	}
	if err := s.checkReadableIn(namespace); err != nil {
		end()
		return nil, err
	}
	return end, nil
}

// scopeError returns the error of a read of a namespace, or of all if that is "".
func (s *Shared) scopeError(err *informer.UnreadableError, namespace string) error {
	if err.IsOutside {
		return fmt.Errorf("%s: %w: %w", s.Source.Kind(), ErrOutsideSelection, err)
	}
	return s.withWait(namespace, fmt.Errorf("%s: %w: %w", s.Source.Kind(), ErrNotSynced, err))
}

// waitError is an error with the wait after which a read can be repeated.
type waitError struct {
	error
	unknown *informer.UnknownError
}

// Unwrap lets errors.As find both.
func (e *waitError) Unwrap() []error { return []error{e.error, e.unknown} }

// withWait adds the wait for a namespace to an error.
func (s *Shared) withWait(namespace string, err error) error {
	return &waitError{err, &informer.UnknownError{Message: err.Error(), Wait: s.WaitFor(namespace)}}
}

// The times for which reads block: see informer.Patience. A reconcile soon gives its worker to other keys, and is
// repeated when the answer is known. Other readers have nobody who would repeat them.
var (
	ReconcilePatience = informer.Patience{ForWatch: 200 * time.Millisecond, ForRequest: time.Second, IsWorker: true}
	// RepeatPatience is for the reconcile after that. Otherwise one that reads its own write would never get past the read.
	RepeatPatience  = informer.Patience{ForWatch: 5 * time.Second, ForRequest: 5 * time.Second, IsWorker: true}
	ProgramPatience = informer.Patience{ForWatch: 5 * time.Second, ForRequest: 5 * time.Second}
)

// AwaitKnown is that of informer.Informer, with an error that also wraps ErrNotSynced, and the cause of ctx if that has ended.
// It ignores a read of objects that
// the informer cannot have.
func (s *Shared) AwaitKnown(ctx context.Context, r informer.Read, p informer.Patience) error {
	if !s.Source.Namespaced() {
		r.Key.Namespace = ""
	}
	if !s.selectionCovers(r.Key) {
		return nil
	}
	switch unknown := s.Informer.AwaitKnown(ctx, r, p); {
	case unknown == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%w: %w", NotSynced(s.Source.Kind(), unknown), context.Cause(ctx))
	default:
		return NotSynced(s.Source.Kind(), unknown)
	}
}

// NotSynced returns the error of a read whose answer is not known.
func NotSynced(kind kube.Kind, unknown *informer.UnknownError) error {
	return fmt.Errorf("%s: %w: %w", kind, ErrNotSynced, unknown)
}

// selectionCovers reports whether the Source can have an object of a key. A key without a name stands for its namespace.
func (s *Shared) selectionCovers(k watch.Key) bool {
	if k.Name != "" {
		return s.Source.Covers(k)
	}
	return k.Namespace == "" || s.Source.CoversNamespace(k.Namespace)
}

// IsOutsideScope reports whether an error is about a namespace outside of an informer's scope.
func IsOutsideScope(err error) bool {
	unreadable, ok := errors.AsType[*informer.UnreadableError](err)
	return ok && unreadable.IsOutside
}

// IsSharded reports whether the informer has only the namespaces of some shards.
func (s *Shared) IsSharded() bool { return s.id.rule.Shards != nil }

// Rule returns the rule for the informer's namespaces.
func (s *Shared) Rule() Rule { return s.id.rule }

func (s *Shared) checkRunning() error {
	select {
	case <-s.Stopped():
		return fmt.Errorf("%s: %w", s.Source.Name(), informer.ErrStopped)
	default:
		return nil
	}
}

func (s *Shared) checkReadableIn(namespace string) error {
	if err := s.checkRunning(); err != nil {
		return err
	}
	if reason := s.Unavailable(namespace); reason != nil {
		return s.unavailableError(reason, namespace)
	}
	select {
	case <-s.Synced():
		return nil
	default:
		return s.withWait(namespace, fmt.Errorf("%s: %w", s.Source.Name(), ErrNotSynced))
	}
}

// unavailableError returns the error of a read of an optional kind. It does not wrap the reason, because
// apierrors.IsNotFound must not report true for it.
func (s *Shared) unavailableError(reason *watch.Error, namespace string) error {
	if reason.Type == watch.ErrorNotFound {
		return fmt.Errorf("%s: %w", s.id.kind.GVK.GroupKind(), ErrKindMissing)
	}
	return s.withWait(namespace, fmt.Errorf("%s: %w: %s", s.Source.Name(), ErrNotSynced, reason.Message))
}

// Get returns an object. If the object does not exist, apierrors.IsNotFound reports true for the error.
// If a selector may leave it out, the error wraps ErrOutsideSelection too. For a key that is not watched, it wraps only that.
// See also CheckReadable and AwaitKnown.
func (s *Shared) Get(k watch.Key) (*watch.Object, error) {
	kind := s.Source.Kind()
	if !kind.Namespaced {
		k.Namespace = ""
	}
	if kind.Namespaced && k.Namespace == "" {
		return nil, cmp.Or(s.CheckReadable(), fmt.Errorf("get %s %s: the key has no namespace", kind, k))
	}
	object, unreadable := s.Informer.Get(k)
	if unreadable != nil {
		return nil, cmp.Or(s.checkRunning(), s.scopeError(unreadable, k.Namespace))
	}
	if err := s.checkReadableIn(k.Namespace); err != nil {
		return nil, err
	}
	if object != nil {
		return object, nil
	}
	return nil, s.AbsenceError(k)
}

// AbsenceError returns the error of Get for an object that the store lacks.
func (s *Shared) AbsenceError(k watch.Key) error {
	kind := s.Source.Kind()
	if !s.Source.Covers(k) {
		return fmt.Errorf("get %s %s: %w", kind, k, ErrOutsideSelection)
	}
	notFound := apierrors.NewNotFound(kind.GVR.GroupResource(), k.Name)
	if s.Source.SelectsByContent() {
		return fmt.Errorf("%w, or %w", notFound, ErrOutsideSelection)
	}
	return notFound
}

// slowFirstList is the time after which the log mentions a first list that has not ended.
const slowFirstList = 10 * time.Second

// logProblems logs the failures of the informer until ctx ends.
func (s *Shared) logProblems(ctx context.Context) {
	logs := map[string]*failureLog{} // by the namespace of the watch
	slow := time.After(slowFirstList)
	for ctx.Err() == nil {
		logs = s.logWatches(logs)
		select {
		case <-s.statusChanged:
		case <-ctx.Done():
		case <-slow:
			if status := s.Status().Reflector; !status.Synced && status.Reason == nil {
				s.factory.log.Info("still waiting for the first list", "watch", s.Source.Name(), "phase", status.Phase)
			}
		}
	}
}

// logWatches logs what is new about each watch. It returns the logs of the watches that have a problem.
func (s *Shared) logWatches(before map[string]*failureLog) map[string]*failureLog {
	logs := map[string]*failureLog{}
	for _, w := range s.Watches() {
		log := before[w.Namespace]
		if w.Reason == nil {
			if log != nil {
				log.recovered()
			}
			continue
		}
		if log == nil {
			log = &failureLog{log: s.factory.log, watch: s.Source.NameIn(w.Namespace)}
		}
		logs[w.Namespace] = log
		if s.id.options.Optional && w.Reason.Type == watch.ErrorNotFound {
			log.missing()
		} else if !isExpectedFailure(w.Status) {
			log.failed(w.Reason)
		}
		if w.Stale && !(w.Unavailable && s.id.options.Optional) {
			log.stale(w.Reason, s.id.options.AllowStale)
		}
	}
	return logs
}

// isExpectedFailure reports whether healthy servers fail in this way too: versions expire, and a watch
// cache that starts asks for a pause. The status must have a Reason.
func isExpectedFailure(s watch.Status) bool {
	transient := s.Reason.Type == watch.ErrorExpired || s.Reason.Type == watch.ErrorTooManyRequests
	return transient && s.Failures < 3
}
