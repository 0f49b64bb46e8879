package follow

import (
	"cmp"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/kube"
)

// connectionReporter turns the states of one watch into notices for the user. A
// failing watch is retried again and again, and a line for each retry would
// flood the terminal. So the reporter prints only the first failure of an
// outage, each later failure of another category, and the recovery.
//
// It is not safe for concurrent use; the stream that owns it holds stream.mu.
type connectionReporter struct {
	kind         kube.Kind
	namespace    string // "" for all namespaces
	lang         text.Lang
	kubectlFlags string                      // from Options
	pluginHint   func(failure string) string // from Options; may be nil
	// isPerNamespace is true if the informer has a separate watch for each of its
	// namespaces. Notices then name the namespace.
	isPerNamespace bool

	// reported holds each failureReason.category that was printed during the
	// current outage. It is nil while the connection works.
	reported map[string]bool
}

// update records a new state of the watch, and returns the lines to print
// for it, if any.
func (r *connectionReporter) update(status reflector.Status) []string {
	switch {
	case status.Reason == nil:
		// Nothing is wrong. That is news only after a printed failure, and a watch
		// that was merely stopped has not recovered.
		if r.reported == nil || status.Phase == reflector.PhaseStopped {
			return nil
		}
		r.reported = nil
		return []string{r.lang.Say(text.WatchReconnected, "kind", r.name())}
	case !interruptsEvents(status):
		return nil
	case status.Reason.Type == watcherr.BadObject:
		// Bad objects have their own notice; see stream.reportBadObject.
		return nil
	case status.Reason.Type == watcherr.Expired && isBuiltInEvent(r.kind):
		// Watches of Events get no bookmarks, so it is normal that a quiet one
		// expires.
		return nil
	}

	why := r.reason(status.Reason)
	if r.reported[why.category] {
		return nil
	}
	if r.reported == nil {
		r.reported = map[string]bool{}
	}
	r.reported[why.category] = true

	line := r.lang.Say(failureMessages[status.Reason.Type], "kind", r.name(), "reason", why.message)
	return []string{line, r.lang.Say(text.HintLine, "command", r.hint(status.Reason, why))}
}

// reason is like reasonOf, but also recognizes a failure of the credential plugin.
func (r *connectionReporter) reason(err *watcherr.Error) failureReason {
	isAnswered := err.Code != 0
	if r.pluginHint == nil || isAnswered {
		return reasonOf(err, r.lang)
	}
	hint := r.pluginHint(err.Error())
	if hint == "" {
		return reasonOf(err, r.lang)
	}

	// client-go's text for a missing plugin has several lines.
	message := strings.Join(strings.Fields(err.Error()), " ")
	return failureReason{message: message, category: "plugin", pluginHint: hint}
}

// isBuiltInEvent reports whether kind is the Event of Kubernetes, and not a
// custom kind of that name.
func isBuiltInEvent(kind kube.Kind) bool {
	group := kind.GVK.Group
	return kind.GVK.Kind == "Event" && (group == "" || group == "events.k8s.io")
}

// hint returns advice about a failure.
func (r *connectionReporter) hint(err *watcherr.Error, why failureReason) string {
	switch {
	case why.pluginHint != "":
		return why.pluginHint
	case err.Type == watcherr.Forbidden:
		return r.permissionCheckCommand(err)
	case err.Type == watcherr.Unauthorized:
		return r.lang.Say(text.TryLogin, "flags", r.kubectlFlags)
	case err.Type == watcherr.NotFound:
		return r.lang.Say(text.TryInstallCRD, "flags", r.kubectlFlags)
	case why.unreachable:
		return r.lang.Say(text.TryClusterInfo, "flags", r.kubectlFlags)
	}
	return r.lang.Say(text.TryServerHealth)
}

// name returns what notices call the watch.
func (r *connectionReporter) name() string {
	name := displayName(r.kind)
	if r.isPerNamespace {
		return r.lang.Say(text.KindInNamespace, "kind", name, "namespace", r.namespace)
	}
	return name
}

// displayName returns what notices call a kind, such as "Pod". For an optional
// kind that the server lacks, only the name of the resource may be known.
func displayName(kind kube.Kind) string { return cmp.Or(kind.GVK.Kind, kind.String()) }

// interruptsEvents reports whether a failure is worth a notice, because it
// delays events or makes the informer list everything again. The reflector
// works around other failures at once. For example, it falls back to an
// ordinary list if the server has no streaming lists. status.Reason must not be
// nil.
func interruptsEvents(status reflector.Status) bool {
	return status.Phase == reflector.PhaseWatching || status.Phase == reflector.PhaseWaiting ||
		status.Reason.Type == watcherr.Expired
}

// failureMessages holds the message for each type of error, except for
// watcherr.BadObject, which update leaves out.
var failureMessages = map[watcherr.Type]text.Message{
	watcherr.Unavailable:     text.ConnectionLost,
	watcherr.Expired:         text.WatchExpired,
	watcherr.TooLargeVersion: text.WatchExpired,
	watcherr.TooManyRequests: text.WatchThrottled,
	watcherr.Unauthorized:    text.WatchUnauthorized,
	watcherr.Forbidden:       text.WatchForbidden,
	watcherr.NotFound:        text.KindGone,
	watcherr.Invalid:         text.WatchFailed,
	watcherr.Malformed:       text.WatchMalformed,
}

// permissionCheckCommand returns the command that checks the missing permission.
// Listing and watching are separate permissions, and the server's message names
// the missing one.
func (r *connectionReporter) permissionCheckCommand(reason *watcherr.Error) string {
	verb := "list"
	if isAboutWatch(reason) {
		verb = "watch"
	}
	return r.lang.Say(text.TryCanI,
		"verb", verb, "resource", r.kind.String(), "scope", r.namespaceFlags(),
		"flags", r.kubectlFlags)
}

// isAboutWatch reports whether the server has refused the verb watch rather
// than list. Only the text of the API server's message tells them apart, as in:
// User "jane" cannot watch resource "pods".
func isAboutWatch(reason *watcherr.Error) bool {
	return strings.Contains(reason.Message, "cannot watch ")
}

// namespaceFlags returns kubectl's flags for the namespace.
func (r *connectionReporter) namespaceFlags() string {
	switch {
	case !r.kind.Namespaced:
		return ""
	case r.namespace == "":
		return " -A"
	}
	return " -n " + console.Quote(r.namespace)
}
