package reflector

import (
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// proof is the state of an attempt to show that the sink, which holds the copy
// of the objects, is as new as the server. Reflector.CatchUp needs that, and a
// proof spares it the list of a large kind. The reflector's state machine asks
// for the server's version (PhaseChecking), and then lets short watches reach
// that version (PhaseWatching). A proof ends with the effect caughtUp, or gives
// way to a consistent list.
//
// For example, suppose that the sink is at version 100:
//
//	list one object    the server is at 120, which becomes the target
//	watch from 100     a change at 110 arrives, so the sink was behind
//	bookmark at 120    the sink has every change up to the target
//
// Invariant: no list is planned during a proof, so machine.nextListAt is zero.
type proof struct {
	// end is the time from which the proof starts no further try, and a list
	// replaces it. It is zero unless a proof is running.
	end time.Time
	// target is the server's version, once the server has named it.
	target wire.Version
	// hasBacklog is set when the running watch has delivered a change. If such a
	// watch has not reached target, it may just have more changes to deliver, so
	// it gets more time. A watch without changes should have sent a bookmark.
	hasBacklog bool
}

func (p proof) isRunning() bool { return !p.end.IsZero() }

const (
	// proofWatchTimeout is the shortest timeout for which kube-apiserver sends a
	// bookmark. It does so 2 s before the end.
	proofWatchTimeout = 3 * time.Second
	// proofIdle is how long the watch of a proof may be silent. A proxy may hold
	// events back until the watch ends.
	proofIdle = proofWatchTimeout + time.Second
	// minProofLimit is how long a proof may wait for a watch that is behind. If
	// the last list took longer than that, the proof gets as long as that list.
	minProofLimit = 10 * time.Second
	// proofRetryInterval is how long no proof is tried after a watch without
	// changes has failed to reach the target: the server sent either no bookmark,
	// or one that was too old.
	proofRetryInterval = time.Hour
	// maxSmallList is the size in bytes up to which a list is better than a proof,
	// which takes a second or two.
	maxSmallList = 50_000
)

// startCatchUp begins a proof, or a consistent list.
func (m *machine) startCatchUp(now time.Time, out *effects) {
	if !m.shouldTryProof(now) {
		m.listNow(now, out)
		return
	}

	m.proof = proof{end: now.Add(max(minProofLimit, m.listDuration))}
	m.askForVersion(now, out)
}

// shouldTryProof reports whether a proof would be valid, is likely to succeed,
// and is worth its time.
func (m *machine) shouldTryProof(now time.Time) bool {
	switch {
	case !m.nextListAt.IsZero(), m.resume.Number() == 0, m.mayHaveDiverged:
		// A list is needed anyway, or reaching a version would prove nothing.
		return false
	case m.polling, m.noBookmarks, now.Before(m.noProofUntil):
		// The watch would probably fail, or bring no bookmark.
		return false
	}
	return m.size.listBytes() > m.settings.smallList
}

// askForVersion lists one object. The request has the selectors of the watch,
// so it needs no further permission.
func (m *machine) askForVersion(now time.Time, out *effects) {
	m.beginRequest(PhaseChecking, now, checkTimeout, checkTimeout)
	options := protocol.ListOptions{Limit: 1, VersionOnly: true}
	out.add(effect{kind: openList, list: options})
}

// stepProof handles an input during a proof.
func (m *machine) stepProof(in input, now time.Time, out *effects) {
	switch in.kind {
	case pageEnded:
		m.handleTargetVersion(in.version, now, out)
	case received:
		m.handleProofEvent(in.event, now, out)
	case closed:
		m.handleProofWatchEnd(now, out)
	case failed:
		m.handleProofFailure(in.err, now, out)
	case pauseEnded:
		// The only pause in a proof is that of handleProofFailure.
		m.askForVersion(now, out)
	case timedOut:
		// A watch that had nothing else to deliver should have sent a bookmark.
		if m.phase == PhaseWatching && !m.proof.hasBacklog {
			m.noProofUntil = now.Add(proofRetryInterval)
		}
		m.listNow(now, out)
	case contradicted:
		out.add(effect{kind: reportError, err: errContradiction})
		m.listNow(now, out)
	case unreadable:
		// The sink may have missed a change.
		m.listNow(now, out)
	}
}

// handleTargetVersion compares the server's version with the sink's, and opens
// a watch if the sink may be behind.
func (m *machine) handleTargetVersion(version wire.Version, now time.Time, out *effects) {
	switch {
	case version == m.resume:
		m.finishProof(now, out)
	case version.Number() == 0:
		// Versions that are not integers cannot be ordered.
		m.listNow(now, out)
	case version.Older(m.resume):
		// The server may have been restored from a backup.
		out.add(effect{kind: reportError, err: errContradiction})
		m.listNow(now, out)
	default:
		m.proof.target = version
		m.openProofWatch(now, out)
	}
}

// openProofWatch opens a watch that is short enough to get a bookmark soon.
func (m *machine) openProofWatch(now time.Time, out *effects) {
	m.proof.hasBacklog = false
	m.timeout = proofWatchTimeout
	m.beginRequest(PhaseWatching, now, proofIdle, max(m.proof.end.Sub(now), proofIdle))

	out.add(effect{
		kind:  openWatch,
		watch: protocol.WatchOptions{ResourceVersion: m.resume.String(), Timeout: m.timeout},
	})
}

// handleProofEvent handles an event of a proof's watch.
func (m *machine) handleProofEvent(e *protocol.Event, now time.Time, out *effects) {
	// Apply the event as an ordinary watch would, and then see whether it decides
	// the proof.
	switch e.Type {
	case protocol.EventError:
		m.handleProofFailure(e.Err, now, out)
		return
	case protocol.EventBookmark:
		m.sawBookmark = true
		m.recordProgress(wire.ParseVersion(e.ResourceVersion), now, out)
	default:
		m.proof.hasBacklog = true
		m.handleChange(e, now, out)
	}

	switch {
	case m.mayHaveDiverged:
		// The change did not raise the version, so reaching the target would no
		// longer prove anything.
		m.listNow(now, out)
	case !m.resume.Older(m.proof.target):
		m.finishProof(now, out)
	case m.proof.hasBacklog:
		m.extendDeadline(now, proofIdle)
	default:
		// The bookmark falls short of the target, although nothing has changed. This
		// server's cache of a quiet kind does not learn etcd's version, so further
		// proofs would fail too.
		m.noProofUntil = now.Add(proofRetryInterval)
		m.listNow(now, out)
	}
}

// handleProofWatchEnd handles the end of a watch that has not reached the target.
func (m *machine) handleProofWatchEnd(now time.Time, out *effects) {
	if m.proof.hasBacklog && now.Before(m.proof.end) {
		m.openProofWatch(now, out)
		return
	}

	// The watch has run its course without the bookmark that a proof needs.
	if !m.proof.hasBacklog && m.watchEndIsNormal(now) {
		m.noProofUntil = now.Add(proofRetryInterval)
	}
	m.listNow(now, out)
}

// handleProofFailure handles a failed request of a proof, usually by a list.
// After a 429 the proof is retried while its time lasts, because a list would
// cost the overloaded server more.
func (m *machine) handleProofFailure(err *watcherr.Error, now time.Time, out *effects) {
	if err.Type == watcherr.TooManyRequests && now.Before(m.proof.end) {
		m.retryAfterFailure(err, out)
		return
	}
	m.listNow(now, out)
}

// finishProof announces that the proof has succeeded, and returns to a watch of
// the usual length.
func (m *machine) finishProof(now time.Time, out *effects) {
	m.proof = proof{}

	// The proof has compared the sink with the server, as a version check does
	// (see check.go). So the silence before it calls for no further check. If
	// CatchUp has interrupted a check, the failure behind that check is out of
	// date.
	m.silence = 0
	m.watchFailure = nil

	out.add(effect{kind: caughtUp})
	m.openWatch(now, out)
}

// sizeEstimate estimates the bytes of a list from the objects that have arrived
// since the last one began. shouldTryProof uses it to recognize a small list.
type sizeEstimate struct {
	objects        int64 // in the sink
	samples, bytes int64 // number and total size of the items and events
}

// record accounts for one list item or event.
func (s *sizeEstimate) record(t watch.EventType, object *wire.Object) {
	s.samples++
	s.bytes += int64(object.Size())

	switch t {
	case watch.EventAdded:
		s.objects++
	case watch.EventDeleted:
		s.objects--
	}
}

// listBytes returns the number of objects times their average size.
func (s *sizeEstimate) listBytes() int64 { return s.objects * (s.bytes / max(s.samples, 1)) }
