package tour

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// printedVersions stores, for each resource on the screen, the newest version
// that has been shown. Each resource has its own watch. A task that reacts to a
// change therefore waits until the change is shown, so that its reaction is
// printed below it. The zero value is ready to use.
type printedVersions struct {
	mu       sync.Mutex
	versions map[schema.GroupVersionResource]uint64
	moved    sync.Cond // signals a new version; its lock is mu
}

// printTimeout limits the wait for a line. A blocked screen, or lines in another
// order, must not stop the cluster.
const printTimeout = 5 * time.Second

// advance records that the changes of a resource up to version are on the
// screen. Any call registers the resource as shown, even one with version 0.
func (s *printedVersions) advance(resource schema.GroupVersionResource, version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.versions == nil {
		s.moved.L = &s.mu
		s.versions = map[schema.GroupVersionResource]uint64{}
	}
	s.versions[resource] = max(s.versions[resource], version)
	s.moved.Broadcast()
}

// wait returns when the changes of a resource up to version have been shown, when
// ctx ends, or after printTimeout. It returns at once for a resource that is not
// shown.
func (s *printedVersions) wait(
	ctx context.Context, resource schema.GroupVersionResource, version uint64,
) {
	ctx, cancel := context.WithTimeout(ctx, printTimeout)
	defer cancel()

	s.mu.Lock()
	defer s.mu.Unlock()
	if _, shown := s.versions[resource]; !shown {
		return
	}

	// A sync.Cond cannot wait for a context. Advancing to 0 changes no version,
	// but wakes the loop.
	defer context.AfterFunc(ctx, func() { s.advance(resource, 0) })()
	for s.versions[resource] < version && ctx.Err() == nil {
		s.moved.Wait()
	}
}
