package tour

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// printedVersions keeps the lines of the demo in the order of cause and effect.
// Each resource has its own watch, so the pods of a Deployment could be printed
// before the Deployment itself. To prevent that, whoever reacts to a change
// first calls wait with its resourceVersion, and the task that prints the
// changes calls advance.
//
// It is safe for concurrent use, and the zero value is ready to use.
type printedVersions struct {
	mu sync.Mutex
	// versions holds the newest printed resourceVersion of each resource. A
	// resource that the demo does not print has no entry.
	versions map[schema.GroupVersionResource]uint64
	// advanced is signalled by each call of advance. The first call sets its
	// lock to mu, and nobody waits before that, because versions is empty.
	advanced sync.Cond
}

// printTimeout limits the time in wait. The simulated cluster must go on even
// if a line does not appear, for example because the output is blocked.
const printTimeout = 5 * time.Second

// advance records that the changes of a resource up to version are on the
// screen. Any call registers the resource as shown, even one with version 0.
func (p *printedVersions) advance(resource schema.GroupVersionResource, version uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.versions == nil {
		p.advanced.L = &p.mu
		p.versions = map[schema.GroupVersionResource]uint64{}
	}
	p.versions[resource] = max(p.versions[resource], version)
	p.advanced.Broadcast()
}

// wait returns when the changes of a resource up to version have been shown, when
// ctx ends, or after printTimeout. It returns at once for a resource that is not
// shown.
func (p *printedVersions) wait(
	ctx context.Context, resource schema.GroupVersionResource, version uint64,
) {
	ctx, cancel := context.WithTimeout(ctx, printTimeout)
	defer cancel()

	p.mu.Lock()
	defer p.mu.Unlock()
	if _, shown := p.versions[resource]; !shown {
		return
	}

	// A sync.Cond cannot wait for a context. Advancing to 0 changes no version,
	// but wakes the loop.
	defer context.AfterFunc(ctx, func() { p.advance(resource, 0) })()
	for p.versions[resource] < version && ctx.Err() == nil {
		p.advanced.Wait()
	}
}
