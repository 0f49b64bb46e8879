package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/sleep"
)

// A process whose caches do not follow the server should leave the work to a
// healthy replica. So the controller tells the Elector whether it is ready: an
// unready standby does not ask for a Lease, and an unready leader hands its
// Leases over if a ready process asks for them.
//
// If no process is ready, a Lease stays vacant. Some work is then better than
// none, so the process refreshes its failing caches as well as it can, and
// reports itself as ready all the same.

const (
	// failingLimit is how long a leader's watch may fail, or its lists may stall,
	// before it offers its Leases to others.
	failingLimit = 15 * time.Second
	// listFailureMemory is how long a process stays unready after it has given up
	// the namespaces that it cannot list: see listFailure.
	listFailureMemory = time.Minute
)

// readiness judges the health of the caches. Only the goroutine of run uses it.
type readiness struct {
	sources   *sourceSet
	scheduler *scheduler
	catchUps  *catchUps
	member    *election.Member

	listFailure listFailure
	// refreshed is non-nil while sources fail and a Lease is vacant. It is closed
	// once these sources have been refreshed as far as possible.
	refreshed <-chan struct{}
}

// run tells the Elector each second whether the caches follow the
// server, until ctx ends.
func (r *readiness) run(ctx context.Context) {
	for {
		failing := r.report()
		r.tryToRecover(ctx, failing)
		if sleep.For(ctx, time.Second) != nil {
			return
		}
	}
}

// report tells the Elector whether the controller is ready, and returns the
// failing sources. It returns them even if it reports the controller as ready
// in spite of them.
func (r *readiness) report() []*addedSource {
	failing, problem := r.failingSources()
	r.listFailure.record(failing, problem)
	if problem == nil && r.listFailure.stillApplies() {
		failing = []*addedSource{r.listFailure.source}
		problem = r.listFailure.problem
	}

	// refreshed is closed only if a Lease is vacant, so no healthy process has
	// taken it. Some work is then better than none.
	if len(failing) > 0 && chans.IsClosed(r.refreshed) {
		problem = nil
	}
	r.member.SetReady(problem)
	return failing
}

// tryToRecover refreshes the failing sources if a Lease is vacant. While another
// process does the work they are left to their backoff, because a refresh after
// an outage takes a list.
func (r *readiness) tryToRecover(ctx context.Context, failing []*addedSource) {
	if len(failing) == 0 || !r.scheduler.hasVacantLease() {
		r.refreshed = nil
	} else if r.refreshed == nil {
		r.refreshed = r.catchUps.startRefresh(ctx, failing)
	}
}

// listFailure remembers when a source was last unable to list any of its
// namespaces.
//
// If the cache is divided by shards, which are groups of namespaces with a
// Lease each, the failing namespaces leave the cache when the process gives up
// their Leases. Without this memory the process would be ready again at once,
// and two such processes would pass a shard back and forth.
type listFailure struct {
	source  *addedSource // nil if there was none
	problem error
	at      time.Time
}

// record looks for a failing source that is divided by shards and can list none
// of its namespaces. It remembers the first one, if there is any.
func (f *listFailure) record(failing []*addedSource, problem error) {
	for _, source := range failing {
		if source.Informer.Scope().Shards != nil && source.Informer.CannotListAnyPart() {
			*f = listFailure{source: source, problem: problem, at: time.Now()}
			return
		}
	}
}

// stillApplies reports whether the recorded failure is recent, and ended only
// because its source has nothing left to list.
func (f *listFailure) stillApplies() bool {
	isRecent := f.source != nil && time.Since(f.at) < listFailureMemory
	return isRecent && len(f.source.Informer.Watches()) == 0
}

// failingSources returns the sources that keep this process from working, and
// the reason of the last one. If no watch fails, but the caches have stalled
// while catching up for a new leader (see catchup.go), it returns the result of
// stalledSources. The reason is nil if all is well.
func (r *readiness) failingSources() (failing []*addedSource, problem error) {
	// A leader keeps its Leases through a short failure, but a standby whose
	// watch fails should not take one.
	tolerance := time.Duration(0)
	if r.scheduler.holdsLease() {
		tolerance = failingLimit
	}

	for _, s := range r.sources.distinct() {
		watches := s.Informer.Watches()
		if at := s.indexOfBlocking(watches, tolerance); at >= 0 {
			failing = append(failing, s)
			problem = fmt.Errorf("%s: %w", s.Selection, watches[at].Reason)
		}
	}

	if problem == nil && r.catchUps.hasStalled() {
		return r.stalledSources()
	}
	return failing, problem
}

// indexOfBlocking returns the index of the first of a source's watches that
// keeps this process from working, or -1. Failures that have lasted less than
// tolerance are ignored.
func (s *addedSource) indexOfBlocking(watches []informer.WatchStatus, tolerance time.Duration) int {
	listsNoNamespace := s.Informer.CannotListAnyPart()
	anyWorks := slices.ContainsFunc(watches, func(w informer.WatchStatus) bool {
		return !failsFor(w, tolerance)
	})

	return slices.IndexFunc(watches, func(w informer.WatchStatus) bool {
		// A failure stops only some keys if the informer goes on without the watch,
		// or if the watch serves one namespace while another works. That is no
		// reason to give up all keys, unless no namespace can be listed at all.
		isDispensable := w.Unavailable || (w.Namespace != "" && anyWorks)
		isNeeded := listsNoNamespace || !isDispensable
		return isNeeded && failsFor(w, tolerance)
	})
}

// stalledSources returns the sources that have not caught up, and a reason that
// names them. The reason is not nil even if there are no such sources.
func (r *readiness) stalledSources() (stalled []*addedSource, problem error) {
	problem = errors.New("the caches do not catch up with the server for a new term")
	for _, s := range r.sources.distinct() {
		if !s.Informer.HasCaughtUp() {
			stalled = append(stalled, s)
			problem = fmt.Errorf("%s: %w", s.Selection, problem)
		}
	}
	return stalled, problem
}

// failsFor reports whether a watch has failed for some time in a way that keeps
// this process from working. An unreadable object is no such reason: the other
// processes cannot read it either.
func failsFor(w informer.WatchStatus, tolerance time.Duration) bool {
	if w.Reason == nil {
		return false
	}
	return w.Reason.Type != watcherr.BadObject && time.Since(w.Failing) >= tolerance
}
