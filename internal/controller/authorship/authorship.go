// Package authorship recognizes the events that a key's own reconciles may have
// caused, so that, for example, writing the status after an error does not end
// the key's backoff. It wraps the controller's Reconcile.
//
// The context of a reconcile carries a writes.Recorder, which learns the object
// and the version of each write from its response. An event with that version is
// the key's own if the write is certain to have changed the object. But the
// server answers a write that changes nothing with the newest version, which may
// be another writer's. The event of a patch is therefore only perhaps the key's
// own, which at most delays a reconcile: see workqueue.Author.
//
// An event may overtake the response. For example:
//
//	the reconcile sends a create    the request is recorded
//	the event of version 7 comes    its author is left undecided
//	the response has version 7      the event is passed on as the key's own
//
// The package does not parse patches, compare objects or send requests.
package authorship

import (
	"context"
	"hash/maphash"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/expiring"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/watch"
)

// maxUndecided bounds the events of a key that wait for a response. Further ones
// count as those of others.
const maxUndecided = 1024

// Tracker remembers the recent writes of all reconciles. It is safe for
// concurrent use.
type Tracker struct {
	decided func(controller.Key, telemetry.Cause, workqueue.Author)
	seed    maphash.Seed

	// expected holds the author of each change that a write made or may have
	// made, by the hash of the change. An event that arrives after its entry has
	// expired counts as another writer's, and so wakes the key once.
	expected expiring.Map[uint64, workqueue.Author]

	mu sync.Mutex
	// writing holds the running reconciles that wait for a response.
	writing map[controller.Key]*reconcile
}

// change identifies an event that a write of a key causes.
type change struct {
	writer   controller.Key
	resource schema.GroupResource
	object   watch.Key
	// A change has either a version or a step. A deletion is known by its step
	// and uid, because its response has no version. uid is "" if the response
	// lacks the UID too.
	version uint64
	step    deletionStep
	uid     string
}

// deletionStep tells the events of one deletion apart. Zero means no deletion.
type deletionStep uint8

const (
	// begin is the event by which an object becomes terminating, or is removed
	// without that.
	begin deletionStep = iota + 1
	// removal is the event by which an object is removed in any state.
	removal
)

// reconcile implements writes.Recorder for one reconcile. Tracker.mu guards it.
type reconcile struct {
	tracker *Tracker
	key     controller.Key
	id      any // controller.Reconcile.ID

	// hasEnded is set when Reconcile has returned. Later writes with its context
	// are not its own.
	hasEnded bool
	// sending holds the requests without a response.
	sending []*writes.Request
	// undecided holds the events that one of these requests may have caused. An
	// event can overtake the response.
	undecided []telemetry.Cause
}

// New returns a tracker. It calls decided, without a lock, for each change that
// AuthorOf has left open. If a reconcile waits for its writes, that happens
// before it ends.
func New(decided func(controller.Key, telemetry.Cause, workqueue.Author)) *Tracker {
	return &Tracker{
		decided: decided,
		seed:    maphash.MakeSeed(),
		writing: map[controller.Key]*reconcile{},
	}
}

// Wrap returns a function that calls next, and records the writes that are made
// with its context.
func (t *Tracker) Wrap(next controller.Func) controller.Func {
	return func(ctx context.Context, call *controller.Reconcile) (workqueue.Result, error) {
		r := &reconcile{tracker: t, key: call.Key, id: call.ID}

		// The deferred call decides the remaining events even if next panics.
		defer r.removeRequests(func() {
			r.hasEnded = true
			r.sending = nil
		})
		return next(writes.WithRecorder(ctx, r), call)
	}
}

// Writer implements writes.Recorder.
func (r *reconcile) Writer() any { return r.id }

// Begin implements writes.Recorder.
func (r *reconcile) Begin(request *writes.Request) (end func(*writes.Write)) {
	t := r.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.hasEnded {
		return func(*writes.Write) {}
	}

	r.sending = append(r.sending, request)
	t.writing[r.key] = r

	return func(w *writes.Write) {
		// Record the write before the request is removed. An event in between would
		// otherwise match neither, and count as another writer's. w is nil if
		// the server has refused the request.
		if w != nil {
			t.expect(r.key, w)
		}
		r.removeRequests(func() {
			r.sending = slices.DeleteFunc(r.sending, func(other *writes.Request) bool {
				return other == request
			})
		})
	}
}

// removeRequests calls remove under the lock, and then decides the events that
// have waited for these requests. remove must take them out of r.sending.
func (r *reconcile) removeRequests(remove func()) {
	t := r.tracker
	t.mu.Lock()
	remove()

	// A response may arrive after its reconcile has ended. The entry may then
	// belong to the key's next reconcile, and must stay.
	if len(r.sending) == 0 && t.writing[r.key] == r {
		delete(t.writing, r.key)
	}
	undecided := r.undecided
	r.undecided = nil
	t.mu.Unlock()

	// AuthorOf puts an event back if another request may still be its cause.
	for _, cause := range undecided {
		if author, isDecided := t.AuthorOf(r.key, cause); isDecided {
			t.decided(r.key, cause, author)
		}
	}
}

