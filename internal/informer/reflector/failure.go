package reflector

import (
	"errors"
	"syscall"
	"time"

	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// These HTTP status codes are repeated here, because the machine must not import
// the network's packages.
const (
	statusInternalServerError = 500
	statusServiceUnavailable  = 503
)

// This file is the part of the machine that recovers from a failed request. A
// failed list is tried again, in a simpler form if that may help: LIST instead
// of a streaming list, or one response instead of pages. A broken watch resumes
// where it stopped, unless the server refuses that version, which takes a list.
// backoff.go computes the pauses in between.

// handleFailure decides which request follows a failed one, and when.
func (m *machine) handleFailure(err *watch.Error, now time.Time, out *effects) {
	switch {
	case m.phase == PhaseWatching:
		m.handleWatchFailure(err, now, out)
	case m.phase == PhaseChecking && !isKindGone(err):
		m.handleCheckFailure(err, now, out)
	case m.needsListFallback(err):
		// Only a refusal of the parameters rules streaming lists out for good.
		m.noStream = err.Type == watch.ErrorInvalid
		m.openList(now, out)
	case m.needsUnpagedList(err):
		m.listUnpaged(now, out)
	case versionRefused(err.Type) && m.list.minVersion != "":
		// A consistent read names no version that the server could refuse.
		m.consistent = true
		m.openNextRequest(now, out)
	case err.Type == watch.ErrorNotFound:
		m.handleMissingKind(err, now, out)
	case err.Type == watch.ErrorForbidden:
		m.suspendAfterGrace(err, now, out)
		m.retryList(err, out)
	case err.Code == statusServiceUnavailable, m.isFirstListBroken(err):
		// 503 is the answer for a kind whose aggregated server is down.
		m.suspendIfOptional(err, out)
		m.retryList(err, out)
	default:
		m.retryList(err, out)
	}
}

// handleMissingKind lists again after the backoff. The sink keeps its objects,
// because a server that is starting answers "not found" too.
func (m *machine) handleMissingKind(err *watch.Error, now time.Time, out *effects) {
	m.graceEnd = time.Time{}
	m.wasMissing = true
	m.suspendIfOptional(err, out)

	// Skip the streaming list, so that each try costs only one request.
	m.list.skipStreaming = true
	m.consistent = true
	m.nextListAt = now
	m.backOff(0, out)
}

// retryList chooses the form of the next try of a failed list, and pauses.
func (m *machine) retryList(err *watch.Error, out *effects) {
	// The retry starts from the beginning, and might fail at a later page again.
	if isLaterPage := m.list.token != ""; isLaterPage {
		m.list.unpaged = true
	}

	// The server's cache may still answer while etcd does not.
	isFirstList := m.phase == PhaseListing && !m.synced
	mayBeEtcd := m.list.minVersion == "" && isServerError(err)
	m.list.allowCached = isFirstList && mayBeEtcd

	m.list.skipStreaming = m.list.allowCached || m.retriesWithoutStreaming(err)
	m.retryAfterFailure(err, out)
}

// retriesWithoutStreaming reports whether the retry of a failed list is a LIST.
// After a single 429 it is not, because that costs an overloaded server more
// than a streaming list.
func (m *machine) retriesWithoutStreaming(err *watch.Error) bool {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		// The server never got the request, so its form was not the cause.
		return false
	case m.phase != PhaseStreaming:
		return allowsEarlyRetry(err)
	}
	return err.Type != watch.ErrorTooManyRequests || m.failures > 0
}

// suspendIfOptional lets the users of an optional kind go on without it.
func (m *machine) suspendIfOptional(err *watch.Error, out *effects) {
	if m.isOptionalFor(err) {
		m.synced = true
		m.consistent = true
		out.add(effect{kind: suspend, err: err})
	}
}

// suspendAfterGrace is suspendIfOptional for a forbidden list: see
// Options.ForbiddenGrace.
func (m *machine) suspendAfterGrace(err *watch.Error, now time.Time, out *effects) {
	// The first forbidden list starts the grace period. Before the first sync that
	// period is empty.
	if m.graceEnd.IsZero() {
		m.graceEnd = now
		if m.synced {
			m.graceEnd = now.Add(m.settings.forbiddenGrace)
		}
	}

	// If a kind was missing, and now its list is forbidden but discovery is not,
	// the kind has just been installed. No grace period applies then.
	hasAppeared := m.wasMissing && !errors.Is(err, protocol.ErrDiscovery)
	if hasAppeared || !now.Before(m.graceEnd) {
		m.suspendIfOptional(err, out)
	}
}

