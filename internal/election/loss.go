package election

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file ends a process that has worked, and has then lost its last Lease. If
// it went on, it could lead again and trust what it remembers from before
// another leader worked, such as the addresses that it has given out. It would
// also keep the connections and credentials that have failed it. A restart
// repairs all of that.
//
// The Elector cannot exit by itself. It makes every call of Run fail, in time for
// the program to exit before another process may take the Lease.

// ErrLeaseLost is the context.Cause of work that is cancelled because its Lease
// is lost. The error of Run wraps it if that ends the process.
var ErrLeaseLost = errors.New("replicas: the lease is lost")

// handOverPatience is how long a leader that is not ready refuses to hand the
// only Lease over, if that would end it. All replicas may have the same fault,
// such as slow lists, and the one that asks may merely have recovered first.
const handOverPatience = time.Minute

// mustEndAfter reports whether the process must end because a term has just
// ended. The caller holds mu.
func (s *shard) mustEndAfter(t *sharedTerm) bool {
	wasPlanned := t.handOver.Err() != nil && s.machine.ActiveWork() == 0
	hasTerm := func(other *shard) bool { return other.term != nil }
	return s.hasWorked && !wasPlanned && !slices.ContainsFunc(s.shards, hasTerm)
}

// whyLost says why this process may no longer work on the shard. The caller
// holds mu.
func (s *shard) whyLost() string {
	record := s.machine.Record()

	// A shard also needs the first Lease, for the layout.
	failure := cmp.Or(s.err, s.shards[0].err)
	switch {
	case !record.Missing && !s.machine.IsRecordedHolder():
		return fmt.Sprintf("another client has set its holder to %q", record.Holder)
	case s.layoutDiffers():
		return "another process has changed the number of shards"
	case failure != nil:
		return "it was not renewed in time: " + failure.Error()
	}
	return "it was not renewed in time"
}

// lose ends the election for good. The caller holds mu.
func (s *shard) lose(why string) {
	if s.loss != nil {
		return
	}

	// The failure of a request is only quoted. If it were wrapped, a program could
	// take the loss for the end of its own context.
	s.loss = fmt.Errorf("%w: %s: %s", ErrLeaseLost, s, why)
	s.exitBy = time.Now().Add(s.options.StopTime() / 2)
	s.stopping = true
	close(s.lost)
	for _, other := range s.shards {
		other.wakeUp()
	}
}

// resignIfOverdue is called while a ready process asks this unready one for the
// only Lease, under which it has worked. After handOverPatience, it begins a
// hand-over that ends the process: see Elector.runShards. The caller holds mu.
func (e *Elector) resignIfOverdue(now time.Time) {
	if e.askedSince.IsZero() {
		e.askedSince = now
	}
	if now.Sub(e.askedSince) >= handOverPatience {
		e.election.hasResigned = true
		e.beginStop(now)
	}
}

// Await calls wait, which waits for work that must not outlive the Lease. It
// returns nil when wait has returned, unless the process must end. Then it passes
// the reason to stop, and returns it, without waiting for longer than the process
// can afford. In that case wait may still be running.
func (e *Elector) Await(wait func(), stop func(cause error)) error {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		wait()
	}()

	select {
	case <-ended:
	case <-e.lost:
	}

	e.mu.Lock()
	loss, exitBy := e.loss, e.exitBy
	e.mu.Unlock()
	if loss == nil {
		return nil
	}

	stop(loss)
	select {
	case <-ended:
	case <-time.After(time.Until(exitBy)):
	}
	return loss
}
