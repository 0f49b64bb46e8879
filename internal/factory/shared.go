package factory

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"golang.org/x/time/rate"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/store/selectors"
	"github.com/gocampus/hark/watch"
)

// Shared is an informer with several users. They call Start and Release instead
// of Informer.Run.
type Shared struct {
	Informer *informer.Informer
	Source   *listwatch.Source

	factory       *Factory
	id            identity
	scope         *sharedScope
	statusChanged chan struct{} // has a value after a change of the status
	goroutines    sync.WaitGroup

	confirmations  confirmations
	fullOverlayLog rate.Sometimes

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
	s.fullOverlayLog.Interval = time.Minute
	s.confirmations.log = f.log.With("watch", s.Source.Name())
	s.confirmations.pending = map[listID][]*informer.PendingWrite{}
	s.confirmations.retries = map[string]*retries{}

	logStatus := func() { chans.TrySignal(s.statusChanged) }
	s.Informer = informer.New(s.Source, informer.Options{
		Scope:      s.scope.Scope,
		Optional:   id.options.Optional,
		AllowStale: id.options.AllowStale,
		Restores:   s.Source.Restores(),
		Indexes:    map[string]informer.IndexFunc{informer.NamespaceIndex: informer.IndexByNamespace},
		OnPanic: func(p *informer.PanicError) {
			f.log.Error("handler panicked", "error", p,
				"hint", "it gets later events, but not this one again", "stack", string(p.Stack))
		},
		Reflector: reflector.Options{
			OnStatus: func(reflector.Status) { logStatus() },
			OnStale:  logStatus,
		},
	})
	return s
}

// Start runs the informer, unless another user has started it. Only a user may
// call it.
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

	s.goroutines.Go(func() { _ = s.Informer.Run(ctx) }) // it ends only with ctx
	s.goroutines.Go(func() { s.logProblems(ctx) })
}

// Release undoes one Acquire. After the last user, it stops the informer and
// waits for its goroutines. A user must close its handlers and remove its
// indexes first.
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

// removeUser takes the informer out of the factory along with its last user, so
// that a later Acquire gets a new one.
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

// UseIndex adds an index until remove is called. Users of one name share the
// index, so they must pass equal functions.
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

func (s *Shared) releaseIndex(name string) {
	s.indexing.Lock()
	defer s.indexing.Unlock()
	s.indexUsers[name]--
	if s.indexUsers[name] == 0 {
		delete(s.indexUsers, name)
		s.Informer.RemoveIndex(name)
	}
}

// ReadTimeout is the informer.Read.Timeout for readers that, unlike a
// reconcile, are not retried automatically.
const ReadTimeout = 5 * time.Second

// BeginRead is informer.Informer.BeginRead, with an error that names the kind.
// If ctx has ended, it wraps its cause too.
func (s *Shared) BeginRead(ctx context.Context, r informer.Read) (end func(), err error) {
	if !s.Source.Namespaced() {
		r.Key.Namespace = ""
	}

	end, err = s.Informer.BeginRead(ctx, r)
	switch {
	case err == nil:
		return end, nil
	case errors.Is(err, informer.ErrKindMissing):
		// Name the kind, because the name of its resource is only a guess.
		return nil, fmt.Errorf("%s: %w", s.id.kind.GVK.GroupKind(), err)
	case ctx.Err() != nil:
		err = fmt.Errorf("%w: %w", err, context.Cause(ctx))
	}
	return nil, fmt.Errorf("%s: %w", s.Source.Kind(), err)
}

// MeansNoObjects reports whether an error of BeginRead says that a required
// kind was removed. Its readers expect no ErrKindMissing, so they get no
// objects, as they do when the watch has delivered all deletions.
func (s *Shared) MeansNoObjects(err error) bool {
	return errors.Is(err, informer.ErrKindMissing) && !s.id.options.Optional
}

// selectionCovers reports whether the Source can have an object of a key. A key
// without a name stands for its namespace.
func (s *Shared) selectionCovers(k watch.Key) bool {
	if k.Name != "" {
		return s.Source.Covers(k)
	}
	return k.Namespace == "" || s.Source.CoversNamespace(k.Namespace)
}

// IsSharded reports whether the informer has only the namespaces of some shards.
func (s *Shared) IsSharded() bool { return s.id.rule.Shards != nil }

// Rule returns the rule for the informer's namespaces.
func (s *Shared) Rule() Rule { return s.id.rule }

// Get returns the object of a read. The errors are those of BeginRead and
// AbsenceError.
func (s *Shared) Get(ctx context.Context, r informer.Read) (*wire.Object, error) {
	kind := s.Source.Kind()
	if !kind.Namespaced {
		r.Key.Namespace = ""
	}

	// Waiting for a current store would not change the answer for these keys. A
	// missing namespace is reported only after BeginRead, because an optional
	// kind may turn out to be cluster-scoped.
	lacksNamespace := kind.Namespaced && r.Key.Namespace == ""
	if lacksNamespace || !s.Source.Covers(r.Key) {
		r = informer.Read{Key: r.Key, AsIs: true, Partial: true}
	}

	end, err := s.BeginRead(ctx, r)
	if s.MeansNoObjects(err) {
		return nil, s.AbsenceError(r.Key)
	}
	if err != nil {
		return nil, err
	}
	defer end()

	if lacksNamespace {
		return nil, fmt.Errorf("get %s %s: the key has no namespace", kind, r.Key)
	}
	if object, exists := s.Informer.Store().Get(r.Key); exists {
		return object, nil
	}
	return nil, s.AbsenceError(r.Key)
}

// AbsenceError returns the error of Get for an object that the store lacks:
// "not found", with ErrOutsideSelection if a selector may leave it out. For a
// key that is not watched, it wraps only the latter.
func (s *Shared) AbsenceError(k watch.Key) error {
	kind := s.Source.Kind()
	if !s.Source.Covers(k) {
		return fmt.Errorf("get %s %s: %w", kind, k, informer.ErrOutsideSelection)
	}

	notFound := apierrors.NewNotFound(kind.GVR.GroupResource(), k.Name)
	if s.Source.SelectsByContent() {
		return fmt.Errorf("%w, or %w", notFound, informer.ErrOutsideSelection)
	}
	return notFound
}

// slowFirstList is the time after which the log mentions a first list that has
// not ended.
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
			if status := s.Informer.Status().Reflector; !status.Synced && status.Reason == nil {
				s.factory.log.Info("still waiting for the first list",
					"watch", s.Source.Name(), "phase", status.Phase)
			}
		}
	}
}

// logWatches logs what is new about each watch. It returns the logs of the
// watches that have a problem.
func (s *Shared) logWatches(before map[string]*failureLog) map[string]*failureLog {
	logs := map[string]*failureLog{}
	for _, w := range s.Informer.Watches() {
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
		isDispensable := w.Unavailable && s.id.options.Optional
		if w.Stale && !isDispensable {
			log.stale(w.Reason, s.id.options.AllowStale)
		}
	}
	return logs
}

// isExpectedFailure reports whether healthy servers fail in this way too:
// versions expire, and a watch cache that starts asks for a pause. The status
// must have a Reason.
func isExpectedFailure(s reflector.Status) bool {
	transient := s.Reason.Type == watch.ErrorExpired || s.Reason.Type == watch.ErrorTooManyRequests
	return transient && s.Failures < 3
}
