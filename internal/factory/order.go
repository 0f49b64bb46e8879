package factory

import (
	"context"
	"reflect"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/writes"
)

// maxOrderWait is how long a write waits for the watch, in all informers together.
const maxOrderWait = 2 * time.Second

// awaitOtherWriters keeps the changes of other writers in their order, by blocking until
// the watch has delivered those that a response shows: see informer.Informer.AwaitWatch.
// response is the written object in the form of the store.
func (s subscriber) awaitOtherWriters(w *writes.Write, response *wire.Object) {
	// An object that this write may have brought into the selection is no sign of a late watch.
	if s.Source.SelectsByContent() && s.Current(w.Key) == nil && w.MaySetLabels() {
		return
	}

	// The seeming change of another writer may be that of a concurrent write of this
	// process, whose response is about to enter the store. So each new state is compared.
	var compared *wire.Object
	var version uint64
	isFirstCall := true
	needed := func() uint64 {
		if cached := s.Current(w.Key); isFirstCall || cached != compared {
			isFirstCall = false
			compared = cached
			version = w.OthersVersion(cached, func() (before, after map[string]any, err error) {
				return s.differences(cached, response)
			})
		}
		return version
	}

	start := time.Now()
	budget, _ := w.Context().Value(waitBudgetKey{}).(*atomic.Int64)
	isLate := s.Informer.AwaitWatch(w.Context(), w.Key.Namespace, waitDeadline(w, budget), needed)
	if budget != nil {
		budget.Add(-int64(time.Since(start)))
	}

	if isLate {
		s.factory.log.Warn("the watch is late, so reads may show other writers' changes out of order",
			"watch", s.Source.Name(), "key", w.Key,
			"hint", "check the load of the API server, and whether a proxy buffers watches")
	}
}

// waitBudgetKey is the context key of the time.Duration that is left for awaitOtherWriters.
type waitBudgetKey struct{}

// WithWaitBudget returns a context whose writes together wait for watches during at most a
// quarter of its time, so that work with many writes still meets its deadline.
func WithWaitBudget(ctx context.Context) context.Context {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx
	}
	budget := new(atomic.Int64)
	budget.Store(int64(time.Until(deadline) / 4))
	return context.WithValue(ctx, waitBudgetKey{}, budget)
}

// waitDeadline returns when a write stops waiting for the watch. budget may be nil.
func waitDeadline(w *writes.Write, budget *atomic.Int64) time.Time {
	limit := time.Until(w.Answered.Add(maxOrderWait))
	if budget != nil {
		limit = min(limit, time.Duration(budget.Load()))
	}

	// The write has succeeded, so the wait must not make its request time out.
	if deadline, ok := w.Context().Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return time.Now().Add(limit)
}

// differences returns what readers of the informer could tell apart in two objects.
func (s subscriber) differences(cached, response *wire.Object) (before, after map[string]any, err error) {
	if s.id.options.IdentityOnly {
		response, err = listwatch.IdentityOf(response)
		if err != nil {
			return nil, nil, err
		}
	}

	var goType reflect.Type
	switch {
	case s.id.options.MetadataOnly:
		goType = reflect.TypeFor[metav1.PartialObjectMetadata]()
	case cached.Encoding() == wire.Protobuf, response.Encoding() == wire.Protobuf:
		example, err := scheme.Scheme.New(s.Source.Kind().GVK)
		if err != nil {
			return nil, nil, err
		}
		goType = reflect.TypeOf(example).Elem()
	}
	return codec.Differences(goType, cached, response)
}
