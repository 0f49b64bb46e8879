// Package informers has informers that several users share: one list and one watch for each
// selection of objects.
package informers

import (
	"sync"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Set has one informer for each client, kind and selection. It is safe for concurrent use.
type Set struct {
	// Configure returns the options of a new informer, and Start runs it. Both are called under the lock.
	Configure func(*kube.Source) informer.Options
	Start     func(*informer.Informer)

	mu     sync.Mutex
	shared map[selection]*Shared
}

type selection struct {
	client  *kube.Client
	kind    kube.Kind
	options kube.SourceOptions
}

// Shared is an informer of a Set.
type Shared struct {
	*informer.Informer
	Source *kube.Source

	mu      sync.Mutex
	changed chan struct{}
}

// For returns the informer of a selection, and starts it if it is new.
func (s *Set) For(client *kube.Client, kind kube.Kind, o kube.SourceOptions) *Shared {
	if !kind.Namespaced {
		o.Namespace = ""
	}
	o.JSON = o.JSON && kind.Protobuf // other kinds have no choice
	if selector, err := labels.Parse(o.LabelSelector); err == nil {
		o.LabelSelector = selector.String()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.shared[selection{client, kind, o}]; known != nil {
		return known
	}
	shared := &Shared{Source: client.Source(kind, o), changed: make(chan struct{})}
	options := s.Configure(shared.Source)
	options.Reflector.OnStatus = func(watch.Status) {
		shared.mu.Lock()
		defer shared.mu.Unlock()
		close(shared.changed)
		shared.changed = make(chan struct{})
	}
	shared.Informer = informer.New(shared.Source, options)
	if s.shared == nil {
		s.shared = map[selection]*Shared{}
	}
	s.shared[selection{client, kind, o}] = shared
	s.Start(shared.Informer)
	return shared
}

// StatusChanged returns a channel that is closed at the next change of the phase, the reason or Synced
// in Status().Reflector. To miss no change, get the channel before the status.
func (s *Shared) StatusChanged() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}
