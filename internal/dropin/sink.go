package dropin

import (
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/watch"
)

// sink stands between the reflector and the store, and does what client-go ties to
// the changes of its store: the timing of resyncs, and the metrics.
type sink struct {
	reflector.Sink
	informer *SharedIndexInformer

	isListing bool // from Begin until Commit
}

func (i *SharedIndexInformer) wrapSink(store reflector.Sink) reflector.Sink {
	return &sink{Sink: store, informer: i}
}

// Begin implements reflector.Sink. As in client-go, no resync is checked until the
// list has ended, which decides who gets the unchanged objects of that list.
func (s *sink) Begin(isConsistent bool) {
	s.informer.resyncTimer.Stop()
	s.isListing = true
	s.Sink.Begin(isConsistent)
}

// Commit implements reflector.Sink.
func (s *sink) Commit(version wire.Version, keepUnlisted bool) {
	s.informer.metrics.measure(func() { s.Sink.Commit(version, keepUnlisted) })
	s.informer.metrics.setVersion(version)
	s.isListing = false
	s.informer.planResyncCheck()
}

// Apply implements reflector.Sink.
func (s *sink) Apply(t watch.EventType, object *wire.Object) (follows bool) {
	// The events of a streaming list are stored, and measured, by Commit.
	if s.isListing {
		return s.Sink.Apply(t, object)
	}
	s.informer.metrics.measure(func() { follows = s.Sink.Apply(t, object) })
	return follows
}

// Advance implements reflector.Sink.
func (s *sink) Advance(version wire.Version) {
	s.Sink.Advance(version)
	s.informer.metrics.setVersion(version)
}
