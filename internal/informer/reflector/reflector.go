package reflector

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// Reflector keeps a Sink equal to a Source.
type Reflector struct {
	source  protocol.Source
	sink    Sink
	options Options
	isStale atomic.Bool
	// goneSince is when discovery first confirmed that the kind is gone. The next
	// success sets it back to nil.
	goneSince atomic.Pointer[time.Time]

	mu sync.Mutex
	// status lacks ResourceVersion and Stale, which Status takes from resume and
	// isStale.
	status  Status
	resume  wire.Version
	synced  chan struct{}
	stopped chan struct{} // closed when Run has ended

	refreshes, catchUps waiters
	// interrupt ends the request or pause of Run, which then calls serveWaiters.
	// It is nil before Run.
	interrupt context.CancelFunc
	// isInterruptible is set unless a list or proof is running, or the first list
	// is still to come. If it is not set, releaseWaiters will see a new call of
	// CatchUp.
	isInterruptible bool
}

// New returns a reflector. It does nothing before Run.
func New(source protocol.Source, sink Sink, o Options) *Reflector {
	return &Reflector{
		source:  source,
		sink:    sink,
		options: o,
		synced:  make(chan struct{}),
		stopped: make(chan struct{}),
	}
}

// ErrStopped is returned by WaitSync if Run ends before the sink is synced.
var ErrStopped = errors.New("reflector: stopped")

// Run lists and watches until ctx ends, and returns its cause. A second Run
// panics.
func (r *Reflector) Run(ctx context.Context) error {
	l := &loop{r: r, m: machine{tuning: settingsOf(r.options), consistent: r.options.Consistent}}
	r.markStarted()

	defer func() {
		l.flushAndCloseRequest()
		l.stopRepeatingCheck()
		if l.endFailure != nil {
			l.endFailure()
		}

		close(r.stopped)
		r.updateStatus(func(s *Status) {
			s.Phase = PhaseStopped
			s.Retry = time.Time{}
		})
	}()

	// Refresh and CatchUp interrupt the inner loop by canceling current. The input
	// of the interrupted request is then dropped, so it does not count as a
	// failure.
	for ctx.Err() == nil {
		current, in := r.serveWaiters(ctx)
		for current.Err() == nil {
			l.step(current, in)
			in = l.nextInput(current)
		}
		l.waiting = false
	}
	return context.Cause(ctx)
}

// loop is the state of Run's goroutine. It does the I/O for the machine: it
// turns responses into inputs, and carries out the effects.
type loop struct {
	r *Reflector
	m machine

	// waiting is set during a pause.
	waiting bool
	// pausing is the length of that pause.
	pausing time.Duration
	// reason is published as Status.Reason.
	reason *watch.Error
	// relistReason says why a list is due while the watch continues.
	relistReason *watch.Error
	// faulted is set if the running step has reported a failure.
	faulted bool

	// These fields describe the running request. At most one of list and stream is
	// set.
	list    protocol.ListStream
	stream  protocol.Stream
	guard   *watchdog
	failure error // error of opening the request
	event   protocol.Event

	stale        bool // the running list has an object older than the sink's
	isConsistent bool // the running list is a consistent read
	contradicts  bool // the last event contradicts the sink

	counts Counts
	last   time.Time // when the last item or event arrived

	// followsByLists is set when a LIST succeeds after a failure, and cleared when
	// a watch is healthy again.
	followsByLists bool
	// endFailure is set from a failure until the next success. It stops the timer
	// that makes the sink stale.
	endFailure func()

	// cancelCheck ends the last goroutine of repeatFailedCheck, which then closes
	// checkEnded. Both are nil before the first one.
	cancelCheck context.CancelFunc
	checkEnded  chan struct{}
	// isServerSilent is set when neither a watch nor its check has delivered
	// anything, until the next success.
	isServerSilent bool
}

// nextInput waits for the next input of the running request or pause.
func (l *loop) nextInput(ctx context.Context) input {
	switch {
	case l.waiting:
		return l.waitForPause(ctx)
	case l.failure != nil:
		return l.inputForError(l.failure)
	case l.list != nil:
		return l.nextItem()
	default:
		return l.nextEvent()
	}
}

