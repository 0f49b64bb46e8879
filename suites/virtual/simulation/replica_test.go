package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"
)

// replica is one process, with the functions that a user gives to the controller.
type replica struct {
	*history
	name       string
	link       *link
	controller *controller
	cancel     func()
	done       chan struct{} // closed when Run has returned

	started time.Duration

	// history.mu guards these fields.
	random      random
	calls       int
	written     map[written]int // the serial of its last successful write of each object
	delay       time.Duration   // is added to the next reconcile
	hang        time.Duration   // is how long the next reconcile ignores the end of its context
	pausedUntil time.Duration
	stopping    *incident
	nextFree    int           // see allocate
	restarts    int           // of its container
	restartAt   time.Duration // 0 unless it has exited by itself
	dead        bool          // nothing that it does counts any more
}

var (
	errDrawn     = errors.New("a drawn failure")
	errPermanent = fmt.Errorf("%w for good", errDrawn)
)

func (r *replica) run(ctx context.Context) {
	defer close(r.done)
	err := r.controller.Run(ctx)
	if isLeaseLost(err) {
		r.exit(err)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.dead && r.stopping != nil:
		r.stopping.to = r.now()
	case r.dead:
	case r.stopping == nil:
		r.violations.add("wrong result of Run", "%s returned %v without a stop", r.name, err)
	default:
		r.logf("%s: Run returned %v", r.name, err)
		r.stopping.to = r.now()
		if r.calls > 0 { // a stop before the sync is an error
			r.checkStop(err)
		}
		if r.Shards == 0 { // the process exits with its stuck reconciles before the next one starts
			r.die()
		}
	}
}

func (r *replica) stop() {
	r.locked(func() {
		if !r.dead {
			r.stopping = r.addIncident(stopped, forever, r.name)
		}
	})
	r.cancel()
	r.stopGuests()
}

func (r *replica) kill() {
	r.locked(func() {
		r.addIncident(killed, 0, r.name)
		r.die()
	})
	r.link.close()
	r.cancel()
	r.stopGuests()
}

// die ends all reconciles of the replica. The caller holds mu.
func (r *replica) die() {
	r.dead = true
	for _, all := range r.reconciles {
		for _, call := range all {
			if call.replica == r.name && call.outcome == running {
				call.outcome = interrupted
			}
		}
	}
}

// spend takes some time, and then waits while the process is paused.
func (r *replica) spend(d time.Duration) {
	for {
		time.Sleep(d)
		r.locked(func() { d = r.pausedUntil - r.now() })
		if d <= 0 {
			return
		}
	}
}

// reconcile reads all that is mapped to a parent, takes some time, and ends as drawn.
func (r *replica) reconcile(ctx context.Context, c cache, call *reconcile) (result, error) {
	// A reconcile does not return while its process is paused.
	defer r.spend(0)

	parent, presence := call.parent, call.presence
	outcome, before, after := r.begin(call)
	_ = sleep(ctx, before) // the second sleep returns the error

	if r.isScoped() && call.script == nil {
		r.readOtherNamespaces(c, call)
	}
	var related []state
	var readErr, err error
	if presence == present {
		related, readErr = r.readRelated(c, parent)
	} else {
		readErr = r.readLeftovers(c, parent)
	}

	mayWrite := r.Writes || call.script != nil
	if mayWrite && presence == present && readErr == nil {
		parent, err = r.write(ctx, parent, r.drawWrites(call, related))
		if err != nil {
			outcome = failed
		}
		// Read again, to check that the cache shows these writes.
		related, readErr = r.readRelated(c, parent)
	}

	if readErr != nil {
		outcome = r.outcomeAfter(readErr, call, outcome)
		related = nil
		call.readNothing = true
	}

	if err = sleep(ctx, after); err != nil {
		outcome = interrupted
		if r.StopsSilently {
			outcome = cutShort
		}
		time.Sleep(call.hang)
	}

	r.locked(func() {
		if r.dead {
			return
		}
		call.related, call.outcome, r.lastCall = related, outcome, r.now()
		call.ended = r.now()
		call.parent = parent
		if err == nil {
			r.checkLease(call)
		}
		r.checkEnd(call, r.started)
	})

	switch outcome {
	case cutShort:
		return result{}, nil
	case requeued:
		return result{RequeueAfter: requeueTime}, nil
	case postponed:
		return result{RequeueAfter: forever}, nil
	case failed:
		return result{}, retryAfter(errDrawn, call.retryAfter)
	case parked:
		return result{}, permanent(errPermanent)
	case waiting:
		// Nothing else would repeat this work, so Hark must wait all the same.
		if presence != present && r.SwallowsRefusals {
			return result{}, nil
		}
		return result{}, readErr
	case panicked:
		panic(errDrawn)
	}
	return result{}, err
}

