package report

import (
	"maps"
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/telemetry"
)

// maxCauseBytes is a soft limit for the size of the old objects that the causes
// of all keys keep alive. (A telemetry.Cause says why a key was queued, and
// holds the object before and after the change.) While the limit is exceeded,
// new causes are noted without their objects.
const maxCauseBytes = 16 << 20

// notes holds what observers need to know about each key beyond the state of the
// queue: why the key was queued, and its last error. Without an observer it stays
// empty.
type notes struct {
	mu         sync.Mutex
	byKey      map[Key]*note
	causeBytes int // the sum of causeBytes(note.causes)
}

// note is what observers are told about a key besides its state.
type note struct {
	causes  []telemetry.Cause // of the next reconcile
	current *telemetry.Cause  // the newest cause of the running reconcile, or nil
	err     error             // of the last reconcile, from Secrets.Hide
}

// ensure returns the note of a key, creating it if necessary. The caller
// holds mu.
func (ns *notes) ensure(k Key) *note {
	n := ns.byKey[k]
	if n == nil {
		n = &note{}
		ns.byKey[k] = n
	}
	return n
}

// takeCauses removes the causes from a note and returns them. The caller holds mu.
func (ns *notes) takeCauses(n *note) []telemetry.Cause {
	causes := n.causes
	n.causes = nil
	ns.causeBytes -= causeBytes(causes)
	return causes
}

// addCauses appends causes to a note. The caller holds mu.
func (ns *notes) addCauses(n *note, causes ...telemetry.Cause) {
	n.causes = AppendCauses(ns.takeCauses(n), causes...)
	ns.causeBytes += causeBytes(n.causes)
}

// addCause adds a cause to the next reconcile of a key.
func (ns *notes) addCause(k Key, cause telemetry.Cause) {
	ns.mu.Lock()
	defer ns.mu.Unlock()

	if ns.causeBytes > maxCauseBytes {
		cause.Old = nil
		cause.New = nil
	}
	ns.addCauses(ns.ensure(k), cause)
}

// start records that a reconcile of a key starts. It removes the causes from
// the key's note and returns them. There is always at least one.
func (ns *notes) start(k Key) []telemetry.Cause {
	ns.mu.Lock()
	defer ns.mu.Unlock()

	n := ns.ensure(k)
	causes := ns.takeCauses(n)
	if len(causes) == 0 {
		// Nothing has noted a cause, as when a RequeueAfter has passed.
		causes = append(causes, CauseWithoutObject(telemetry.ReasonRequeue))
	}
	n.current = new(causes[len(causes)-1])
	return causes
}

// end records that a reconcile has ended with err, in which Secrets are hidden,
// and has left some causes unhandled. It drops the key's note if nothing is left in it.
func (ns *notes) end(k Key, err error, unhandled []telemetry.Cause) {
	ns.mu.Lock()
	defer ns.mu.Unlock()

	n := ns.ensure(k)
	n.current = nil
	n.err = err

	// Unhandled causes carry over to the next reconcile, ahead of those that
	// arrived during this one.
	arrived := ns.takeCauses(n)
	ns.addCauses(n, slices.Concat(unhandled, arrived)...)

	if len(n.causes) == 0 && n.err == nil {
		delete(ns.byKey, k)
	}
}

// Forget drops the causes and the last error of a key.
func (r *Reporter) Forget(k Key) {
	ns := &r.notes
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if n := ns.byKey[k]; n != nil {
		ns.causeBytes -= causeBytes(n.causes)
		delete(ns.byKey, k)
	}
}

// ForgetAll calls Forget for the keys for which matches returns true.
func (r *Reporter) ForgetAll(matches func(Key) bool) {
	ns := &r.notes
	ns.mu.Lock()
	keys := slices.Collect(maps.Keys(ns.byKey))
	ns.mu.Unlock()

	// matches is called without the lock, because it is the caller's code.
	for _, k := range keys {
		if matches(k) {
			r.Forget(k)
		}
	}
}

// Describe sets the cause and the error in the status of a key from its note,
// if it has one.
func (r *Reporter) Describe(k Key, s *telemetry.KeyStatus) {
	ns := &r.notes
	var err error
	ns.mu.Lock()
	if n := ns.byKey[k]; n != nil {
		err = n.err
		s.Cause = n.current
		if s.Cause == nil && len(n.causes) > 0 {
			s.Cause = newestCause(n.causes)
		}
	}
	ns.mu.Unlock()

	// Error may decode Secrets and search for their values, so it is called
	// without the lock.
	if err != nil {
		s.Error = err.Error()
	}
}
