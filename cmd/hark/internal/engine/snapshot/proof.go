package snapshot

import (
	"context"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/watch"
)

// proof is a checkpoint whose version has been lowered to that of the last change before
// it. The cache of a quiet kind has that version already, but would reach the
// checkpoint's only with its next bookmark, up to a minute later.
//
// For example, a cache is at version 100, and a checkpoint has 120. A second watch
// from 100 delivers a change at 105, and then a bookmark at 125. So a cache at 105 has
// every change up to the checkpoint.
type proof struct {
	checkpoint
	namespace string // the only one for which it holds, or "" for the whole source
}

const (
	// proofTimeout is the shortest timeout of a watch for which kube-apiserver sends a
	// bookmark. It does so about 2 s before the end.
	proofTimeout = 3 * time.Second

	// proofInterval is the least time between the beginnings of two proofs. A watch of a
	// busy kind ends at once.
	proofInterval = time.Second
)

// takeProofs makes a proof after checkpoints, until ctx ends.
func (r *Reader) takeProofs(ctx context.Context) {
	for {
		select {
		case <-r.checkpoints.needsProof:
		case <-ctx.Done():
			return
		}

		began := time.Now()
		r.takeProof(ctx)
		if sleep.For(ctx, proofInterval-time.Since(began)) != nil {
			return
		}
	}
}

// takeProof replaces the last proof by one for the newest checkpoint. If that fails, a
// later barrier takes a snapshot.
func (r *Reader) takeProof(ctx context.Context) {
	c := &r.checkpoints
	c.mu.Lock()
	p := proof{checkpoint: c.newest, namespace: *c.namespace}
	c.mu.Unlock()

	// As in takeCheckpoint, the permissions for the namespace may have ended.
	if !r.informer.InScope(p.namespace) {
		return
	}
	if r.informer.Scope().IsAll() {
		p.namespace = ""
	}

	version, ok := r.lastChangeUpTo(ctx, p.namespace, p.version)
	if !ok {
		return
	}
	p.version = version

	c.mu.Lock()
	defer c.mu.Unlock()
	c.proof = p
}

// lastChangeUpTo returns a version after which the objects of a namespace have not
// changed until the version target. ok is false if the server has not shown one.
func (r *Reader) lastChangeUpTo(
	ctx context.Context, namespace string, target uint64,
) (last uint64, ok bool) {
	cached := r.informer.VersionOf(namespace)
	last = cached.Number()
	if last == 0 || last >= target {
		return target, last != 0
	}

	// The server may not end the watch in time.
	ctx, cancel := context.WithTimeout(ctx, 2*proofTimeout)
	defer cancel()

	o := r.optionsFor(watch.Key{Namespace: namespace})
	o.MetadataOnly = true
	o.JSON = false
	source := listwatch.NewUnlimited(r.selection.Client(), r.selection.Kind(), o)
	events, err := source.Watch(ctx, protocol.WatchOptions{ResourceVersion: cached.String(), Timeout: proofTimeout})
	if err != nil {
		return 0, false
	}
	defer events.Close()

	for {
		e, err := events.Next()
		switch {
		case err != nil, e.Type == protocol.EventError:
			return 0, false
		case e.Type == protocol.EventBookmark:
			if wire.ParseVersion(e.ResourceVersion).Number() >= target {
				return last, true
			}
		case e.Object.Version().Number() <= last:
			// Without an order of the versions, nothing can be concluded.
			return 0, false
		case e.Object.Version().Number() >= target:
			return target, true
		default:
			last = e.Object.Version().Number()
		}
	}
}
