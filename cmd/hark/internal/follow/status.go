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

// handleStatus handles a new state of any watch.
func (s *stream) handleStatus(reflector.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()

	watches := s.informer.Watches()
	if s.source.Options().Optional {
		watches = s.reportPresence(watches)
	}

	// Building a new map drops the reporters of watches that have ended.
	links := make(map[string]*connectionReporter, len(watches))
	for _, w := range watches {
		link := s.links[w.Namespace]
		if link == nil {
			link = &connectionReporter{
				kind:      s.source.Kind(),
				namespace: cmp.Or(w.Namespace, s.source.Options().Namespace),
				isPart:    w.Namespace != "",
				lang:      s.follower.options.Lang,
			}
		}
		links[w.Namespace] = link
		s.reportWatch(link, w.Status)
	}
	s.links = links
}

// handleStale calls Options.OnStale when the first of the watches becomes stale.
func (s *stream) handleStale() {
	s.mu.Lock()
	defer s.mu.Unlock()

	wasStale := s.isStale
	s.isStale = slices.ContainsFunc(s.informer.Watches(), func(w informer.WatchStatus) bool {
		return w.Stale
	})
	if onStale := s.follower.options.OnStale; s.isStale && !wasStale && onStale != nil {
		onStale(cmp.Or(s.kind.GVK.Kind, s.kind.String()))
	}
}

// reportPresence prints one notice for all watches when an optional kind is
// missing or has appeared. A missing optional kind is not a failure, so the
// watches that report it are left out of the result.
func (s *stream) reportPresence(watches []informer.WatchStatus) []informer.WatchStatus {
	missesKind := func(w informer.WatchStatus) bool {
		return w.Reason != nil && w.Reason.Type == watch.ErrorNotFound
	}
	isWatching := func(w informer.WatchStatus) bool {
		return w.Phase == reflector.PhaseWatching && w.Reason == nil
	}

	isMissing := slices.ContainsFunc(watches, missesKind)
	switch {
	case isMissing && !s.isMissing:
		s.isMissing = true
		s.follower.printNotice(text.OptionalMissing, "kind", s.kind.String())
	case !isMissing && s.isMissing && slices.ContainsFunc(watches, isWatching):
		s.isMissing = false
		s.follower.printNotice(text.KindAppeared, "kind", s.kind.String())
	}
	return slices.DeleteFunc(watches, missesKind)
}

// reportWatch reports the state of one watch, and ends the Follower if the server
// refuses a request and a retry cannot help.
func (s *stream) reportWatch(link *connectionReporter, status reflector.Status) {
	if status.Synced && !s.kind.Watchable {
		return // the list is all that this kind offers
	}

	isForbidden := status.Reason != nil && status.Reason.Type == watch.ErrorForbidden
	mayOnlyList := isForbidden && status.Synced && isAboutWatch(status.Reason)
	if mayOnlyList && s.follower.options.ListsSuffice {
		return
	}

	isSkipped := isForbidden && link.isPart && s.follower.options.SkipForbiddenNamespaces &&
		s.mayListAnything()
	isFinal := isPermanent(status, s.follower.options.NoWait) || s.shouldGiveUp(status)
	if isFinal && !isSkipped {
		refused := &RefusedError{Err: status.Reason}
		if isForbidden {
			refused.Check = link.permissionCheckCommand(status.Reason)
		}
		s.cancel(refused)
		return
	}

	for _, line := range link.nextNotice(status) {
		s.follower.options.Say(text.Printable(line))
	}
}

// mayListAnything reports whether the informer is synced, or may still become so
// without the server changing its answers.
func (s *stream) mayListAnything() bool {
	return chans.IsClosed(s.informer.Synced()) || !s.informer.CannotListAnyPart()
}

// shouldGiveUp reports whether the first list has failed too often.
func (s *stream) shouldGiveUp(status reflector.Status) bool {
	limit := s.follower.options.Tries
	return limit > 0 && !status.Synced && status.Reason != nil && status.Failures >= limit
}

// isPermanent reports whether a retry cannot help after this error of a first
// request: the request itself is invalid, or the credentials are. Credentials of
// a watch that has worked may be renewed. With NoWait a missing permission or
// resource is final too.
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

func (s *stream) reportBadObject(bad *watch.Error) {
	s.follower.printNotice(text.BadObject, "kind", s.kind.GVK.Kind, "reason", bad.Error())
}
