package follow

import (
	"cmp"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// connectionReporter decides which states of a connection are printed: the first
// failure, each failure for another kind of reason, and the recovery. Retries
// are not printed.
type connectionReporter struct {
	kind      kube.Kind
	namespace string
	isPart    bool // the namespace is one of a scope
	lang      text.Lang

	// troubles holds each failureReason.kind that has been printed since the
	// first failure. It is nil while the connection works.
	troubles map[string]bool
}

// nextNotice records a new state of the watch, and returns the lines to print
// for it, if any.
func (l *connectionReporter) nextNotice(status reflector.Status) []string {
	switch {
	case status.Reason == nil:
		if l.troubles == nil || status.Phase == reflector.PhaseStopped {
			return nil
		}
		l.troubles = nil
		return []string{l.lang.Say(text.Connected, "kind", l.name())}
	case !interruptsEvents(status), status.Reason.Type == watch.ErrorBadObject:
		// Bad objects have their own notice; see stream.reportBadObject.
		return nil
	case status.Reason.Type == watch.ErrorExpired && l.kind.GVK.Kind == "Event":
		// Watches of Events get no bookmarks, so it is normal that a quiet one
		// expires.
		return nil
	}

	why := reasonOf(status.Reason, l.lang)
	if l.troubles[why.kind] {
		return nil
	}
	if l.troubles == nil {
		l.troubles = map[string]bool{}
	}
	l.troubles[why.kind] = true

	line := l.lang.Say(troubles[status.Reason.Type], "kind", l.name(), "reason", why.message)
	return []string{line, l.lang.Say(text.Try, "command", l.hint(status.Reason, why))}
}

// hint says what to do about a failure.
func (l *connectionReporter) hint(err *watch.Error, why failureReason) string {
	switch {
	case err.Type == watch.ErrorForbidden:
		return l.permissionCheckCommand(err)
	case err.Type == watch.ErrorUnauthorized:
		return l.lang.Say(text.TryLogin)
	case err.Type == watch.ErrorNotFound:
		return l.lang.Say(text.TryInstallCRD)
	case why.unreachable:
		return l.lang.Say(text.TryClusterInfo)
	}
	return l.lang.Say(text.TryServerHealth)
}

// name returns the name of the watch in a line.
func (l *connectionReporter) name() string {
	// Of an optional kind, only the resource may be known.
	name := cmp.Or(l.kind.GVK.Kind, l.kind.String())
	if l.isPart {
		return l.lang.Say(text.KindInNamespace, "kind", name, "namespace", l.namespace)
	}
	return name
}

// interruptsEvents reports whether a failure interrupts events or makes
// everything be listed again. Other failures are handled at once, such as a
// server without streaming lists.
func interruptsEvents(status reflector.Status) bool {
	return status.Phase == reflector.PhaseWatching || status.Phase == reflector.PhaseWaiting ||
		status.Reason.Type == watch.ErrorExpired
}

// troubles holds the message for each type of error.
var troubles = map[watch.ErrorType]text.Message{
	watch.ErrorUnavailable:     text.ConnectionLost,
	watch.ErrorExpired:         text.Expired,
	watch.ErrorTooLargeVersion: text.Expired,
	watch.ErrorTooManyRequests: text.Throttled,
	watch.ErrorUnauthorized:    text.Unauthorized,
	watch.ErrorForbidden:       text.Forbidden,
	watch.ErrorNotFound:        text.KindGone,
	watch.ErrorInvalid:         text.OtherFailure,
	watch.ErrorMalformed:       text.Malformed,
}

// permissionCheckCommand returns the command that checks the missing permission.
// Listing and watching are separate permissions, and the server's message names
// the missing one.
func (l *connectionReporter) permissionCheckCommand(reason *watch.Error) string {
	verb := "list"
	if isAboutWatch(reason) {
		verb = "watch"
	}
	return l.lang.Say(text.CanI,
		"verb", verb, "resource", l.kind.String(), "scope", l.namespaceFlags())
}

// isAboutWatch reports whether the server's refusal names the verb watch.
func isAboutWatch(reason *watch.Error) bool {
	return strings.Contains(reason.Message, "cannot watch ")
}

// namespaceFlags returns kubectl's flags for the namespace.
func (l *connectionReporter) namespaceFlags() string {
	switch {
	case !l.kind.Namespaced:
		return ""
	case l.namespace == "":
		return " -A"
	}
	return " -n " + l.namespace
}
