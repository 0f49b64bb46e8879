package follow

import (
	"cmp"
	"slices"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/support/chans"
)

// This file reacts to the states of an informer's watches: it tells the user
// about failures and recoveries, and decides when a failure ends the command.

// handleStatus is called whenever one of the stream's watches changes its
// state. The argument does not say which watch that is, so handleStatus looks
// at all of them. For each it either does nothing, prints a notice, or ends the
// Follower.
func (s *stream) handleStatus(reflector.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()

	watches := s.informer.Watches()
	if s.source.Options().Optional {
		watches = s.reportPresence(watches)
	}

	// Building a new map drops the reporters of watches that have ended.
	reporters := make(map[string]*connectionReporter, len(watches))
	for _, w := range watches {
		reporter := s.reporters[w.Namespace]
		if reporter == nil {
			reporter = &connectionReporter{
				kind:           s.source.Kind(),
				namespace:      cmp.Or(w.Namespace, s.source.Options().Namespace),
				isPerNamespace: w.Namespace != "",
				lang:           s.follower.options.Lang,
				kubectlFlags:   s.follower.options.KubectlFlags,
				pluginHint:     s.follower.options.PluginHint,
			}
		}
		reporters[w.Namespace] = reporter

		// A server is unreachable for all namespaces alike, so one notice is enough.
		if isCutOff(w) && s.hasReportedOutage {
			continue
		}
		s.reportWatch(reporter, w.Status)
		if isCutOff(w) && reporter.isPerNamespace && reporter.reported != nil {
			s.hasReportedOutage = true
		}
	}
	s.reporters = reporters
	s.hasReportedOutage = s.hasReportedOutage && slices.ContainsFunc(watches, isCutOff)
}

// isCutOff reports whether a synced watch gets no answer from the server.
func isCutOff(w informer.WatchStatus) bool {
	if !w.Synced || w.Reason == nil {
		return false
	}
	return w.Reason.Type == watcherr.Unavailable && w.Reason.Code == 0
}

// handleStale is called when a watch may have become stale, so that its cache
// may be far behind the server, or may have recovered. It calls Options.OnStale
// when the first watch becomes stale, and not again until all have recovered.
func (s *stream) handleStale() {
	s.mu.Lock()
	defer s.mu.Unlock()

	wasStale := s.isStale
	s.isStale = slices.ContainsFunc(s.informer.Watches(), func(w informer.WatchStatus) bool {
		return w.Stale
	})
	becameStale := s.isStale && !wasStale
	if onStale := s.follower.options.OnStale; becameStale && onStale != nil {
		onStale(displayName(s.kind))
	}
}

// reportPresence prints one notice for all watches when a kind with
// Selection.Optional is missing or has appeared. It returns the watches that
// still need to be reported: a missing optional kind is not a failure, so those
// that miss it are removed from the slice. s.mu must be held.
func (s *stream) reportPresence(watches []informer.WatchStatus) []informer.WatchStatus {
	missesKind := func(w informer.WatchStatus) bool {
		return w.Reason != nil && w.Reason.Type == watcherr.NotFound
	}
	isWatching := func(w informer.WatchStatus) bool {
		return w.Phase == reflector.PhaseWatching && w.Reason == nil
	}

	// The watches notice a change one after the other. To keep the notices from
	// alternating, the kind counts as back only when no watch misses it and at
	// least one works.
	isMissing := slices.ContainsFunc(watches, missesKind)
	isServed := !isMissing && slices.ContainsFunc(watches, isWatching)
	switch {
	case isMissing && !s.isMissing:
		s.isMissing = true
		s.follower.printNotice(text.OptionalKindMissing, "kind", s.kind.String())
	case isServed && s.isMissing:
		s.isMissing = false
		s.follower.printNotice(text.KindAppeared, "kind", s.kind.String())
	}
	return slices.DeleteFunc(watches, missesKind)
}

// reportWatch prints the notices for the state of one watch. If the watch has
// failed and is not to be retried, it ends the Follower instead. s.mu must be
// held.
func (s *stream) reportWatch(reporter *connectionReporter, status reflector.Status) {
	if status.Synced && !s.kind.Watchable {
		return // the list is all that this kind offers
	}

	isForbidden := status.Reason != nil && status.Reason.Type == watcherr.Forbidden

	// A command that needs only the existing objects has them all by now, so it
	// does not matter that the watch is forbidden.
	mayOnlyList := isForbidden && status.Synced && isAboutWatch(status.Reason)
	if mayOnlyList && s.follower.options.ListsSuffice {
		return
	}

	// A namespace that may be skipped does not end the Follower. It gets a notice
	// instead, and its watch keeps trying.
	isSkipped := isForbidden && reporter.isPerNamespace && s.maySkipNamespace()
	isFinal := isPermanent(status, s.follower.options.NoWait) || s.shouldGiveUp(status)
	if isFinal && !isSkipped {
		refused := &RefusedError{Err: status.Reason}
		if isForbidden {
			refused.Check = reporter.permissionCheckCommand(status.Reason)
		}
		s.cancel(refused)
		return
	}

	for _, line := range reporter.update(status) {
		s.follower.options.Say(text.Printable(line))
	}
}

// maySkipNamespace reports whether the stream may go on without a forbidden
// namespace. The options must allow that, and the informer must be synced or
// have another namespace that it may still be able to list.
func (s *stream) maySkipNamespace() bool {
	if !s.follower.options.SkipForbiddenNamespaces {
		return false
	}
	return chans.IsClosed(s.informer.Synced()) || !s.informer.CannotListAnyPart()
}

// shouldGiveUp reports whether the first list has failed as often as
// Options.Tries allows.
func (s *stream) shouldGiveUp(status reflector.Status) bool {
	limit := s.follower.options.Tries
	isFirstListFailing := !status.Synced && status.Reason != nil
	isAtLimit := limit > 0 && status.Failures >= limit
	return isFirstListFailing && isAtLimit
}

// isPermanent reports whether a watch is waiting to retry after an error for
// which the command should fail instead. noWait is Options.NoWait.
func isPermanent(status reflector.Status, noWait bool) bool {
	if status.Phase != reflector.PhaseWaiting || status.Reason == nil {
		return false
	}
	switch status.Reason.Type {
	case watcherr.Forbidden, watcherr.NotFound:
		// Somebody may yet grant the permission or install the CRD.
		return noWait
	case watcherr.Unauthorized:
		// Credentials that have worked before may be renewed.
		return noWait || !status.Synced
	case watcherr.Invalid:
		// A request that has never worked is a mistake, such as a bad selector.
		return !status.Synced
	}
	return false
}

// reportBadObject prints a notice about an object that could not be read.
func (s *stream) reportBadObject(bad *watcherr.Error) {
	s.follower.printNotice(text.ObjectSkipped, "kind", s.kind.GVK.Kind, "reason", bad.Error())
	if onSkipped := s.follower.options.OnSkipped; onSkipped != nil {
		onSkipped()
	}
}