// nextEvent waits for the next event of the watch.
func (l *loop) nextEvent() input {
	read := l.stream.Next
	awaitsRecovery := l.endFailure != nil || l.reason != nil && !l.m.relistPending()
	if awaitsRecovery && l.m.phase == PhaseWatching {
		read = l.readEventAfterFailure
	}

	event, err := read()
	switch {
	case err == io.EOF:
		return input{kind: closed}
	case err != nil:
		return l.inputForError(err)
	case !isWellFormed(&event):
		return input{kind: unreadable, err: errNoObject}
	}

	l.event = event
	return input{kind: received, event: &l.event, stale: l.stale}
}

// step asks the machine what an input means, and carries out its effects. For
// an ordinary event these are apply and advance.
func (l *loop) step(ctx context.Context, in input) {
	now := time.Now()
	l.faulted = false

	// These calls judge the input by the request that has delivered it, so they
	// must come before the machine moves on to the next one.
	madeProgress := l.m.isProgress(in, now)
	isCurrent := l.endFailure != nil && l.provesCurrent(in, now)
	l.noteFollowsByLists(in, now)
	l.recordInput(in, now)

	var out effects
	l.m.step(in, now, &out)
	quiet := in.kind == received && l.reason == nil
	for i := range out.n {
		isQuietEffect := l.performEffect(ctx, &out.list[i], in)
		quiet = quiet && isQuietEffect
	}

	if l.guard != nil {
		l.updateWatchdog()
	}
	if isCurrent {
		l.noteSuccess()
	}

	// Wake the handlers if the next read may block. Events that have arrived
	// together share one wake-up.
	if !quiet || !in.event.More {
		l.r.sink.Flush()
	}

	// Only the sink can tell that an event is contradictory, so the machine learns
	// of it in a second step.
	if l.contradicts {
		l.contradicts = false
		l.step(ctx, input{kind: contradicted})
		return
	}
	l.publishStep(quiet, madeProgress)
}

// performEffect carries out one effect. quiet is true for the effects of an
// ordinary event, which change only the counters and the version in the status.
func (l *loop) performEffect(ctx context.Context, e *effect, in input) (quiet bool) {
	switch e.kind {
	case apply:
		l.applyEvent(in.event)
		return true
	case advance:
		l.r.sink.Advance(e.version)
		return true
	case openList:
		l.openList(ctx, e.list)
	case openWatch:
		l.openWatch(ctx, e.watch)
	case begin:
		// The list makes the check needless, and Begin may change the source.
		l.stopRepeatingCheck()

		l.stale = false
		l.isConsistent = e.newest
		l.r.noteListBegins(e.newest)
		l.r.sink.Begin(e.newest)
	case commit:
		if l.synced() {
			l.counts.Relists++
		}
		l.r.sink.Commit(e.version, e.keep)
		l.noteSuccess()
		l.r.releaseWaiters(l.isConsistent)
	case caughtUp:
		l.r.sink.Flush()
		l.noteSuccess()
		l.r.releaseWaiters(!l.contradicts)
	case suspend:
		l.r.options.OnUnavailable(e.err)

		// That the kind is unavailable is the server's current answer.
		const isCurrent = true
		l.r.releaseWaiters(isCurrent)
	case pause:
		l.flushAndCloseRequest()
		l.pausing = e.delay
		l.waiting = true
		l.r.notePause(l.m.synced)
	case reportError:
		if e.err == errContradiction {
			l.counts.Contradictions++
			l.relistReason = e.err
		}
		l.reportFailure(e.err)
	}
	return false
}

// applyEvent passes an event to the sink. An ADDED event of a streaming list is
// a list item.
func (l *loop) applyEvent(e *protocol.Event) {
	object := e.Object
	isListItem := l.m.phase == PhaseStreaming && e.Type == watch.EventAdded
	if !isListItem {
		follows := l.r.sink.Apply(e.Type, object)
		l.contradicts = !follows && l.m.phase == PhaseWatching
		return
	}

	if isStale := l.r.sink.Put(object); isStale {
		l.stale = true
	}
}
