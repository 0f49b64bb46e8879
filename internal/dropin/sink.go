package dropin

import (
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
)

// sink stands between the reflector and the store, and does what client-go ties to
// the changes of its store.
type sink struct {
	reflector.Sink
	informer *SharedIndexInformer
}

func (i *SharedIndexInformer) wrapSink(store reflector.Sink) reflector.Sink {
	return sink{Sink: store, informer: i}
}

// Begin implements reflector.Sink. As in client-go, no resync is checked until the
// list has ended, which decides who gets the unchanged objects of that list.
func (s sink) Begin(isConsistent bool) {
	s.informer.resyncTimer.Stop()
	s.Sink.Begin(isConsistent)
}

// Commit implements reflector.Sink.
func (s sink) Commit(version wire.Version, keepUnlisted bool) {
	s.Sink.Commit(version, keepUnlisted)
	s.informer.planResyncCheck()
}
