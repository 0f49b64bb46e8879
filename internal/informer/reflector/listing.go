package reflector

import (
	"cmp"
	"strconv"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// listState is the state of one list, streaming or paged.
type listState struct {
	// read is the oldest version that is wanted. "" asks for a consistent read.
	read string
	// floor is the newest version that the sink has seen. An older list would undo
	// changes.
	floor uint64
	// token is the continue token of the next page.
	token string
	// limit is the size of the next page.
	limit int64
	// version is that of the first page.
	version wire.Version
	// cached lets the next try of the first list read any version, as client-go
	// does. The server's cache may answer while etcd does not.
	cached bool
	// unpaged asks for the whole list at once, after a later page has failed.
	unpaged bool
	// fallback makes the next try a LIST instead of a streaming list.
	fallback bool
	// incomplete is set if an object could not be read. Then the end of the list
	// deletes nothing.
	incomplete bool
	// marked is set when a streaming list has delivered a bookmark that is not its
	// end.
	marked bool
	// live is set when a streaming list has delivered changes before the bookmark at
	// its end.
	live bool
	// newest is the highest version of an object in the list.
	newest uint64
}

// openStreamingList begins a list that arrives as the initial events of a watch.
func (m *machine) openStreamingList(now time.Time, out *effects) {
	m.startDeadlines(PhaseStreaming, now, m.tuning.listIdle, m.tuning.initialLimit)
	m.timeout = m.tuning.watchTimeout()

	m.beginList(out)
	out.add(effect{kind: openWatch, watch: protocol.WatchOptions{
		ResourceVersion: m.list.read, SendInitialEvents: true, Timeout: m.timeout,
	}})
}

// openList begins a list by LIST requests.
func (m *machine) openList(now time.Time, out *effects) {
	m.startDeadlines(PhaseListing, now, m.tuning.listIdle, m.tuning.initialLimit)
	m.beginList(out)
	m.openPage(now, out)
}

// beginList starts a list from the beginning.
func (m *machine) beginList(out *effects) {
	// An unfinished list may have passed objects to the sink that are newer than
	// resume, so its versions count for the floor too.
	l := listState{
		limit:   m.tuning.pageSize,
		unpaged: m.list.unpaged,
		floor:   max(m.resume.Number(), m.list.floor, m.list.newest),
	}

	switch {
	case m.consistent:
		// A consistent read names no version.
	case m.list.cached && l.floor == 0:
		l.read = "0"
	case m.resume.Number() > 0 && m.resume.Number() < l.floor:
		l.read = strconv.FormatUint(l.floor, 10)
	default:
		l.read = m.resume.String()
	}

	m.list = l
	m.size = sizeEstimate{}
	out.add(effect{kind: begin, newest: l.read == ""})
}

// openPage asks for the first or next page.
func (m *machine) openPage(now time.Time, out *effects) {
	m.extendDeadline(now, m.tuning.listIdle)

	options := protocol.ListOptions{ResourceVersion: m.list.read, Continue: m.list.token}
	if options.Continue != "" {
		// The version is part of the token, and the server refuses a second one.
		options.ResourceVersion = ""
	}
	if options.ResourceVersion == "" && !m.list.unpaged {
		// Only a consistent read has pages. A list at a version comes from the
		// server's cache, all at once.
		options.Limit = m.list.limit
	}

	out.add(effect{kind: openList, list: options})
}

// handleInitialEvent handles an event of a streaming list. Only the bookmark at
// its end changes the version to resume from.
func (m *machine) handleInitialEvent(in input, now time.Time, out *effects) {
	e := in.event
	switch {
	case e.Type != protocol.EventBookmark:
		m.handleInitialChange(e, now, out)
	case !e.InitialEventsEnd:
		m.list.marked = true
	default:
		version := wire.ParseVersion(e.ResourceVersion)
		if m.acceptListOrRelist(version, in.stale, now, out) {
			// The same request goes on as an ordinary watch.
			m.phase = PhaseWatching
			m.progress = true
			m.limit = m.answered.Add(m.timeout + m.tuning.grace)
			m.finishList(version, now, out)
		}
	}
}

// handleInitialChange handles an item of a streaming list, or a change that
// follows the items. Items come in any order, and changes in the order of their
// versions. If a change is out of order, the machine uses LIST instead.
func (m *machine) handleInitialChange(e *protocol.Event, now time.Time, out *effects) {
	m.list.live = m.list.live || e.Type != watch.EventAdded
	version := e.Object.Version().Number()
	if m.list.live && version != 0 && version < m.list.newest {
		out.add(effect{kind: reportError, err: errContradiction})
		m.openList(now, out)
		return
	}

	m.recordListed(e.Type, e.Object)

	// Only items extend the deadline. Otherwise the changes of a busy kind would
	// hide that the server never marks the end of the list.
	if !m.list.live {
		m.extendDeadline(now, m.tuning.initialIdle)
	}
	out.add(effect{kind: apply})
}

// recordListed records the size and the version of an object that the sink gets
// during a list.
func (m *machine) recordListed(t watch.EventType, object *wire.Object) {
	m.size.record(t, object)
	m.list.newest = max(m.list.newest, object.Version().Number())
}

// errSamePage is the error of a page that leads to itself. Its list would never
// end.
var errSamePage = &watch.Error{Type: watch.ErrorMalformed, Message: "the list repeats a page"}

// acceptListOrRelist returns true if a complete list can be used, and otherwise
// starts another one. A list that is older than the sink means that the server
// is wrong, or was restored from a backup. A consistent read decides which.
func (m *machine) acceptListOrRelist(
	version wire.Version, stale bool, now time.Time, out *effects,
) bool {
	isOlderThanSink := stale || version.Number() != 0 && version.Number() < m.list.floor
	if m.list.read != "" && isOlderThanSink {
		m.consistent = true
		out.add(effect{kind: reportError, err: errContradiction})
		m.openNextRequest(now, out)
		return false
	}
	return true
}

// finishList commits a complete list, and forgets the failures that led to it.
func (m *machine) finishList(version wire.Version, now time.Time, out *effects) {
	incomplete := m.list.incomplete
	if version == anyVersion && !m.tuning.likeClientGo {
		version = wire.Version{}
	}

	m.resume = version
	m.refusal = nil
	m.list = listState{}
	m.synced = true
	m.consistent = false

	m.due = time.Time{}
	m.listed = now
	m.listDuration = now.Sub(m.opened)
	m.mayHaveDiverged = false

	m.failures = 0
	m.retries = 0
	m.silence = 0
	m.wasUnreachable = false
	m.checkFailure = nil
	m.graceEnd = time.Time{}
	m.wasMissing = false

	// An incomplete list deletes nothing, so another one must follow.
	if incomplete {
		m.scheduleRelist(now, m.tuning.reread)
	}

	m.extendDeadline(now, m.tuning.idle)
	out.add(effect{kind: commit, version: version, keep: incomplete})
}

// handlePageEnd handles the end of a list or of one page.
func (m *machine) handlePageEnd(in input, now time.Time, out *effects) {
	if m.phase == PhaseChecking {
		m.handleVersionCheck(in.version, now, out)
		return
	}

	// A page that leads to itself would make the list endless.
	if in.token != "" && in.token == m.list.token {
		if m.needsUnpagedList(errSamePage) {
			m.listUnpaged(now, out)
			return
		}
		out.add(effect{kind: reportError, err: errSamePage})
		m.backOff(0, out)
		return
	}

	m.list.version = cmp.Or(m.list.version, in.version)
	m.list.token = in.token
	if in.token != "" {
		const growthLimit = 1 << 20
		if m.list.limit < growthLimit {
			m.list.limit *= m.tuning.pageGrowth
		}
		m.openPage(now, out)
		return
	}

	if m.acceptListOrRelist(m.list.version, in.stale, now, out) {
		m.finishList(m.list.version, now, out)
		m.openWatch(now, out)
	}
}

// listUnpaged starts the list again, and asks for all objects at once.
func (m *machine) listUnpaged(now time.Time, out *effects) {
	m.list.unpaged = true
	m.consistent = true
	m.openList(now, out)
}

// fallBackToList continues with LIST and WATCH. If the streaming list had other
// bookmarks or changes, the server does not mark the end of initial events. The
// machine then never asks for a streaming list again.
func (m *machine) fallBackToList(now time.Time, out *effects) {
	m.noStream = m.noStream || m.list.marked || m.list.live
	m.openList(now, out)
}
