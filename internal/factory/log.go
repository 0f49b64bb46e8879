package factory

import (
	"context"
	"errors"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/loglimit"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/kube"
)

// This file tells the user why an informer does not work. A failing watch is
// retried forever, so a reason is logged when it is new, and not at every try.

// slowFirstList is the time after which the log mentions a first list that has
// not ended.
const slowFirstList = 10 * time.Second

// logProblems logs the failures of the informer's watches, and a first list
// that is slow, until ctx ends.
func (s *Shared) logProblems(ctx context.Context) {
	logs := map[string]*failureLog{} // by the namespace of the watch
	slow := time.After(slowFirstList)
	for ctx.Err() == nil {
		logs = s.logWatches(logs)
		select {
		case <-s.statusChanged:
		case <-ctx.Done():
		case <-slow:
			s.logSlowStart()
		}
	}
}

// logSlowStart says what an informer is waiting for, unless it is synced or failing.
// A failure is for logWatches to report.
func (s *Shared) logSlowStart() {
	switch status := s.Informer.Status(); {
	case status.Reflector.Synced:
	case status.IsScopeUnset:
		s.factory.log.Warn(scope.WaitingForSet, "watch", s.Source.Name())
	case status.Reflector.Reason == nil:
		s.factory.log.Info("still waiting for the first list",
			"watch", s.Source.Name(), "phase", status.Reflector.Phase)
	}
}

// logWatches logs what has changed for each watch of the informer, which may
// have one for each namespace. before is the result of the previous call. The
// result has a failureLog for each watch that is failing now, so a watch that
// recovers and fails again starts with a new one.
func (s *Shared) logWatches(before map[string]*failureLog) map[string]*failureLog {
	logs := map[string]*failureLog{}
	for at, w := range s.Informer.Watches() {
		log := before[w.Namespace]
		if w.Reason == nil {
			if log != nil {
				log.reportRecovery()
			}
			continue
		}

		if log == nil {
			log = &failureLog{factory: s.factory, watch: s.Source.NameIn(w.Namespace), hasSynced: w.Synced}
		}
		logs[w.Namespace] = log

		if s.id.options.Optional && w.Reason.Type == watcherr.NotFound {
			// A kind is missing in all namespaces alike, so the first speaks for them.
			if at == 0 {
				log.reportMissing()
			}
		} else if !isExpectedFailure(w.Status) {
			log.reportFailure(w.Reason)
		}

		isKindGone := errors.Is(w.Reason, protocol.ErrKindGone) && !s.id.options.Optional
		if isKindGone && !s.id.options.AllowStale && s.Informer.Store().Len() > 0 {
			log.reportLeftovers()
		}

		// The informer goes on without an optional kind that is missing or
		// forbidden. No reader waits for such a cache, so its staleness needs no
		// warning.
		isDispensable := w.Unavailable && s.id.options.Optional
		if w.Stale && !isDispensable {
			log.reportStale(w.Status, s.id.options.AllowStale)
		}
	}
	return logs
}

// quietFailures is the number of failures in a row that are not worth a
// warning, because healthy servers refuse single requests too. It applies to
// the errors of isExpectedFailure, and to the lists in confirm.go.
const quietFailures = 2

// isExpectedFailure reports whether a watch fails in a way that also happens
// with a healthy server, and has not done so more than quietFailures times in a
// row. A resourceVersion may expire, and a server whose watch cache is starting
// answers "too many requests". s.Reason must not be nil.
func isExpectedFailure(s reflector.Status) bool {
	transient := s.Reason.Type == watcherr.Expired || s.Reason.Type == watcherr.TooManyRequests
	return transient && s.Failures <= quietFailures
}

// failureLog logs each new reason why a watch fails, and its recovery.
type failureLog struct {
	factory *Factory
	watch   string // the name of the watch
	reason  string // the reason that was logged last; "" if none, or after a recovery

	// hasSynced says that the watch was synced when it began to fail.
	hasSynced bool
	// hasLoggedStale is set once the log has said that the cache is stale.
	hasLoggedStale bool
}

