package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/keystatus"
	"github.com/gocampus/hark/internal/controller/versions"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// Pool is a workqueue.Pool that observers see as a controller. Use NewPool.
//
// The key of an item is the item itself for a watch.Key. Other items are
// printed by fmt.Sprint, and must have different texts. A text NAMESPACE/NAME
// has a namespace.
type Pool[T comparable] struct {
	*workqueue.Pool[T]
	informers *informers
	hooks     []observe.Hooks
	versions  *versions.Last
	started   atomic.Bool // Run was called

	mu      sync.Mutex
	running map[T]run // from the hooks Started until the hooks Ended
}

// run is a call of the pool's function.
type run struct {
	ctx       context.Context // the result of the hooks Started
	reconcile observe.Reconcile
}

// NewPool is like workqueue.NewPool, and attaches the observers. It starts nothing.
//
// If the first informer has Secrets, the text of an error hides the values of
// the item's Secret, as a best effort.
func NewPool[T comparable](
	queue *workqueue.Queue[T], fn func(context.Context, T) (workqueue.Result, error),
	pool workqueue.PoolOptions[T], o Options,
) *Pool[T] {
	p := &Pool[T]{informers: newInformers(o), running: map[T]run{}}
	p.versions = versions.New(p.informers)

	onEnd := pool.OnEnd
	pool.OnEnd = func(attempt workqueue.Attempt[T]) {
		p.endRun(attempt)
		if onEnd != nil {
			onEnd(attempt)
		}
	}

	p.Pool = workqueue.NewPool(queue, func(ctx context.Context, item T) (workqueue.Result, error) {
		r := p.startRun(ctx, item)
		result, err := fn(r.ctx, item)
		// Hide Secrets right here, because the queue keeps the error.
		return result, p.hideSecrets(err, r.reconcile.Item, r.reconcile.Object)
	}, pool)

	p.hooks = attach(o.Observers, observedPool[T]{p.informers, p})
	return p
}

// Run waits until the informers have all objects, and then runs as
// workqueue.Pool.Run does. Observers show what it waits for. If ctx ends first,
// the error says what is missing.
func (p *Pool[T]) Run(ctx context.Context) error {
	if p.started.Swap(true) {
		return errors.New("standalone: Pool.Run was called twice")
	}

	// The observers start first, so that they can show what the pool waits for.
	stop, err := p.informers.startObservers(ctx, p.hooks, p.versions.Forget)
	if err != nil {
		return err
	}
	defer stop()

	for _, informer := range p.informers.all {
		if err := informer.Informer.WaitSync(ctx); err != nil {
			return fmt.Errorf("%s: %w", informer.Source.Name(), err)
		}
	}

	p.versions.RememberFirstList()
	return p.Pool.Run(ctx)
}

// startRun calls the Started hooks, and remembers their context for endRun.
func (p *Pool[T]) startRun(ctx context.Context, item T) run {
	attempt, _ := workqueue.AttemptOf[T](ctx)
	r := observe.Reconcile{Attempt: withKey(attempt), Kind: p.informers.kind()}

	var cause observe.Cause
	r.Object, cause = p.versions.Advance(r.Kind, r.Item)
	cause.Reason = cmp.Or(cause.Reason, observe.ReasonProgram)
	if r.Object == nil && len(p.informers.all) > 0 {
		r.Absence = observe.NotFound
	}

	// A plain queue records no causes. A further try without a change counts as
	// a retry, unless it is urgent, as it is after Requeue.
	cause.Tried = cause.Reason == observe.ReasonProgram && r.Tries > 1 && r.Class != workqueue.Urgent
	cause.Queued = r.Started.Add(-r.Waited)
	cause.Received = cause.Queued
	r.Causes = []observe.Cause{cause}

	for _, h := range p.hooks {
		if h.Started != nil {
			ctx = h.Started(ctx, &r)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.running[item] = run{ctx, r}
	return p.running[item]
}

func (p *Pool[T]) endRun(attempt workqueue.Attempt[T]) {
	p.mu.Lock()
	r := p.running[attempt.Item]
	delete(p.running, attempt.Item)
	p.mu.Unlock()

	ended := r.reconcile
	ended.Attempt = withKey(attempt)
	ended.Err = p.hideSecretsInPanic(attempt.Err, ended.Item, ended.Object)
	for _, h := range p.hooks {
		if h.Ended != nil {
			h.Ended(r.ctx, &ended)
		}
	}
}

// hideSecrets hides the values of the newest version of a Secret, and those of
// an earlier one, which may be nil.
func (p *Pool[T]) hideSecrets(err error, k watch.Key, earlier *wire.Object) error {
	if err == nil {
		return nil
	}

	newest, _ := p.informers.Object(k)
	var secrets controller.Secrets
	secrets.Add(p.informers.kind(), earlier, newest)
	return secrets.Hide(err)
}

// hideSecretsInPanic is hideSecrets for the error of an attempt. Unless it is a
// panic, it has been searched already.
func (p *Pool[T]) hideSecretsInPanic(err error, k watch.Key, earlier *wire.Object) error {
	if _, isPanic := errors.AsType[*workqueue.PanicError](err); isPanic {
		return p.hideSecrets(err, k, earlier)
	}
	return err
}

// kind returns the kind of the first informer, or else the zero Kind.
func (i *informers) kind() *kube.Kind {
	if len(i.all) == 0 {
		return &kube.Kind{}
	}
	return new(i.all[0].Source.Kind())
}

// observedPool implements observe.Controller.
type observedPool[T comparable] struct {
	*informers
	pool *Pool[T]
}

func (o observedPool[T]) Status() observe.Status {
	s := o.informers.Status()
	s.InformersOnly = false
	s.Queue = o.pool.Queue().Stats()
	keystatus.AddPool(&s, o.pool.Stats())
	return s
}

func (o observedPool[T]) Keys() []observe.KeyStatus {
	var keys []observe.KeyStatus
	for item, s := range keystatus.All(o.pool.Pool) {
		s.Key = keyOf(item)
		if s.Failing {
			last, _ := o.pool.Failure(item)
			if err := o.pool.hideSecretsInPanic(last.Err, s.Key, nil); err != nil {
				s.Error = err.Error()
			}
		}
		keys = append(keys, s)
	}
	return keys
}

func (o observedPool[T]) Requeue(k watch.Key) error {
	queue := o.pool.Queue()
	if queue.ShuttingDown() {
		return errors.New("standalone: the queue is shut down")
	}

	item, found := itemOf(k, o.pool.Pool)
	if !found {
		return fmt.Errorf("standalone: the queue has no item %s", k)
	}
	queue.AddWith(item, workqueue.AddOptions{Class: workqueue.Urgent})
	return nil
}