// isOptionalFor reports whether the users of the kind go on if it is
// unavailable for this reason.
func (m *machine) isOptionalFor(err *watch.Error) bool {
	if m.settings.onlyForbidden && err.Type != watch.ErrorForbidden {
		return m.isFirstListBroken(err)
	}
	return m.settings.optional
}

// isFirstListBroken reports whether, with Options.Dispensable, the first list
// has failed with a 5xx, and the fallback to resourceVersion=0 has failed too
// or is not allowed.
func (m *machine) isFirstListBroken(err *watch.Error) bool {
	if !m.settings.dispensable || !m.listedAt.IsZero() {
		return false
	}
	hasNoFallbackLeft := m.consistent || m.list.minVersion == "0"
	return isServerError(err) && hasNoFallbackLeft
}

// hasFallbackRequest reports whether another request takes the place of the
// failed one. Only the failure of that request is reported.
func (m *machine) hasFallbackRequest(err *watch.Error, now time.Time) bool {
	if m.phase == PhaseChecking || m.proof.isRunning() {
		return !isKindGone(err)
	}

	return m.needsListFallback(err) || m.needsUnpagedList(err) || m.isHealthyWatchCut(err, now)
}

// needsUnpagedList reports whether err ends a list after its first page, and a
// list without pages follows at once.
func (m *machine) needsUnpagedList(err *watch.Error) bool {
	if m.phase != PhaseListing || m.list.token == "" {
		return false
	}
	return !m.list.unpaged && !asksForPause(err)
}

// isHealthyWatchCut reports whether a watch that worked lost its connection
// without an error from the server, as when a proxy cuts it.
func (m *machine) isHealthyWatchCut(err *watch.Error, now time.Time) bool {
	isConnectionFailure := err.Type == watch.ErrorUnavailable && err.Code == 0
	return isConnectionFailure && m.watchEndIsNormal(now)
}

// needsListFallback reports whether err ends a streaming list, and LIST follows
// at once. Servers refuse streaming lists with all kinds of errors, so only the
// LIST's failure is reported.
func (m *machine) needsListFallback(err *watch.Error) bool {
	switch {
	case m.phase != PhaseStreaming, errors.Is(err, syscall.ECONNREFUSED):
		return false
	case err.Type == watch.ErrorExpired, err.Type == watch.ErrorTooLargeVersion:
		// If the request has named a version, that is the cause, and a LIST would
		// fail in the same way.
		return m.list.minVersion == ""
	}

	return !asksForPause(err)
}

// versionRefused reports whether the server refused the requested resourceVersion.
func versionRefused(kind watch.ErrorType) bool {
	return kind == watch.ErrorExpired ||
		kind == watch.ErrorTooLargeVersion ||
		kind == watch.ErrorInvalid
}

// handleWatchFailure handles a watch that broke or could not be opened. If the
// server refuses the version, a list follows. Earlier failures do not make its
// pause longer, because the server works.
func (m *machine) handleWatchFailure(err *watch.Error, now time.Time, out *effects) {
	// Any outage may be a restore from a backup.
	if errors.Is(err, syscall.ECONNREFUSED) {
		m.wasUnreachable = true
	}
	if err.Type == watch.ErrorUnavailable && m.answeredAt.IsZero() {
		m.mayHaveDiverged = true
	}

	isMissingOrForbidden := err.Type == watch.ErrorNotFound || err.Type == watch.ErrorForbidden
	switch {
	case versionRefused(err.Type):
		// A list accepts an expired version as its minimum, but not one that is
		// invalid or too large.
		if err.Type != watch.ErrorExpired {
			m.consistent = true
		}
		m.scheduleRelist(now, m.settings.backoff)
		m.openAfter(max(m.nextListAt.Sub(now), capRetryAfter(err.RetryAfter)), now, out)
	case m.isOptionalFor(err) && isMissingOrForbidden:
		// Readers must soon learn that the optional kind is unavailable, which takes
		// a list.
		m.consistent = true
		m.scheduleRelist(now, m.settings.backoff)
		m.openAfter(m.nextListAt.Sub(now), now, out)
	case err.Type == watch.ErrorNotFound:
		// A list shows whether the kind is gone.
		m.consistent = true
		m.scheduleRelist(now, m.settings.backoff)
		m.backOff(max(m.nextListAt.Sub(now), err.RetryAfter), out)
	default:
		m.reopenAfterWatch(err, now, out)
	}
}

