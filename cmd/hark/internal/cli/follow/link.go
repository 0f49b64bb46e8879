package follow

import (
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// link decides which states of a connection are printed: the first failure, each
// failure for another kind of reason, and the recovery. Retries are not printed.
type link struct {
	kind      kube.Kind
	namespace string
	lang      text.Lang

	troubles map[string]bool // the kinds of reason that were printed since the first failure; nil while connected
}

// notice is one line to print.
type notice struct {
	message text.Message
	pairs   []string
}

// next takes the next state and returns the line to print, or "".
func (l *link) next(now watch.Status) []notice {
	switch {
	case now.Reason == nil:
		if l.troubles == nil || now.Phase == watch.PhaseStopped {
			return nil
		}
		l.troubles = nil
		return []notice{{text.Connected, []string{"kind", l.kind.GVK.Kind}}}
	case !shouldReport(now), now.Reason.Kind == watch.KindObject: // see stream.badObject
		return nil
	case now.Reason.Kind == watch.KindExpired && l.kind.GVK.Kind == "Event": // without bookmarks each quiet watch expires
		return nil
	}
	why := reasonOf(now.Reason, l.lang)
	if l.troubles[why.kind] {
		return nil
	}
	if l.troubles == nil {
		l.troubles = map[string]bool{}
	}
	l.troubles[why.kind] = true
	lines := []notice{{troubles[now.Reason.Kind], []string{"kind", l.kind.GVK.Kind, "reason", why.message}}}
	switch {
	case now.Reason.Kind == watch.KindForbidden:
		lines = append(lines, notice{text.Try, []string{"command", l.check(now.Reason)}})
	case why.unreachable:
		lines = append(lines, notice{text.TryClusterInfo, nil})
	}
	return lines
}

// shouldReport reports whether a failure interrupts events or makes everything be
// listed again. Other failures are handled at once, such as a server without
// streaming lists.
func shouldReport(now watch.Status) bool {
	return now.Phase == watch.PhaseWatching || now.Phase == watch.PhaseWaiting || now.Reason.Kind == watch.KindExpired
}

// troubles says each kind of error.
var troubles = map[watch.ErrorKind]text.Message{
	watch.KindUnavailable:     text.ConnectionLost,
	watch.KindExpired:         text.Expired,
	watch.KindTooLargeVersion: text.Expired,
	watch.KindTooManyRequests: text.Throttled,
	watch.KindUnauthorized:    text.Unauthorized,
	watch.KindForbidden:       text.Forbidden,
	watch.KindNotFound:        text.KindGone,
	watch.KindInvalid:         text.OtherFailure,
	watch.KindMalformed:       text.Malformed,
}

// check returns the command that checks the missing permission. Listing and
// watching are separate permissions, and the server's message names the missing
// one.
func (l *link) check(reason *watch.Error) string {
	verb := "list"
	if strings.Contains(reason.Message, "cannot watch ") {
		verb = "watch"
	}
	return l.lang.Say(text.CanI, "verb", verb, "resource", l.kind.String(), "scope", l.scope())
}

// scope returns kubectl's flags for the namespace.
func (l *link) scope() string {
	switch {
	case !l.kind.Namespaced:
		return ""
	case l.namespace == "":
		return " -A"
	}
	return " -n " + l.namespace
}
