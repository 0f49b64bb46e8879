// Package authorship recognizes the events that a key's own reconciles may have
// caused, so that, for example, writing the status after an error does not end
// the key's backoff. It wraps the controller's Reconcile.
//
// The context of a reconcile carries a writes.Recorder, which learns the object
// and the resourceVersion of each write from its response. An event with that
// version is the key's own (workqueue.Self) if the write is certain to have
// changed the object.
//
// That is not certain for a patch. If a patch changes nothing, the server
// answers with the object's newest version, which may be another writer's. The
// event with that version therefore counts as workqueue.PerhapsSelf. Such an
// event is never dropped, so a wrong guess at most delays a reconcile.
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

// maxUndecided bounds the events of a key that wait for a response. Further
// events count as another writer's.
const maxUndecided = 1024

// Tracker remembers the recent writes of all reconciles. It is safe for
// concurrent use.
type Tracker struct {
	decided func(controller.Key, telemetry.Cause, workqueue.Author) // see New
	seed    maphash.Seed

	// expected holds the author of each change that a write has made or may have
	// made, by the hash of the change. An event that arrives after its entry has
	// expired counts as another writer's, and so ends the key's backoff once.
	expected expiring.Map[uint64, workqueue.Author]

	mu sync.Mutex
	// writing holds the running reconciles that wait for a response.
	writing map[controller.Key]*recorder
}

// change identifies an event that a write of a key causes.
type change struct {
	writer   controller.Key
	resource schema.GroupResource
	object   watch.Key
	// A creation or an update is identified by its version, and leaves step and
	// uid zero. A deletion is identified by its step and uid instead, because its
	// response may have no version. uid is "" if the response lacks the UID too.
	version uint64
	step    deletionStep
	uid     string
}

// deletionStep tells the events of one deletion apart. Zero means no deletion.
type deletionStep uint8

const (
	// firstStep is the event by which an object becomes terminating, or is
	// removed without ever having been terminating.
	firstStep deletionStep = iota + 1
	// removal is the event by which an object is removed, whether or not it was
	// terminating before.
	removal
)

// recorder implements writes.Recorder for one reconcile. Tracker.mu guards the
// fields from hasEnded on.
type recorder struct {
	tracker *Tracker
	key     controller.Key
	id      any // controller.Reconcile.ID

	// hasEnded is set when Reconcile has returned. A goroutine may still write
	// with its context, but such writes are not recorded.
	hasEnded bool
	// sending holds the requests without a response.
	sending []*writes.Request
	// undecided holds the events that one of these requests may have caused. An
	// event can overtake the response.
	undecided []telemetry.Cause
}

// New returns a tracker. If AuthorOf cannot tell the author of a change yet,
// the tracker calls decided for that change later, without a lock: when the
// response has come, or else when Reconcile returns. So if a reconcile waits
// for its writes, decided is called before the reconcile ends.
func New(decided func(controller.Key, telemetry.Cause, workqueue.Author)) *Tracker {
	return &Tracker{
		decided: decided,
		seed:    maphash.MakeSeed(),
		writing: map[controller.Key]*recorder{},
	}
}

// Wrap returns a function that calls next, and records the writes that are made
// with its context.
func (t *Tracker) Wrap(next controller.Func) controller.Func {
	return func(ctx context.Context, call *controller.Reconcile) (workqueue.Result, error) {
		r := &recorder{tracker: t, key: call.Key, id: call.ID}

		// No event may wait for a response once Reconcile has returned. The
		// deferred call decides the remaining events, even if next panics.
		defer r.removeAndDecide(func() {
			r.hasEnded = true
			r.sending = nil
		})
		return next(writes.WithRecorder(ctx, r), call)
	}
}

// Writer implements writes.Recorder.
func (r *recorder) Writer() any { return r.id }

// Begin implements writes.Recorder.
func (r *recorder) Begin(request *writes.Request) (end func(*writes.Write)) {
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
		r.removeAndDecide(func() {
			r.sending = slices.DeleteFunc(r.sending, func(other *writes.Request) bool {
				return other == request
			})
		})
	}
}

// removeAndDecide calls remove under the lock, which must take one or all
// requests out of r.sending. It then looks at the undecided events again, and
// passes those that no longer wait for a response to Tracker.decided.
func (r *recorder) removeAndDecide(remove func()) {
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
		t.set(written.atStep(firstStep, w.UID), workqueue.Self)
		t.set(written.atStep(removal, w.UID), workqueue.Self)
	case w.Deletes():
		// Another writer may have begun the deletion first.
		t.set(written.atStep(firstStep, w.UID), workqueue.PerhapsSelf)
		for _, item := range w.Items {
			written.object = item.Key()
			t.set(written.atStep(firstStep, item.UID()), workqueue.PerhapsSelf)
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

// attribute returns the author that expect has recorded for an event, or Other.
// If the event begins a deletion that the server completes by itself, attribute
// also records the same author for the coming removal. The caller holds mu.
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

	// A delete request explains only the first step of a deletion. If the object
	// was already terminating, it is removed because somebody has removed its
	// last finalizer or its grace period is over, and not because of the request.
	if !beginsDeletion(cause) {
		return author
	}

	// If the response to the deletion had no UID, it was recorded under "".
	deleter := max(t.get(seen.atStep(firstStep, object.UID())), t.get(seen.atStep(firstStep, "")))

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
func mayCause(request *writes.Request, cause *telemetry.Cause) bool {
	isSameResource := request.Resource.GroupResource() == cause.Kind.GVR.GroupResource()
	if !isSameResource || request.Key.Namespace != cause.Key.Namespace {
		return false
	}
	return request.Key.Name == "" || request.Key.Name == cause.Key.Name
}
