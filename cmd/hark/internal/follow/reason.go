package follow

import (
	"errors"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// failureReason says in plain words why a connection failed.
type failureReason struct {
	message string
	// kind distinguishes reasons. A reason of the same kind is reported once.
	kind        string
	unreachable bool // the server does not answer at all
}

// reasonOf describes an error. Messages of the server stay as they are.
func reasonOf(e *watch.Error, lang text.Lang) failureReason {
	kind := e.Type.String()
	if other, ok := errors.AsType[*kube.NoKindError](e.Err); ok {
		kind += ", served in " + other.Served
	}
	if e.Type != watch.ErrorUnavailable || e.Code != 0 {
		return failureReason{message: e.Error(), kind: kind}
	}

	// The server has sent no status, so look for the cause in the network.
	lookup, unknownHost := errors.AsType[*net.DNSError](e.Err)
	timeout, _ := errors.AsType[net.Error](e.Err)
	proxy, _ := errors.AsType[*net.OpError](e.Err)
	switch {
	case proxy != nil && proxy.Op == "proxyconnect":
		return failureReason{
			message: lang.Say(text.ReasonProxy, "reason", proxy.Err.Error()),
			kind:    kind + ", proxy",
		}
	case errors.Is(e.Err, syscall.ECONNREFUSED):
		return failureReason{
			message:     lang.Say(text.ReasonRefused, "server", serverOf(e.Err)),
			kind:        kind + ", refused",
			unreachable: true,
		}
	case unknownHost:
		return failureReason{
			message:     lang.Say(text.ReasonNoHost, "host", lookup.Name),
			kind:        kind + ", no host",
			unreachable: true,
		}
	case timeout != nil && timeout.Timeout() || strings.Contains(e.Message, ": no answer within "):
		return failureReason{
			message:     lang.Say(text.ReasonSilent),
			kind:        kind + ", silent",
			unreachable: true,
		}
	case errors.Is(e.Err, io.EOF), errors.Is(e.Err, io.ErrUnexpectedEOF),
		errors.Is(e.Err, syscall.ECONNRESET),
		strings.Contains(e.Message, ": the connection was lost: "):
		return failureReason{message: lang.Say(text.ReasonCut), kind: kind + ", cut"}
	}
	return failureReason{message: e.Error(), kind: kind}
}

// serverOf returns the address in a dial error, or "".
func serverOf(err error) string {
	if dialled, ok := errors.AsType[*net.OpError](err); ok && dialled.Addr != nil {
		return dialled.Addr.String()
	}
	return ""
}