// expect records the changes that a write of a key has made.
func (t *Tracker) expect(writer controller.Key, w *writes.Write) {
	written := change{writer: writer, resource: w.Resource.GroupResource(), object: w.Key}
	switch {
	case w.Effect == writes.Lost:
		// Without a response, there is nothing to recognize an event by.
	case w.Effect == writes.Removed:
		// Even if another writer has begun the deletion, that step is over now.
		t.set(written.atStep(begin, w.UID), workqueue.Self)
		t.set(written.atStep(removal, w.UID), workqueue.Self)
	case w.Deletes():
		// Another writer may have begun the deletion first.
		t.set(written.atStep(begin, w.UID), workqueue.PerhapsSelf)
		for _, item := range w.Items {
			written.object = item.Key()
			t.set(written.atStep(begin, item.UID()), workqueue.PerhapsSelf)
		}
	case w.IsChange:
		t.set(written.atVersion(w.Version), workqueue.Self)
	case w.Version != 0 && !w.IsNoOp:
		// The write may have changed nothing. The version in its response is then
		// that of an earlier change, which may be another writer's.
		t.set(written.atVersion(w.Version), workqueue.PerhapsSelf)
	}
}

func (c change) atVersion(version uint64) change {
	c.version = version
	return c
}

func (c change) atStep(step deletionStep, uid string) change {
	c.step = step
	c.uid = uid
	return c
}

// set records the author of a change.
func (t *Tracker) set(c change, author workqueue.Author) {
	t.expected.Set(maphash.Comparable(t.seed, c), author)
}

// get returns the recorded author of a change, or workqueue.Other.
func (t *Tracker) get(c change) workqueue.Author {
	author, _ := t.expected.Get(maphash.Comparable(t.seed, c))
	return author
}

// AuthorOf returns who has made a change that concerns a key. If that depends on
// a response that has not come yet, isDecided is false, and the tracker passes
// the change on later: see New.
func (t *Tracker) AuthorOf(
	k controller.Key, cause telemetry.Cause,
) (author workqueue.Author, isDecided bool) {
	// An event from a list, or a merged one, may also contain changes of others.
	if cause.Reason != telemetry.ReasonWatch || cause.Merged > 0 {
		return workqueue.Other, true
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if author := t.attribute(k, &cause); author != workqueue.Other {
		return author, true
	}

	// The event may have overtaken the response to a write that is in flight.
	r := t.writing[k]
	if r == nil || len(r.undecided) == maxUndecided {
		return workqueue.Other, true
	}
	mayBeCause := func(request *writes.Request) bool { return mayCause(request, &cause) }
	if !slices.ContainsFunc(r.sending, mayBeCause) {
		return workqueue.Other, true
	}
	r.undecided = append(r.undecided, cause)
	return workqueue.Other, false
}

// attribute returns the author that expect recorded for an event, or Other. If
// the event begins a deletion that the server completes by itself, attribute
// also records the same author for the coming removal.
//
// If several records match, the most certain one wins: Other < PerhapsSelf <
// Self.
func (t *Tracker) attribute(k controller.Key, cause *telemetry.Cause) workqueue.Author {
	object := cause.New
	if object == nil {
		object = cause.Old
	}
	if object == nil {
		return workqueue.Other
	}

	seen := change{writer: k, resource: cause.Kind.GVR.GroupResource(), object: cause.Key}
	author := t.get(seen.atVersion(object.Version().Number()))
	if isRemoval := cause.New == nil; isRemoval {
		author = max(author, t.get(seen.atStep(removal, object.UID())))
	}

	// A delete request explains only the first step of a deletion. The removal of
	// an object that was already terminating is the work of others.
	if !beginsDeletion(cause) {
		return author
	}

	// If the response to the deletion had no UID, it was recorded under "".
	deleter := max(t.get(seen.atStep(begin, object.UID())), t.get(seen.atStep(begin, "")))

	// The server removes a Pod in two steps, and both belong to the deleter.
	if deleter != workqueue.Other && writes.IsBeingRemoved(object) {
		t.set(seen.atStep(removal, object.UID()), deleter)
	}
	return max(author, deleter)
}

// beginsDeletion reports whether an event removes an object that was not
// terminating, or makes it terminating.
func beginsDeletion(cause *telemetry.Cause) bool {
	if cause.Old == nil || cause.Old.Deleting() {
		return false
	}
	return cause.New == nil || cause.New.Deleting()
}

// mayCause reports whether a request may write the object of an event. A
// request without a name may write any object of its resource and namespace.
func mayCause(r *writes.Request, cause *telemetry.Cause) bool {
	isSameResource := r.Resource.GroupResource() == cause.Kind.GVR.GroupResource()
	if !isSameResource || r.Key.Namespace != cause.Key.Namespace {
		return false
	}
	return r.Key.Name == "" || r.Key.Name == cause.Key.Name
}
