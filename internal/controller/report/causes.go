package report

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// A cause tells observers, such as the dashboard, why a key was queued. Many
// events may arrive before the key runs, so its causes form a list, which the
// functions in this file keep short. The controller keeps such lists, and so
// does the command "hark run", which passes them to the program that it starts.

// maxCauses limits the length of a list of causes.
const maxCauses = 8

// CauseWithoutObject returns a cause that does not refer to an object.
func CauseWithoutObject(reason telemetry.Reason) telemetry.Cause {
	now := time.Now()
	return telemetry.Cause{Reason: reason, Received: now, Queued: now}
}

// ChangedKey returns the key of the object to which a cause refers. cause.Kind
// must not be nil.
func ChangedKey(cause telemetry.Cause) Key {
	return Key{Resource: cause.Kind.String(), Key: cause.Key}
}

// AppendCauses appends more to causes, which it may modify. Once there are
// maxCauses, each further cause replaces the last one, and counts it in its
// field Merged. If both concern the same object, they are combined: for
// example, updates from version 8 to 9 and from 9 to 10 become one update from
// 8 to 10.
func AppendCauses(causes []telemetry.Cause, more ...telemetry.Cause) []telemetry.Cause {
	for _, next := range more {
		if len(causes) < maxCauses {
			causes = append(causes, next)
			continue
		}

		last := &causes[maxCauses-1]
		next.Merged += 1 + last.Merged
		if continues(&next, last) {
			next.Type = last.Type
			next.Old = last.Old
		}
		*last = next
	}
	return causes
}

// newestCause returns the last of some causes, which the caller must not modify. It
// stays as it is when AppendCauses adds more.
func newestCause(causes []telemetry.Cause) *telemetry.Cause {
	last := &causes[len(causes)-1]
	if len(causes) < maxCauses {
		// A copy for each key would slow down the status of a long queue.
		return last
	}
	return new(*last)
}

// continues reports whether next is an update of the object that earlier has
// created or updated.
func continues(next, earlier *telemetry.Cause) bool {
	// New is nil for a deletion, and for a cause that has no objects.
	if next.New == nil || earlier.New == nil {
		return false
	}
	sameObject := next.Key == earlier.Key && *next.Kind == *earlier.Kind
	return sameObject && next.Type == watch.EventModified
}

// MarkTried returns a copy of causes with WasTried set, for the retry of a
// reconcile that failed or was interrupted.
func MarkTried(causes []telemetry.Cause) []telemetry.Cause {
	tried := slices.Clone(causes) // observers may keep the original
	for i := range tried {
		tried[i].WasTried = true
	}
	return tried
}

// causeBytes returns the total size of the old objects in causes. It leaves out
// the new ones, each of which is usually still in the store, or is the old
// object of a later cause.
func causeBytes(causes []telemetry.Cause) int {
	bytes := 0
	for i := range causes {
		if old := causes[i].Old; old != nil {
			bytes += old.Size()
		}
	}
	return bytes
}
