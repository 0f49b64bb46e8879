package factory

import (
	"context"
	"reflect"
	"sync"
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

	deadline := waitDeadline(w)
	if budget, ok := w.Context().Value(waitBudgetKey{}).(*waitBudget); ok {
		deadline = budget.beginWait(deadline)
		defer budget.endWait()
	}

	// A watch that outlasts the budget counts as late too. That spares the retry its
	// waits, without which a reconcile that needs most of its time would never succeed.
	isLate := s.Informer.AwaitWatch(w.Context(), w.Key.Namespace, deadline, needed)
	if isLate {
		s.factory.log.Warn("the watch is late, so reads may show other writers' changes out of order",
			"watch", s.Source.Name(), "key", w.Key,
			"hint", "check the load of the API server, and whether a proxy buffers watches")
	}
}

// waitDeadline returns when a write stops waiting for the watch, if no budget ends earlier.
func waitDeadline(w *writes.Write) time.Time {
	limit := time.Until(w.Answered.Add(maxOrderWait))

	// The write has succeeded, so the wait must not make its request time out.
	if deadline, ok := w.Context().Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return time.Now().Add(limit)
}

// waitBudgetKey is the context key of a *waitBudget.
type waitBudgetKey struct{}

// waitBudget limits the time during which at least one write of a context waits. Waits
// that overlap are charged once, because they delay the work only once.
type waitBudget struct {
	mu      sync.Mutex
	waiting int // the number of writes between beginWait and endWait
	// left is the time that remains. While writes are waiting, it counts from since.
	left  time.Duration
	since time.Time
}

// WithWaitBudget returns a context whose writes together wait for watches during at most a
// quarter of its time, so that work with many writes still meets its deadline.
func WithWaitBudget(ctx context.Context) context.Context {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx
	}
	return context.WithValue(ctx, waitBudgetKey{}, &waitBudget{left: time.Until(deadline) / 4})
}

// beginWait starts a wait, and returns its deadline, or the end of the budget if that is
// earlier. endWait must follow.
func (b *waitBudget) beginWait(deadline time.Time) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == 0 {
		b.since = time.Now()
	}
	b.waiting++

	if end := b.since.Add(b.left); end.Before(deadline) {
		return end
	}
	return deadline
}

func (b *waitBudget) endWait() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting--
	if b.waiting == 0 {
		b.left -= time.Since(b.since)
	}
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
