package reflector

import (
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// machine decides when to list, watch and pause. It does no I/O and reads no
// clock: step takes what happened as an input, and answers with effects for the
// loop to carry out. For example, without streaming lists:
//
//	input                       effects
//	started                     begin, openList
//	pageEnded at version 7      commit 7, openWatch from 7
//	received MODIFIED at 8      apply, advance 8
//	closed, minutes later       openWatch from 8
//	failed with 410 Gone        begin, openList
//
// The scenarios in testdata contain many more such dialogues.
//
// Invariant: list.token is set only in PhaseListing.
type machine struct {
	settings settings

	// phase is the type of the running request, or during a pause of the last one.
	phase Phase
	// resume is the version up to which the sink has every change. A watch starts
	// there. It stays zero while listHadNoVersion.
	resume wire.Version
	// noStream is set when a streaming list has failed in a way that will repeat.
	// From then on the machine uses LIST and WATCH.
	noStream bool
	// synced is set once the sink has held one complete state, or an optional kind
	// was unavailable.
	synced bool

	// Lists: see listing.go and relist.go.

	// nextListAt is the time of the next list, or zero if none is needed. Until
	// then a watch may continue.
	nextListAt time.Time
	// consistent makes the next list a consistent read, which names no
	// resourceVersion and returns the newest state.
	consistent bool
	// relists counts the lists since the last long time without one (see
	// relistResetInterval). The pause before the next list grows with it.
	relists int
	// listedAt is when the last list was complete.
	listedAt time.Time
	// graceEnd is the time from which a forbidden list makes an optional kind
	// unavailable. It is set from the first such list until a list is complete, or
	// finds the kind missing.
	graceEnd time.Time
	// wasMissing is set from a list that finds the kind missing until a list is
	// complete.
	wasMissing bool
	// list is the running list, or the last one if it was not completed.
	list listState
	// listDuration is how long the last complete list took.
	listDuration time.Duration
	// size estimates the next list.
	size sizeEstimate

	// Showing without a list that the sink is current: see proof.go.

	// proof is the running proof for CatchUp, or zero.
	proof proof
	// noProofUntil is set when the server has sent no bookmark that a proof
	// needed. Until then CatchUp lists at once.
	noProofUntil time.Time
	// mayHaveDiverged is set, until the next list is complete, if the sink may
	// differ from the server at the same version. That is so after an outage,
	// which may have been a restore from a backup, and after a change that did not
	// raise the version.
	mayHaveDiverged bool

	// Failures: see failure.go and backoff.go.

	// failures is the number of pauses since the last event. The next pause grows
	// with it.
	failures int
	// retries is the number of those failures that were transient.
	retries int
	// refusals counts the watches in a row that failed at once, without an event
	// and for a reason that is not transient.
	refusals int
	// polling is set while lists work and watches do not. A list then follows each
	// failed watch.
	polling bool

	// Checks, which ask for the server's version: see check.go.

	// uncheckedSince is when watches began to fail, or when the last check during
	// these failures began. It is zero while watches work.
	uncheckedSince time.Time
	// watchFailure is the error of the last watch, during the check that follows
	// it. It is nil during a check that has another cause.
	watchFailure *watch.Error
	// wasUnreachable is set from a watch whose connection was refused until the
	// server's version is known again. A restore from a backup restarts the
	// server, and its versions may soon pass the old ones.
	wasUnreachable bool
	// checkFailure is the error of a check that could not rule out a restore. It
	// is set until a check or list succeeds, or takeFailedCheck passes it on.
	checkFailure *watch.Error
	// checksSilence says that silent watches were the cause of the last check.
	checksSilence bool

	// The running request, and the silence of watches: see watching.go.

	// openedAt is when the running request was sent.
	openedAt time.Time
	// answeredAt is when the server answered the running watch, or zero.
	answeredAt time.Time
	// hasDelivered is set when the running watch has delivered an event.
	hasDelivered bool
	// replaying is set while the running watch has delivered only ADDED events.
	// Some servers begin each watch with all objects.
	replaying bool
	// silence is how long watches have been open since the last event, list or check.
	silence time.Duration
	// sawBookmark is set once a watch has delivered a bookmark.
	sawBookmark bool
	// noBookmarks is set when the idle time has passed without one. Some kinds
	// have none, such as Events. Silence is then normal, until the next failure.
	noBookmarks bool

	// timeout is how long the server was asked to keep the running watch open.
	timeout time.Duration
	// deadline is when the running request ends unless something arrives.
	deadline time.Time
	// hardDeadline is when the running request ends in any case.
	hardDeadline time.Time
}

// inputKind is the type of an input.
type inputKind uint8

const (
	started       inputKind = iota // Run begins
	received                       // the watch delivered input.event
	contradicted                   // that event contradicts the sink
	pageEnded                      // a list, or one page of it, is complete
	closed                         // the server ended the watch regularly
	failed                         // the request failed with input.err
	unreadable                     // one object or event could not be read
	timedOut                       // nothing arrived before the deadline
	pauseEnded                     // the pause is over
	refreshed                      // Refresh has ended the request or the pause
	catchUpCalled                  // CatchUp has ended the request or the pause
)

// input is something that has happened, and to which the machine reacts.
type input struct {
	kind inputKind
	// event is set for received.
	event *protocol.Event
	// err is set for failed and unreadable.
	err *watch.Error
	// version and token are the list's metadata, for pageEnded.
	version wire.Version
	token   string
	// hasOlderObject is set at the end of a list that contains an object older
	// than that of the sink.
	hasOlderObject bool
}

// effectKind is the type of an effect. The loop carries out effects in their
// order.
type effectKind uint8

const (
	openList    effectKind = iota + 1 // with effect.list
	openWatch                         // with effect.watch
	begin                             // Sink.Begin
	apply                             // Sink.Put or Sink.Apply with input.event
	commit                            // Sink.Commit
	advance                           // Sink.Advance
	pause                             // for effect.delay
	reportError                       // report effect.err
	suspend                           // an optional kind is unavailable for effect.err

	// caughtUp says that a proof has succeeded, unless the event that was just
	// applied contradicts the sink.
	caughtUp
)

// effect is something that the machine asks the loop to do. Its kind says which
// of the other fields are set.
type effect struct {
	kind       effectKind
	list       protocol.ListOptions
	watch      protocol.WatchOptions
	version    wire.Version
	delay      time.Duration
	consistent bool // begin: the list is a consistent read
	keep       bool // commit: the list was incomplete, so delete nothing
	err        *watch.Error
}

// effects collects the effects of one step. It is an array, so that an event
// needs no allocation. No step may add more effects than it has room for.
type effects struct {
	n    int
	list [4]effect
}

func (e *effects) add(x effect) {
	e.list[e.n] = x
	e.n++
}

// areRoutine reports whether all effects are those of an ordinary event.
func (e *effects) areRoutine() bool {
	for i := range e.n {
		if kind := e.list[i].kind; kind != apply && kind != advance {
			return false
		}
	}
	return true
}

// step handles one input and adds the effects to out. A running request must be
// closed before an open or pause effect.
func (m *machine) step(in input, now time.Time, out *effects) {
	switch {
	case in.kind == refreshed:
		m.listNow(now, out)
	case in.kind == catchUpCalled:
		m.startCatchUp(now, out)
	case m.proof.isRunning():
		m.stepProof(in, now, out)
	default:
		m.stepListAndWatch(in, now, out)
	}
}

// stepListAndWatch handles an input while no proof is running.
func (m *machine) stepListAndWatch(in input, now time.Time, out *effects) {
	switch in.kind {
	case started:
		m.nextListAt = now
		m.openNextRequest(now, out)
	case pauseEnded:
		m.openNextRequest(now, out)
	case received:
		m.handleEvent(in, now, out)
	case contradicted:
		m.handleContradiction(now, out)
	case pageEnded:
		m.handlePageEnd(in, now, out)
	case closed:
		m.handleWatchEnd(now, out)
	case failed:
		m.handleFailure(in.err, now, out)
	case unreadable:
		m.handleUnreadable(now)
	case timedOut:
		m.handleTimeout(now, out)
	}
}

// listNow begins a consistent list, in place of any request or proof.
func (m *machine) listNow(now time.Time, out *effects) {
	m.proof = proof{}
	m.nextListAt = now
	m.consistent = true
	m.openNextRequest(now, out)
}

// openNextRequest makes the next request: a list if one is due, else a watch.
func (m *machine) openNextRequest(now time.Time, out *effects) {
	canStream := m.settings.streaming && !m.noStream && !m.list.skipStreaming
	switch {
	case m.listDue(now) && canStream:
		m.openStreamingList(now, out)
	case m.listDue(now):
		m.openList(now, out)
	case m.versionCheckDue():
		m.openVersionCheck(checkHeadStart, now, out)
	default:
		m.openWatch(now, out)
	}
}

// beginRequest enters the phase of a new request, and sets its deadlines:
// something must arrive within idle, and the request ends after limit.
func (m *machine) beginRequest(phase Phase, now time.Time, idle, limit time.Duration) {
	m.phase = phase
	m.answeredAt = time.Time{}
	m.hasDelivered = false
	m.replaying = phase == PhaseWatching

	m.openedAt = now
	m.hardDeadline = now.Add(limit)
	m.extendDeadline(now, idle)
}

// recordResponse records that the server has answered the running request.
func (m *machine) recordResponse(now time.Time) {
	m.answeredAt = now
	if m.phase == PhaseStreaming {
		m.extendDeadline(now, m.settings.streamIdle)
	}
}

// extendDeadline moves the deadline, but not past the request's limit or the
// next list.
func (m *machine) extendDeadline(now time.Time, by time.Duration) {
	m.deadline = now.Add(by)
	isSilenceNormal := m.noBookmarks && m.phase == PhaseWatching
	if m.hardDeadline.Before(m.deadline) || isSilenceNormal {
		m.deadline = m.hardDeadline
	}
	if m.relistPending() && m.nextListAt.Before(m.deadline) {
		m.deadline = m.nextListAt
	}
}
