package snapshot

import (
	"context"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/watch"
)

// checkpoint is a version that the server has reported after a run. A cache that has
// reached it has the writes of that run, so the barrier needs no snapshot. That is so
// after any later event or bookmark of the watch, or after a proof.
//
// Nobody waits for a checkpoint, or for the watch to reach it, because even a proof
// takes a second or two.
type checkpoint struct {
	after   RunNumber // this run and all earlier ones had ended when the server was asked
	version uint64
}

// serves reports whether a checkpoint is new enough for a barrier, and a cache with
// the given version has reached it.
func (c checkpoint) serves(b Barrier, cached uint64) bool {
	return c.after >= b.Previous && cached >= c.version
}

// checkpoints holds the newest checkpoint of a source, and what is needed for the next.
type checkpoints struct {
	isDue      chan struct{} // signaled by NoteRun
	needsProof chan struct{} // signaled when newest is set

	mu      sync.Mutex // guards the fields below
	newest  checkpoint
	proof   proof // of newest or an earlier checkpoint
	lastRun RunNumber

	// namespace is that of the last target for which a run needed a checkpoint, so the
	// process may list it while it is in the scope. It is nil until there is one, so
	// first runs cost no request.
	namespace *string
}

const (
	// MinCheckpointObjects is the size from which a source takes checkpoints. A
	// checkpoint then costs at most a tenth of a list of the source.
	MinCheckpointObjects = 10 * ObjectsPerList

	// checkpointPause limits the requests while many runs end.
	checkpointPause = 100 * time.Millisecond
)

// NoteRun asks TakeCheckpoints for a checkpoint after a run that has ended. It does
// not block.
func (r *Reader) NoteRun(run RunNumber) {
	c := &r.checkpoints
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRun = max(c.lastRun, run)
	chans.TrySignal(c.isDue)
}

// TakeCheckpoints asks the server for its version after runs, until ctx ends. That
// saves the lists of later barriers, and is optional.
func (r *Reader) TakeCheckpoints(ctx context.Context) {
	// A proof must not hold up the next checkpoint.
	var proving sync.WaitGroup
	defer proving.Wait()
	proving.Go(func() { r.takeProofs(ctx) })

	for {
		select {
		case <-r.checkpoints.isDue:
		case <-ctx.Done():
			return
		}

		if r.informer.Store().Len() >= MinCheckpointObjects {
			r.takeCheckpoint(ctx)
		}
		if sleep.For(ctx, checkpointPause) != nil {
			return
		}
	}
}

// takeCheckpoint replaces the newest checkpoint. If that fails, the next barrier takes
// a snapshot, and reports the error of that.
func (r *Reader) takeCheckpoint(ctx context.Context) {
	c := &r.checkpoints
	c.mu.Lock()
	after := c.lastRun
	namespace := c.namespace
	c.mu.Unlock()

	// The permissions for a namespace may have ended when it left the scope.
	if namespace == nil || !r.informer.InScope(*namespace) {
		return
	}

	// Each consistent list has the server's version, and that of a single object is the
	// cheapest. The object need not exist.
	o := r.optionsFor(watch.Key{Namespace: *namespace, Name: r.checkpointName()})
	o.MetadataOnly = true
	if o.Namespace == "" && r.selection.Kind().Namespaced {
		o.Namespace = metav1.NamespaceDefault
	}

	cached := r.informer.VersionOf(*namespace).Number()
	listed, err := r.list(ctx, o, func(*wire.Object) {})
	version := wire.ParseVersion(listed).Number()

	// A server that is behind the cache was restored from a backup, so the cache's
	// version proves nothing. Nor does one that is no integer.
	if err != nil || version == 0 || version < cached {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.newest = checkpoint{after: after, version: version}
	chans.TrySignal(c.needsProof)
}

// checkpointName returns the name that a checkpoint lists. If the source selects a
// name, it is that one, because RBAC may allow no other.
func (r *Reader) checkpointName() string {
	if selector, err := fields.ParseSelector(r.selection.Options().FieldSelector); err == nil {
		if name, isNamed := selector.RequiresExactMatch(metav1.ObjectNameField); isNamed {
			return name
		}
	}
	return "hark-checkpoint"
}

// useCheckpoint returns true if the cache of a target has passed a checkpoint that is
// new enough for a barrier. It also enables checkpoints for later runs.
func (r *Reader) useCheckpoint(b Barrier, target watch.Key) bool {
	// Such a target may have several watches, each with a version of its own.
	if target.Namespace == "" && !r.informer.Scope().IsAll() {
		return false
	}

	c := &r.checkpoints
	c.mu.Lock()
	c.namespace = new(strings.Clone(target.Namespace))
	newest := c.newest
	p := c.proof
	c.mu.Unlock()

	cached := r.informer.VersionOf(target.Namespace).Number()
	coversTarget := p.namespace == "" || p.namespace == target.Namespace
	return newest.serves(b, cached) || coversTarget && p.serves(b, cached)
}
