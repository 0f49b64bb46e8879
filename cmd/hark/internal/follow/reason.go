package follow

import (
	"errors"
	"io"
	"net"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/client/neterr"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/kube"
)

// failureReason says in plain words why a list or watch failed.
type failureReason struct {
	message string
	// category is equal for failures that differ only in details. It is not
	// shown; connectionReporter uses it to avoid repeating a notice.
	category string
	// unreachable is true if the server does not answer at all.
	unreachable bool
	// pluginHint is the advice if the credential plugin has failed, or else "".
	pluginHint string
}

// reasonOf returns the reason for an error. Common network errors are described
// in the user's language. All others keep their text.
func reasonOf(e *watcherr.Error, lang text.Lang) failureReason {
	category := e.Type.String()
	// A kind that moves to another version is news, even if it has already been
	// reported as missing.
	if other, ok := errors.AsType[*kube.NoKindError](e.Err); ok {
		category += ", served in " + other.Served
	}
	if e.Type != watcherr.Unavailable || e.Code != 0 {
		return failureReason{message: e.Error(), category: category}
	}

	// The server has sent no status, so look for the cause in the network.
	lookup, unknownHost := errors.AsType[*net.DNSError](e.Err)
	opErr, _ := errors.AsType[*net.OpError](e.Err)
	switch {
	case opErr != nil && opErr.Op == "proxyconnect":
		return failureReason{
			message:  lang.Say(text.ReasonProxy, "reason", opErr.Err.Error()),
			category: category + ", proxy",
		}
	case neterr.IsRefused(e.Err):
		return failureReason{
			message:     lang.Say(text.ReasonRefused, "server", serverOf(e.Err)),
			category:    category + ", refused",
			unreachable: true,
		}
	case unknownHost:
		return failureReason{
			message:     lang.Say(text.ReasonNoHost, "host", lookup.Name),
			category:    category + ", no host",
			unreachable: true,
		}
	case neterr.IsTimeout(e.Err):
		return failureReason{
			message:     lang.Say(text.ReasonSilent),
			category:    category + ", silent",
			unreachable: true,
		}
	case isConnectionCut(e):
		return failureReason{message: lang.Say(text.ReasonTruncated), category: category + ", cut"}
	}
	return failureReason{message: e.Error(), category: category}
}

// isConnectionCut reports whether an established connection was closed or reset.
func isConnectionCut(e *watcherr.Error) bool {
	return errors.Is(e.Err, io.EOF) ||
		errors.Is(e.Err, io.ErrUnexpectedEOF) ||
		neterr.IsReset(e.Err) ||
		errors.Is(e.Err, connection.ErrConnectionLost)
}

// serverOf returns the address in a dial error, or "".
func serverOf(err error) string {
	if dialled, ok := errors.AsType[*net.OpError](err); ok && dialled.Addr != nil {
		return dialled.Addr.String()
	}
	return ""
}
