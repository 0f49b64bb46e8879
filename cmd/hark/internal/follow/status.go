package follow

import (
	"cmp"
	"slices"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/watch"
)

// handleStatus is called whenever one of the stream's watches changes its
// state. It looks at all of them, and for each either does nothing, prints a
// notice, or ends the Follower because a retry cannot help.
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
				kind:        s.source.Kind(),
				namespace:   cmp.Or(w.Namespace, s.source.Options().Namespace),
				isOneOfMany: w.Namespace != "",
				lang:        s.follower.options.Lang,
			}
		}
		reporters[w.Namespace] = reporter
		s.reportWatch(reporter, w.Status)
	}
	s.reporters = reporters
}

// handleStale calls Options.OnStale when the first of the watches becomes stale.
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

// reportPresence prints one notice for all watches when an optional kind is
// missing or has appeared. A missing optional kind is not a failure, so the
// watches that report it are left out of the result. s.mu must be held.
func (s *stream) reportPresence(watches []informer.WatchStatus) []informer.WatchStatus {
	missesKind := func(w informer.WatchStatus) bool {
		return w.Reason != nil && w.Reason.Type == watch.ErrorNotFound
	}
	isWatching := func(w informer.WatchStatus) bool {
		return w.Phase == reflector.PhaseWatching && w.Reason == nil
	}

	// The watches notice a change one after the other. The kind counts as back
	// only when none misses it and one works. Until then the last notice stands.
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

// reportWatch reports the state of one watch, and ends the Follower if the server
// refuses a request and a retry cannot help. s.mu must be held.
func (s *stream) reportWatch(reporter *connectionReporter, status reflector.Status) {
	if status.Synced && !s.kind.Watchable {
		return // the list is all that this kind offers
	}

	isForbidden := status.Reason != nil && status.Reason.Type == watch.ErrorForbidden

	// A command that needs only the existing objects has them all by now, so it
	// does not matter that the watch is forbidden.
	mayOnlyList := isForbidden && status.Synced && isAboutWatch(status.Reason)
	if mayOnlyList && s.follower.options.ListsSuffice {
		return
	}

	// A namespace that may be skipped does not end the Follower. It gets a notice
	// instead, and its watch keeps trying.
	isSkipped := isForbidden && reporter.isOneOfMany && s.maySkipNamespace()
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

// shouldGiveUp reports whether the first list has failed too often.
func (s *stream) shouldGiveUp(status reflector.Status) bool {
	limit := s.follower.options.Tries
	isFirstListFailing := !status.Synced && status.Reason != nil
	isAtLimit := limit > 0 && status.Failures >= limit
	return isFirstListFailing && isAtLimit
}

// isPermanent reports whether a watch waits after an error that is not worth a
// retry. An invalid request or invalid credentials are permanent only before
// the first list; credentials that worked once may be renewed. With noWait, a
// missing permission or resource and invalid credentials are always permanent.
func isPermanent(status reflector.Status, noWait bool) bool {
	if status.Phase != reflector.PhaseWaiting || status.Reason == nil {
		return false
	}
	switch status.Reason.Type {
	case watch.ErrorForbidden, watch.ErrorNotFound:
		return noWait
	case watch.ErrorUnauthorized:
		return noWait || !status.Synced
	case watch.ErrorInvalid:
		return !status.Synced
	}
	return false
}

// reportBadObject prints a notice about an object that could not be read.
func (s *stream) reportBadObject(bad *watch.Error) {
	s.follower.printNotice(text.ObjectSkipped, "kind", s.kind.GVK.Kind, "reason", bad.Error())
}
