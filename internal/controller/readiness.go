package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/watch"
)

const (
	// failingLimit is how long a holder's watch may fail, or its lists may stall,
	// before it offers its Leases to others.
	failingLimit = 15 * time.Second
	// shutOutMemory is how long a process stays unready after it has given up the
	// namespaces that it cannot list.
	shutOutMemory = time.Minute
)

// startRefresh calls catchUpSources in the background. The channel is closed
// after its success.
func (c *Controller) startRefresh(ctx context.Context, sources []*Source) <-chan struct{} {
	listed := make(chan struct{})
	c.background.Go(func() {
		if c.catchUpSources(ctx, sources, (*informer.Informer).CatchUp) == nil {
			close(listed)
		}
	})
	return listed
}

// reportReadiness tells the Elector each second whether the caches follow the
// server, until ctx ends.
func (c *Controller) reportReadiness(ctx context.Context, member membership.Member) {
	var (
		wasBlocked bool

		// listed is set while a Lease is vacant. It is closed once the failing
		// sources have been refreshed.
		listed  <-chan struct{}
		shutOut shutOut
	)
	for {
		failing, problem := shutOut.prolong(c.failingSources())
		if len(failing) > 0 && chans.IsClosed(listed) {
			// No healthy process has taken the Lease, and some work is better than
			// none.
			problem = nil
		}
		member.SetReady(problem)

		var blocked, vacant bool
		if len(failing) > 0 {
			blocked, vacant = c.leasesNeedingReadiness()
		}

		// The server answers requests for the Lease, so the watches may work again
		// too. Do not wait for the end of their backoff.
		isNewlyBlocked := blocked && !wasBlocked
		if isNewlyBlocked && !vacant {
			for _, s := range failing {
				s.Informer.RetryNow()
			}
		}
		wasBlocked = blocked

		if !vacant {
			listed = nil
		} else if listed == nil {
			listed = c.startRefresh(ctx, failing)
		}

		if sleep.For(ctx, time.Second) != nil {
			return
		}
	}
}

// shutOut remembers when a source was last unable to list any of its namespaces.
//
// If the cache is divided by shards, the failing namespaces leave it when the
// process gives up their shards. Without this memory the process would be ready
// again at once, and two such processes would pass a shard back and forth.
type shutOut struct {
	source  *Source // nil if there was none
	problem error
	at      time.Time
}

// prolong takes the result of failingSources, and usually returns it. But if a
// recent failure has ended only because its source has nothing left to list, it
// returns that failure again.
func (s *shutOut) prolong(failing []*Source, problem error) ([]*Source, error) {
	isShutOut := func(s *Source) bool {
		return s.Informer.Scope().Shards != nil && s.Informer.CannotListAnyPart()
	}
	if at := slices.IndexFunc(failing, isShutOut); at >= 0 {
		*s = shutOut{failing[at], problem, time.Now()}
	}

	isRecent := s.source != nil && time.Since(s.at) < shutOutMemory
	if problem == nil && isRecent && len(s.source.Informer.Watches()) == 0 {
		return []*Source{s.source}, s.problem
	}
	return failing, problem
}

// leasesNeedingReadiness reports what follows from this controller being
// unready. blocked means that only its caches keep it from a Lease. vacant means
// that there is a Lease for which no process does this controller's work.
func (c *Controller) leasesNeedingReadiness() (blocked, vacant bool) {
	leases := c.options.Replicas.Status().Leases
	c.mu.Lock()
	defer c.mu.Unlock()

	for shard, l := range leases {
		// The process holds the Lease, but only its other controllers work.
		if l.Working && c.terms[shard] == nil {
			return true, true
		}
		if l.Reason == membership.ReasonNotSynced && !l.Working {
			blocked = true
		}
		if l.Vacant {
			vacant = true
		}
	}
	return blocked, vacant
}

// failingSources returns the sources that keep this process from working, and
// the reason. A catchUp that stalls counts too. A failing watch does not count
// if other keys can do without it, unless no namespace can be listed at all.
func (c *Controller) failingSources() (failing []*Source, problem error) {
	// A leader keeps its Leases through a short failure, but a standby whose
	// watch fails should not take one.
	tolerance := time.Duration(0)
	if c.holdsLease() {
		tolerance = failingLimit
	}

	stalled := c.catchUpIsOverdue()
	for _, s := range c.distinctSources() {
		watches := s.Informer.Watches()
		isShutOut := s.Informer.CannotListAnyPart()
		anyWorks := slices.ContainsFunc(watches, func(w informer.WatchStatus) bool {
			return !failsFor(w, tolerance)
		})
		blocks := func(w informer.WatchStatus) bool {
			isDispensable := w.Unavailable || w.Namespace != "" && anyWorks
			return failsFor(w, tolerance) && (isShutOut || !isDispensable)
		}
		if at := slices.IndexFunc(watches, blocks); at >= 0 {
			failing = append(failing, s)
			problem = fmt.Errorf("%s: %w", s.Selection, watches[at].Reason)
		}

		// A list that still delivers objects is slow, but has not stalled.
		if slices.ContainsFunc(watches, isMakingProgress) {
			stalled = false
		}
	}

	if problem == nil && stalled {
		return c.stalledSources()
	}
	return failing, problem
}

// stalledSources is the result of failingSources while a catchUp stalls.
func (c *Controller) stalledSources() (stalled []*Source, problem error) {
	problem = errors.New("the caches do not catch up with the server for a new term")
	for _, s := range c.distinctSources() {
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
	return w.Reason.Type != watch.ErrorBadObject && time.Since(w.Failing) >= tolerance
}

// isMakingProgress reports whether a list is running, and has delivered objects
// lately.
func isMakingProgress(w informer.WatchStatus) bool {
	lists := w.Phase == reflector.PhaseStreaming || w.Phase == reflector.PhaseListing
	return lists && time.Since(w.LastEvent) < failingLimit
}

func (c *Controller) holdsLease() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.terms, func(t *Term) bool {
		return t != nil && t.state != suspended
	})
}