// admit counts a warning against a limit, and returns true if it may be logged.
func (l *failureLog) admit(limit *loglimit.Limit) bool {
	isAdmitted := limit.Admit()
	if !isAdmitted {
		limit.Explain(l.factory.log.Warn)
	}
	return isAdmitted
}

// reportStale logs once that a watch has failed for so long that its cache is
// out of date. allowsStale is the informer's option AllowStale.
func (l *failureLog) reportStale(status reflector.Status, allowsStale bool) {
	if l.hasLoggedStale || !l.admit(l.factory.staleCaches) {
		return
	}
	l.hasLoggedStale = true
	l.reason = status.Reason.Error()

	message := "cache is stale; its readers wait until the watch works again"
	if allowsStale {
		message = "cache is stale; its readers get old objects, because AllowStale is set"
	}
	l.factory.log.Warn(message, "watch", l.watch, "reason", l.reason, "hint", status.StaleHint())
}

// reportLeftovers logs once that the server denies a kind of which the cache still
// has objects.
func (l *failureLog) reportLeftovers() {
	if l.hasLoggedStale || !l.admit(l.factory.staleCaches) {
		return
	}
	l.hasLoggedStale = true
	l.factory.log.Warn("the server lacks a kind whose objects were not seen deleted; "+
		"they read as last known until it is back", "watch", l.watch, "hint", "install the CRD again")
}

// reportFailure logs a failure, unless its reason is the same as last time.
func (l *failureLog) reportFailure(err error) {
	if err.Error() == l.reason {
		return
	}

	// Whoever deploys a program wants to see all missing permissions and CRDs at
	// once.
	hint := hintFor(err)
	isSetupMistake := hint != "" && !l.hasSynced
	if !isSetupMistake && !l.admit(l.factory.failures) {
		return
	}
	l.reason = err.Error()

	attributes := []any{"watch", l.watch, "reason", l.reason}
	if hint != "" {
		attributes = append(attributes, "hint", hint)
	}
	l.factory.log.Warn("watch failed, retrying", attributes...)
}

// hintFor says what to do about the failure of a watch. It returns "" if
// waiting may be enough.
func hintFor(err error) string {
	reason, _ := errors.AsType[*watcherr.Error](err)
	_, isMissing := errors.AsType[*kube.NoKindError](err)
	switch {
	case isMissing, reason != nil && reason.Type == watcherr.NotFound:
		return "compare group, version and kind with kubectl api-resources; " +
			"if they are right, install the CRD, or mark a related Watch as Optional"
	case reason == nil:
		return ""
	case reason.Type == watcherr.Forbidden:
		return "grant the verbs list and watch on this resource by RBAC"
	case reason.Type == watcherr.BadObject:
		return "repair or delete the unreadable object; until then, " +
			"lists and reads of absent objects wait, unless AllowStale is set"
	case reason.Type == watcherr.Unauthorized:
		return "the server does not accept the credentials; renew the token or the kubeconfig"
	}
	return ""
}

// reportMissing logs once that the server lacks an optional kind. That is not a
// failure.
func (l *failureLog) reportMissing() {
	if l.reason != informer.ErrKindMissing.Error() {
		l.reason = informer.ErrKindMissing.Error()
		l.factory.log.Info("optional kind is missing, going on without it", "watch", l.watch)
	}
}

// reportRecovery logs that the watch works again, if a problem was logged before.
func (l *failureLog) reportRecovery() {
	if l.reason != "" {
		l.reason = ""
		l.factory.log.Info("watch recovered", "watch", l.watch)
	}
}

// logOverdueWrite logs that the cache may have shown a state that its server never had.
func (s *Shared) logOverdueWrite() {
	s.factory.log.Warn("watch has not delivered a write for minutes, listing again",
		"watch", s.Source.Name(), "hint", informer.OverdueWriteHint)
}

// logPanic logs the panic of an event handler.
func (f *Factory) logPanic(p *informer.PanicError) {
	f.log.Error("handler panicked", "error", p,
		"hint", "it gets later events, but not this one again", "stack", string(p.Stack))
}