// outcomeAfter checks that the error of a read is allowed, and returns the
// outcome that replaces the drawn one.
func (r *replica) outcomeAfter(readErr error, call *reconcile, drawn string) string {
	r.mu.Lock()
	defer r.mu.Unlock()

	mayHavePendingWrite := r.Writes || call.script != nil && call.script.writesChild
	mayWait := mayHavePendingWrite || r.Optional ||
		r.mayBeStale() && !r.AllowStale ||
		r.mayLeaveOutNamespace() || r.mayStartWithoutKind()
	switch {
	case r.dead:
	// Returning both errors together would count as a failure, so the reconcile
	// goes on.
	case isNotSynced(readErr) && isKindMissing(readErr):
	case isNotSynced(readErr) && mayWait:
		// Some reconciles ignore the error, because their keys must run again too.
		if r.script != nil || call.presence != present || !r.random.oneIn(3) {
			return waiting
		}
	case isFetchError(readErr):
		return failed
	case r.Optional && isKindMissing(readErr): // the key must run when the kind is back
	case isOutsideSelection(readErr) && r.mayStartWithoutKind() && !r.inScope(call.parent.namespace):
		// The namespace has left before this kind was listed, so no answer can come.
	default:
		r.violations.add("read failed", "%v: %v", call, readErr)
	}
	return drawn
}

// begin records a reconcile. It draws the outcome, and the pauses before and after the reads.
func (r *replica) begin(call *reconcile) (outcome string, before, after time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()

	outcome = succeeded
	if r.dead {
		return outcome, 0, 0
	}

	call.replica = r.name
	call.term = r.termOf(call.parent.id)
	call.at = r.now()
	call.outcome = running
	r.logf("    %v", call)

	r.checkStart(call, r.started)
	r.allocate(call)
	if call.presence == present {
		r.checkOwnWrites(call.parent, []state{call.parent}, r.written, parents)
	}

	r.reconciles[call.parent.id] = append(r.reconciles[call.parent.id], call)
	r.lastCall = r.now()
	r.calls++

	if r.script != nil {
		call.script = r.script
		outcome, after = r.script.begin(call)
		return outcome, 0, after
	}

	if r.Failures && !r.calm && r.random.oneIn(4) {
		outcome = pick(r.random, failed, failed, failed, panicked, requeued, requeued, parked, postponed)
		// After these outcomes, the object would stay terminating.
		if call.presence == cleanup && (outcome == parked || outcome == postponed) {
			outcome = requeued
		}
	}

	before, after = pick(r.random, 0, r.ReconcileTime/4),
		pick(r.random, r.ReconcileTime/4, r.ReconcileTime*3/4)
	if r.calls == 5 && r.name == "r1" && !r.calm {
		after += r.LongReconcile
	}
	if !r.calm {
		after += r.delay
	}
	r.delay = 0
	call.hang = r.hang
	r.hang = 0
	call.retryAfter = pick(r.random, 0, 0, time.Millisecond, maxBackoff)
	return outcome, before, after
}

func (r *replica) readRelated(c cache, parent state) ([]state, error) {
	written := r.confirmedWrites()

	var owned, mapped []state
	var ownedErr, mappedErr error
	switch {
	case r.AnyOwner:
		owned, ownedErr = c.listIn(children, parent.namespace)
		owned = slices.DeleteFunc(owned, func(child state) bool { return !child.isOwnedBy(parent) })
	case r.Owns:
		owned, ownedErr = c.controlledBy(parent)
	}

	switch r.Mapping {
	case byTarget:
		mapped, mappedErr = c.targeting(inputs, parent.id, r.Indexes)
	case byLookup:
		mapped, mappedErr = c.input(parent.namespace, parent.target)
	}

	related, err := append(owned, mapped...), errors.Join(ownedErr, mappedErr)
	if err == nil {
		r.locked(func() { r.checkOwnWrites(parent, related, written, children, inputs) })
	}
	return related, err
}

