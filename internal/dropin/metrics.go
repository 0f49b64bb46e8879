package dropin

import (
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// metrics feeds client-go's metrics of a named informer. The provider that a
// program registers with cache.SetInformerMetricsProvider can be reached only
// through a queue and a store of client-go, so this type has one of each. They hold
// no objects. The nil *metrics measures nothing.
//
// The reflector has no metrics to feed: client-go declares some, but never sets them.
type metrics struct {
	queue *cache.RealFIFO // for informer_queued_items and informer_processing_latency_seconds
	store cache.Store     // for informer_store_resource_version
}

// SetMetrics makes the informer report to a provider, or to the global one if that
// is nil. It must be called before Run.
func (i *SharedIndexInformer) SetMetrics(
	id cache.InformerNameAndResource, provider cache.InformerMetricsProvider,
) {
	if !id.Reserved() {
		return
	}

	noKey := func(any) (string, error) { return "", nil }
	i.metrics = &metrics{
		queue: cache.NewRealFIFOWithOptions(cache.RealFIFOOptions{
			KeyFunction:     noKey,
			AtomicEvents:    true,
			Identifier:      id,
			MetricsProvider: provider,
		}),
		store: cache.NewStore(noKey, cache.WithStoreMetrics(id, provider)),
	}
}

// measure calls process, which stores an event or a whole list, as one item of the
// queue. Only the reflector's goroutine may call it.
func (m *metrics) measure(process func()) {
	if m == nil {
		process()
		return
	}

	// Both calls fail only if the key function or process does.
	_ = m.queue.Add(struct{}{})
	_, _ = m.queue.Pop(func(any, bool) error {
		process()
		return nil
	})
}

// setVersion reports the version that the store has reached.
func (m *metrics) setVersion(version wire.Version) {
	if m != nil {
		m.store.Bookmark(version.String())
	}
}
