package demo

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// printedVersions stores, for each resource on the screen, the newest version that has been
// shown. Each resource has its own watch. A task that reacts to a change
// therefore waits until the change is shown, so that its reaction is printed below
// it. The zero value is ready to use.
type printedVersions struct {
	mu       sync.Mutex
	versions map[schema.GroupVersionResource]uint64
	moved    chan struct{} // closed when a version has moved on
}

// printTimeout limits the wait for a line. A blocked screen, or lines in another
// order, must not stop the cluster.
const printTimeout = 5 * time.Second

// advance reports that the changes of a resource up to version have been shown. The
// first call, with version 0, registers the resource.
func (s *printedVersions) advance(resource schema.GroupVersionResource, version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.versions == nil {
		s.versions = map[schema.GroupVersionResource]uint64{}
	}
	s.versions[resource] = max(s.versions[resource], version)
	if s.moved != nil {
		close(s.moved)
		s.moved = nil
	}
}

// wait returns when the changes of a resource up to version have been shown, when
// ctx ends, or after printTimeout. It returns at once for a resource that is not
// shown.
func (s *printedVersions) wait(ctx context.Context, resource schema.GroupVersionResource, version uint64) {
	timer := time.NewTimer(printTimeout)
	defer timer.Stop()
	for {
		moved := s.nextAdvance(resource, version)
		if moved == nil {
			return
		}
		select {
		case <-moved:
		case <-timer.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// nextAdvance returns a channel that is closed when further changes have been shown. It
// returns nil if there is nothing to wait for: the version has been shown, or the
// resource is not shown at all.
func (s *printedVersions) nextAdvance(resource schema.GroupVersionResource, version uint64) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now, isShown := s.versions[resource]; !isShown || now >= version {
		return nil
	}
	if s.moved == nil {
		s.moved = make(chan struct{})
	}
	return s.moved
}
