// Package factory makes shared, typed informers. It is the counterpart of client-go's
// SharedInformerFactory (https://pkg.go.dev/k8s.io/client-go/informers), for any Go type:
//
//	f := factory.New(client, factory.Options{Namespace: "default", Resync: 30 * time.Second})
//	pods, err := factory.For[corev1.Pod](ctx, f)
//	pods.AddHandler(factory.Handler[corev1.Pod]{OnAdd: func(pod *corev1.Pod) { … }})
//	err = f.Run(ctx)
//
// All users of one kind and selection share one list, one watch and one store. A hark.Controller is such
// a user too: see hark.Options.Factory.
package factory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// Options of a Factory. The zero value is ready to use.
type Options struct {
	// Namespace of the informers that For returns; "" means all.
	Namespace string
	// Resync is the interval at which a Handler gets all objects again, as updates. It causes no
	// requests. 0 means never.
	Resync time.Duration
	// Logger for failures of watches and handlers; nil means slog.Default().
	Logger *slog.Logger
}

// Factory has one informer for each kind and selection. It is safe for concurrent use.
type Factory struct {
	client  *kube.Client
	options Options

	mu      sync.Mutex
	shared  []*Shared     // only appended to
	start   func(*Shared) // nil before Run
	stopped bool
}

// Shared is an untyped informer of a Factory. The Factory runs it.
type Shared struct {
	*informer.Informer
	Source *kube.Source

	kind    kube.Kind
	changed chan struct{} // has a value after a change of the status
}

// NamespaceIndex is the name of an index that every informer of a Factory has.
const NamespaceIndex = "namespace"

// New returns a factory. Its informers do nothing before Run.
func New(client *kube.Client, o Options) *Factory {
	o.Logger = cmp.Or(o.Logger, slog.Default())
	return &Factory{client: client, options: o}
}

// Run runs all informers until ctx ends, also those that are added later. It logs failed requests and
// retries them. It returns nil after the last call of a handler, or an error if it was called before.
func (f *Factory) Run(ctx context.Context) error {
	var running sync.WaitGroup
	f.mu.Lock()
	if f.start != nil {
		f.mu.Unlock()
		return errors.New("factory: Run was called twice; hark.Run runs the factories of its controllers")
	}
	f.start = func(s *Shared) {
		running.Go(func() { _ = s.Run(ctx) }) // it ends only with ctx
		running.Go(func() { f.logProblemsLoop(ctx, s) })
	}
	for _, s := range f.shared {
		f.start(s)
	}
	f.mu.Unlock()
	<-ctx.Done()
	f.mu.Lock()
	f.stopped = true
	f.mu.Unlock()
	running.Wait()
	return nil
}

// WaitSync waits until the stores of all informers have all objects. If ctx or Run ends first, the
// error names each informer that is not synced and its reason, such as a missing permission.
func (f *Factory) WaitSync(ctx context.Context) error {
	f.mu.Lock()
	shared := f.shared
	f.mu.Unlock()
	var errs []error
	for _, s := range shared {
		if err := s.WaitSync(ctx); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s.Source.Name(), err))
		}
	}
	return errors.Join(errs...)
}

// Untyped returns the informer of a kind and selection. It returns informer.ErrStopped after Run.
func (f *Factory) Untyped(kind kube.Kind, o kube.SourceOptions) (*Shared, error) {
	if !kind.Namespaced {
		o.Namespace = ""
	}
	o.JSON = o.JSON && kind.Protobuf // other kinds have only JSON
	if selector, err := labels.Parse(o.LabelSelector); err == nil {
		o.LabelSelector = selector.String()
	}
	s := &Shared{Source: f.client.Source(kind, o), kind: kind, changed: make(chan struct{}, 1)}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stopped {
		return nil, informer.ErrStopped
	}
	if i := slices.IndexFunc(f.shared, func(other *Shared) bool { return other.kind == kind && other.Source.Options() == s.Source.Options() }); i >= 0 {
		return f.shared[i], nil
	}
	s.Informer = informer.New(s.Source, informer.Options{
		Indexes: map[string]informer.IndexFunc{NamespaceIndex: func(dst []string, o *watch.Object) ([]string, error) {
			return append(dst, o.Key().Namespace), nil
		}},
		OnPanic: func(p *informer.PanicError) {
			f.options.Logger.Error("handler panicked", "error", p, "stack", string(p.Stack))
		},
		Reflector: watch.ReflectorOptions{OnStatus: func(watch.Status) {
			select {
			case s.changed <- struct{}{}:
			default:
			}
		}},
	})
	if f.shared = append(f.shared, s); f.start != nil {
		f.start(s)
	}
	return s, nil
}

// WaitKind asks the server for a kind until it has it. It logs each new reason, and passes it to failed
// unless that is nil. If ctx ends first, the error wraps its cause and the last reason.
func (f *Factory) WaitKind(ctx context.Context, gvk schema.GroupVersionKind, failed func(error)) (kube.Kind, error) {
	pauses := workqueue.Backoff{Base: 800 * time.Millisecond, Max: 30 * time.Second}
	log := f.failureLogger(gvk.GroupKind().String())
	var reason error
	for failures := 1; ; failures++ {
		kind, err := f.client.KindFor(ctx, gvk)
		if err == nil {
			log(nil)
			return kind, nil
		}
		if ctx.Err() == nil {
			if reason = err; failed != nil {
				failed(err)
			}
			log(err)
		}
		if ended := sleep.For(ctx, pauses.Delay(failures)); ended != nil {
			return kind, errors.Join(ended, reason)
		}
	}
}

// logProblemsLoop logs the failures of an informer until ctx ends, and a first list that takes long.
func (f *Factory) logProblemsLoop(ctx context.Context, s *Shared) {
	log, slow := f.failureLogger(s.Source.Name()), time.After(10*time.Second)
	for status := s.Status().Reflector; ctx.Err() == nil; status = s.Status().Reflector {
		if status.Reason == nil {
			log(nil) // a nil *watch.Error is not a nil error
		} else if !isExpectedFailure(status) {
			log(status.Reason)
		}
		select {
		case <-s.changed:
		case <-ctx.Done():
		case <-slow:
			if !status.Synced && status.Reason == nil {
				f.options.Logger.Info("still waiting for the first list", "watch", s.Source.Name(), "phase", status.Phase)
			}
		}
	}
}

// isExpectedFailure reports whether healthy servers fail in this way, too: versions expire, and a watch cache
// that starts asks for a pause.
func isExpectedFailure(s watch.Status) bool {
	return s.Reason != nil && s.Failures < 3 && (s.Reason.Type == watch.ErrorExpired || s.Reason.Type == watch.ErrorTooManyRequests)
}

// failureLogger returns a function that logs each new reason why a watch fails, and its recovery.
func (f *Factory) failureLogger(watch string) func(error) {
	reason := ""
	return func(err error) {
		switch {
		case err != nil && err.Error() != reason:
			reason = err.Error()
			f.options.Logger.Warn("watch failed, retrying", "watch", watch, "reason", reason)
		case err == nil && reason != "":
			reason = ""
			f.options.Logger.Info("watch recovered", "watch", watch)
		}
	}
}
