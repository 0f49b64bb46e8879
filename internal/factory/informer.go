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

// Informer is an informer that several users share. They do not call its Run.
type Informer struct {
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

// newInformer returns an informer without users. The caller holds Factory.mu.
func newInformer(f *Factory, id identity) *Informer {
	i := &Informer{
		Source:        listwatch.New(f.client, id.kind, id.options).Within(id.rule.Names.List()),
		scope:         f.acquireScope(id.rule),
		factory:       f,
		id:            id,
		statusChanged: make(chan struct{}, 1),
		indexUsers:    map[string]int{},
	}
	i.confirmations.log = f.log.With("watch", i.Source.Name())
	i.confirmations.pending = map[listID][]*informer.Doubt{}
	i.confirmations.retries = map[string]*retries{}
	logStatus := func() { chans.TrySignal(i.statusChanged) }
	i.Informer = informer.New(i.Source, informer.Options{
		Scope:      i.scope.Scope,
		Optional:   id.options.Optional,
		AllowStale: id.options.AllowStale,
		Restores:   i.Source.Restores(),
		Indexes:    map[string]informer.IndexFunc{informer.NamespaceIndex: informer.IndexByNamespace},
		OnPanic: func(p *informer.PanicError) {
			f.log.Error("handler panicked", "error", p, "stack", string(p.Stack))
		},
		Reflector: reflector.Options{OnStatus: func(watch.Status) { logStatus() }, OnStale: logStatus},
	})
	return i
}

// Start runs the informer, unless another user has started it. Only a user may call it.
func (i *Informer) Start() {
	i.factory.mu.Lock()
	defer i.factory.mu.Unlock()
	i.start()
}

// start is Start for a caller that holds Factory.mu.
func (i *Informer) start() {
	if i.stop != nil {
		return
	}
	i.scope.start()
	ctx, stop := context.WithCancel(context.Background())
	i.confirmations.open(ctx)
	unsubscribe := i.Source.Writes().Subscribe(i.id.kind.GVR.Group, subscriber{i})
	i.stop = func() {
		unsubscribe()
		i.confirmations.close()
		stop()
	}
	i.goroutines.Go(func() { _ = i.Run(ctx) }) // it ends only with ctx
	i.goroutines.Go(func() { i.logProblems(ctx) })
}

// Release counts one user less. For the last user it stops the informer, and waits for its goroutines.
// A user closes its handlers and removes its indexes first.
func (i *Informer) Release() {
	if isLast := i.removeUser(); !isLast {
		return
	}
	if i.stop != nil {
		i.stop()
		i.goroutines.Wait()
		i.confirmations.running.Wait()
	}
	i.factory.releaseScope(i.id.rule)
}

func (i *Informer) removeUser() (isLast bool) {
	f := i.factory
	f.mu.Lock()
	defer f.mu.Unlock()
	i.users--
	if i.users > 0 {
		return false
	}
	delete(f.informers, i.id)
	return true
}

// UseIndex adds an index until remove is called. Users of one name share the index, so they must pass
// equal functions.
func (i *Informer) UseIndex(name string, values informer.IndexFunc) (remove func(), err error) {
	i.indexing.Lock()
	defer i.indexing.Unlock()
	if i.indexUsers[name] == 0 {
		if err := i.AddIndex(name, values); err != nil {
			return nil, err
		}
	}
	i.indexUsers[name]++
	return func() { i.releaseIndex(name) }, nil
}

func (i *Informer) releaseIndex(name string) {
	i.indexing.Lock()
	defer i.indexing.Unlock()
	i.indexUsers[name]--
	if i.indexUsers[name] == 0 {
		delete(i.indexUsers, name)
		i.RemoveIndex(name)
	}
}

// CheckReadable returns an error that wraps ErrNotSynced, ErrKindMissing or informer.ErrStopped, unless the store
// follows the server. It does not check that all namespaces are readable.
func (i *Informer) CheckReadable() error { return i.checkReadableIn("") }

// BeginReadAll is like CheckReadable, and also checks all parts. They then stay in the store until end is called.
func (i *Informer) BeginReadAll() (end func(), err error) {
	if err := i.CheckReadable(); err != nil {
		return nil, err
	}
	end, unreadable := i.Informer.BeginReadAll()
	if unreadable != nil {
		return nil, i.scopeError(unreadable, "")
	}
	return end, nil
}

// BeginRead is like CheckReadable for one namespace, which then stays in the store until end is called. The error
// wraps ErrOutsideSelection for a namespace outside of the scope.
func (i *Informer) BeginRead(namespace string) (end func(), err error) {
	if !i.Source.Namespaced() {
		namespace = ""
	}
	end, unreadable := i.Informer.BeginRead(namespace)
	if unreadable != nil {
		return nil, cmp.Or(i.checkRunning(), i.scopeError(unreadable, namespace))
	}
	if err := i.checkReadableIn(namespace); err != nil {
		end()
		return nil, err
	}
	return end, nil
}

// scopeError returns the error of a read of a namespace, or of all if that is "".
func (i *Informer) scopeError(err *informer.UnreadableError, namespace string) error {
	if err.IsOutside {
		return fmt.Errorf("%s: %w: %w", i.Source.Kind(), ErrOutsideSelection, err)
	}
	return i.withWait(namespace, fmt.Errorf("%s: %w: %w", i.Source.Kind(), ErrNotSynced, err))
}

// waitError is an error with the wait after which a read can be repeated.
type waitError struct {
	error
	unknown *informer.UnknownError
}

// Unwrap lets errors.As find both.
func (e *waitError) Unwrap() []error { return []error{e.error, e.unknown} }

// withWait adds the wait for a namespace to an error.
func (i *Informer) withWait(namespace string, err error) error {
	return &waitError{err, &informer.UnknownError{Message: err.Error(), Wait: i.WaitFor(namespace)}}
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
func (i *Informer) AwaitKnown(ctx context.Context, r informer.Read, p informer.Patience) error {
	if !i.Source.Namespaced() {
		r.Key.Namespace = ""
	}
	if !i.selectionCovers(r.Key) {
		return nil
	}
	switch unknown := i.Informer.AwaitKnown(ctx, r, p); {
	case unknown == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%w: %w", NotSynced(i.Source.Kind(), unknown), context.Cause(ctx))
	default:
		return NotSynced(i.Source.Kind(), unknown)
	}
}

// NotSynced returns the error of a read whose answer is not known.
func NotSynced(kind kube.Kind, unknown *informer.UnknownError) error {
	return fmt.Errorf("%s: %w: %w", kind, ErrNotSynced, unknown)
}

// selectionCovers reports whether the Source can have an object of a key. A key without a name stands for its namespace.
func (i *Informer) selectionCovers(k watch.Key) bool {
	if k.Name != "" {
		return i.Source.Covers(k)
	}
	return k.Namespace == "" || i.Source.CoversNamespace(k.Namespace)
}

// IsOutsideScope reports whether an error is about a namespace outside of an informer's scope.
func IsOutsideScope(err error) bool {
	unreadable, ok := errors.AsType[*informer.UnreadableError](err)
	return ok && unreadable.IsOutside
}

// IsSharded reports whether the informer has only the namespaces of some shards.
func (i *Informer) IsSharded() bool { return i.id.rule.Shards != nil }

// Rule returns the rule for the informer's namespaces.
func (i *Informer) Rule() Rule { return i.id.rule }

func (i *Informer) checkRunning() error {
	select {
	case <-i.Stopped():
		return fmt.Errorf("%s: %w", i.Source.Name(), informer.ErrStopped)
	default:
		return nil
	}
}

func (i *Informer) checkReadableIn(namespace string) error {
	if err := i.checkRunning(); err != nil {
		return err
	}
	if reason := i.Unavailable(namespace); reason != nil {
		return i.unavailableError(reason, namespace)
	}
	select {
	case <-i.Synced():
		return nil
	default:
		return i.withWait(namespace, fmt.Errorf("%s: %w", i.Source.Name(), ErrNotSynced))
	}
}

// unavailableError returns the error of a read of an optional kind. It does not wrap the reason, because
// apierrors.IsNotFound must not report true for it.
func (i *Informer) unavailableError(reason *watch.Error, namespace string) error {
	if reason.Type == watch.ErrorNotFound {
		return fmt.Errorf("%s: %w", i.id.kind.GVK.GroupKind(), ErrKindMissing)
	}
	return i.withWait(namespace, fmt.Errorf("%s: %w: %s", i.Source.Name(), ErrNotSynced, reason.Message))
}

// Get returns an object. If the object does not exist, apierrors.IsNotFound reports true for the error.
// If a selector may leave it out, the error wraps ErrOutsideSelection too. For a key that is not watched, it wraps only that.
// See also CheckReadable and AwaitKnown.
func (i *Informer) Get(k watch.Key) (*watch.Object, error) {
	kind := i.Source.Kind()
	if !kind.Namespaced {
		k.Namespace = ""
	}
	if kind.Namespaced && k.Namespace == "" {
		return nil, cmp.Or(i.CheckReadable(), fmt.Errorf("get %s %s: the key has no namespace", kind, k))
	}
	object, unreadable := i.Informer.Get(k)
	if unreadable != nil {
		return nil, cmp.Or(i.checkRunning(), i.scopeError(unreadable, k.Namespace))
	}
	if err := i.checkReadableIn(k.Namespace); err != nil {
		return nil, err
	}
	if object != nil {
		return object, nil
	}
	return nil, i.AbsenceError(k)
}

// AbsenceError returns the error of Get for an object that the store lacks.
func (i *Informer) AbsenceError(k watch.Key) error {
	kind := i.Source.Kind()
	if !i.Source.Covers(k) {
		return fmt.Errorf("get %s %s: %w", kind, k, ErrOutsideSelection)
	}
	notFound := apierrors.NewNotFound(kind.GVR.GroupResource(), k.Name)
	if i.Source.SelectsByContent() {
		return fmt.Errorf("%w, or %w", notFound, ErrOutsideSelection)
	}
	return notFound
}

// slowFirstList is the time after which the log mentions a first list that has not ended.
const slowFirstList = 10 * time.Second

// logProblems logs the failures of the informer until ctx ends.
func (i *Informer) logProblems(ctx context.Context) {
	logs := map[string]*failureLog{} // by the namespace of the watch
	slow := time.After(slowFirstList)
	for ctx.Err() == nil {
		logs = i.logWatches(logs)
		select {
		case <-i.statusChanged:
		case <-ctx.Done():
		case <-slow:
			if status := i.Status().Reflector; !status.Synced && status.Reason == nil {
				i.factory.log.Info("still waiting for the first list", "watch", i.Source.Name(), "phase", status.Phase)
			}
		}
	}
}

// logWatches logs what is new about each watch. It returns the logs of the watches that have a problem.
func (i *Informer) logWatches(before map[string]*failureLog) map[string]*failureLog {
	logs := map[string]*failureLog{}
	for _, w := range i.Watches() {
		log := before[w.Namespace]
		if w.Reason == nil {
			if log != nil {
				log.recovered()
			}
			continue
		}
		if log == nil {
			log = &failureLog{log: i.factory.log, watch: i.Source.NameIn(w.Namespace)}
		}
		logs[w.Namespace] = log
		if i.id.options.Optional && w.Reason.Type == watch.ErrorNotFound {
			log.missing()
		} else if !isExpectedFailure(w.Status) {
			log.failed(w.Reason)
		}
		if w.Stale && !(w.Unavailable && i.id.options.Optional) {
			log.stale(w.Reason, i.id.options.AllowStale)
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