// readLeftovers lists the children that a deleted parent may have left. It returns
// only a refusal.
func (r *replica) readLeftovers(c cache, parent state) error {
	if !r.Owns {
		return nil
	}
	if _, err := c.listIn(children, parent.namespace); isNotSynced(err) {
		return err
	}
	return nil
}

func (r *replica) passesFilter(old, new state) bool {
	r.spend(r.MappingTime)
	r.locked(func() { r.lastCall = r.now() })
	return old.content != new.content
}

// mapInput returns the parents of an input.
func (r *replica) mapInput(c cache, input state) ([]state, error) {
	r.spend(r.MappingTime)

	outcome := succeeded
	r.locked(func() {
		r.lastCall = r.now()
		if r.isMappingBroken || r.FailingMapping && !r.calm && r.random.oneIn(6) {
			outcome = pick(r.random, failed, panicked)
			r.logf("%s: the mapping of %v %s", r.name, input, outcome)
		}
	})

	switch {
	case outcome == failed:
		return nil, errDrawn
	case outcome == panicked:
		panic(errDrawn)
	case r.Mapping == byLookup:
		found, err := c.targeting(parents, input.id, r.Indexes)
		if r.SwallowsRefusals && isNotSynced(err) {
			return nil, nil
		}
		return found, err
	case r.FailingMapping:
		// Hark itself makes the mapping fail too, if it refuses a read.
		if _, err := c.targeting(parents, input.id, r.Indexes); err != nil {
			return nil, err
		}
	}
	return []state{{id: id{parents, input.namespace, input.target}}}, nil
}

// logHandler adds the log of a replica to the history.
type logHandler struct {
	*replica
	attrs []slog.Attr
}

func (l logHandler) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

func (l logHandler) WithGroup(string) slog.Handler { return l }

func (l logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return logHandler{l.replica, slices.Concat(l.attrs, attrs)}
}

func (l logHandler) Handle(_ context.Context, record slog.Record) error {
	l.noteMissedWrite(record.Message)

	attrs := slices.AppendSeq(slices.Clone(l.attrs), record.Attrs)
	attrs = slices.DeleteFunc(attrs, func(a slog.Attr) bool {
		return a.Key == "stack" || a.Key == "controller"
	})

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dead {
		return nil
	}

	l.logf("%s logs: %s %v", l.name, record.Message, attrs)
	switch record.Message {
	case "lease lost, runs are canceled":
		l.losses[[2]string{l.name, attrs[0].Value.String()}]++
	case "reconcile failed":
		if slices.ContainsFunc(attrs, hasNotSynced) && !slices.ContainsFunc(attrs, isInterruption) {
			l.violations.add("wait counted as a failure", "%s at %v: %v", l.name, l.now(), attrs)
		}
		if (l.Finalizer || l.Writes) && !strings.Contains(fmt.Sprint(attrs), errDrawn.Error()) {
			l.failedRequests[l.name]++
		}
	case "reconcile interrupted by a planned failover; the next leader repeats it":
		// The finalizer's own request may be interrupted after the cleanup has succeeded.
		if l.Finalizer {
			l.failedRequests[l.name]++
		}
	case "object gets no cleanup in this process, because the finalizer no longer holds it":
		l.checkWarning(attrs[slices.IndexFunc(attrs, func(a slog.Attr) bool {
			return a.Key == "key"
		})].Value.String())
	}
	return nil
}

func hasNotSynced(a slog.Attr) bool {
	err, _ := a.Value.Any().(error)
	// Together with one of the other errors, ErrNotSynced is a real failure.
	return isNotSynced(err) && !isKindMissing(err) && !isFetchError(err)
}

// isInterruption reports whether an attribute says that a reconcile has lost
// its Lease or run out of time to drain. That does not count as a try.
func isInterruption(a slog.Attr) bool { return a.Key == "outcome" && a.Value.String() == interrupted }