// reopenAfterWatch makes the request after a watch: at once if the watch was
// healthy, else after a pause. If a list is planned for later, it may come
// earlier now.
func (m *machine) reopenAfterWatch(err *watch.Error, now time.Time, out *effects) {
	healthy := m.watchWasHealthy(now) || m.isHealthyWatchCut(err, now)
	if healthy {
		m.resetFailures()
	}

	if m.isWatchLost(err, now) {
		m.polling = true
		healthy = false
	}
	listsAfterEachWatch := m.polling || m.listHadNoVersion()
	if listsAfterEachWatch || !m.nextListAt.IsZero() {
		m.scheduleRelist(now, m.settings.backoff)
	}

	switch {
	case healthy:
		// Silence adds up across watches, until it causes a version check.
		if !m.hasDelivered {
			m.silence += now.Sub(m.answeredAt)
		}
		if m.listHadNoVersion() {
			m.nextListAt = now
		}
		m.openAfter(capRetryAfter(err.RetryAfter), now, out)
	case listsAfterEachWatch:
		m.backOff(max(m.nextListAt.Sub(now), err.RetryAfter), out)
	case m.settings.customSource:
		m.retryAfterFailure(err, out)
	default:
		m.retryWatchOrCheck(err, now, out)
	}
}

// isWatchLost reports whether, with Options.LikeClientGo, a list must follow a
// watch that ended with err. That is so if client-go would list, and a new
// watch is not certain to bring what this one missed.
func (m *machine) isWatchLost(err *watch.Error, now time.Time) bool {
	// An API server replays all changes since a real version, so the next watch
	// misses nothing. The remaining cases follow client-go, which lists after a
	// very short watch without events, and after any error but a 429 or a refused
	// connection.
	hasHistory := m.hasVersion() && !m.settings.customSource
	switch {
	case !m.settings.likeClientGo, hasHistory:
		return false
	case err == errEnded, err == errSilent:
		return !m.hasDelivered && !m.watchEndIsNormal(now)
	}
	return err.Type != watch.ErrorTooManyRequests && !errors.Is(err, syscall.ECONNREFUSED)
}

// checkInterval is how long watches may fail before the machine checks whether
// lists work. It leaves time for a list before the sink is stale.
const checkInterval = 15 * time.Second

// retryWatchOrCheck follows a watch that failed at once. If that repeats, a
// check (a list of one object) shows whether lists can take its place.
func (m *machine) retryWatchOrCheck(err *watch.Error, now time.Time, out *effects) {
	if m.uncheckedSince.IsZero() {
		m.uncheckedSince = now
	}

	// Transient failures get some time to pass. Others lead to a check as soon as
	// they repeat.
	isCheckDue := now.Sub(m.uncheckedSince) >= checkInterval
	if !m.hasDelivered && !m.isTransient(err) {
		m.refusals++
		isCheckDue = m.refusals > 1
	}

	// A server that refuses connections would refuse that of a check too.
	if !isCheckDue || errors.Is(err, syscall.ECONNREFUSED) {
		m.retryAfterFailure(err, out)
		return
	}

	m.uncheckedSince = now
	m.watchFailure = err

	// After a passing fault, client-go only retries the watch, so LikeClientGo
	// must not wait for a slow check. Other sinks need lists before they are stale.
	limit := checkTimeout
	if m.settings.likeClientGo && !m.isWatchRefused() {
		limit = checkHeadStart
	}
	m.openVersionCheck(limit, now, out)
}

// isTransient reports whether the next watch is likely to succeed.
func (m *machine) isTransient(err *watch.Error) bool {
	switch {
	case err.Type == watch.ErrorTooManyRequests, err.Type == watch.ErrorUnauthorized:
		return true
	case err.RetryAfter > 0, errors.Is(err, syscall.ECONNREFUSED):
		return true
	}
	return allowsEarlyRetry(err) && m.retries < quickRetries
}

// asksForPause reports whether the server wants no further request right now.
func asksForPause(err *watch.Error) bool {
	return err.Type == watch.ErrorTooManyRequests || err.RetryAfter != 0
}

func isServerError(err *watch.Error) bool { return err.Code >= statusInternalServerError }

// isKindMissing reports whether the server answered "not found".
func isKindMissing(err *watch.Error) bool { return err != nil && err.Type == watch.ErrorNotFound }

// isKindGone reports whether discovery also confirmed that the kind is missing.
func isKindGone(err *watch.Error) bool { return err != nil && errors.Is(err, protocol.ErrKindGone) }
