package connect

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/neterr"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/kube"
)

// Explain turns the error of a command into the Failure that the user sees.
// Errors of the configuration, the connection and the server are worded as
// kubectl words them, and come with advice. Other errors keep their text.
func Explain(env *cmdutil.Env, err error) *cmdutil.Failure {
	if f, ok := errors.AsType[*cmdutil.Failure](err); ok {
		return f
	}

	f := &cmdutil.Failure{Code: cmdutil.ExitError, Message: "error: " + err.Error(), Err: err}
	if missing, ok := errors.AsType[*kube.NoConfigError](err); ok {
		f.Message = "error: " + env.Say(text.NoKubeconfig,
			"looked", translateSearchedLocations(env, missing.Looked))
		f.Try = env.Say(text.TryKubeconfigOrDemo, "command", env.CommandPath, "demo", env.ProgramName)
		return f
	}

	if unknown, ok := errors.AsType[*kube.NoKindError](err); ok {
		explainUnknownKind(env, f, unknown)
		return f
	}

	if invalid, ok := errors.AsType[*ConfigError](err); ok {
		explainConfigError(env, f, invalid)
		return f
	}

	if errors.Is(err, cmdutil.ErrOutputBlocked) {
		f.Message = "error: " + env.Say(text.OutputBlocked)
		f.Try = env.Say(text.TryOutputFile)
		return f
	}

	// What remains are failed requests. A ServerError comes from WithTimeout or a
	// command, and a RefusedError from a list or watch that was given up.
	if server, ok := errors.AsType[*ServerError](err); ok {
		explainServerError(env, f, server)
	}
	if refused, ok := errors.AsType[*follow.RefusedError](err); ok {
		explainServerError(env, f, &ServerError{Err: refused.Err})
		if refused.Check != "" {
			f.Try = refused.Check
		}
	}
	return f
}

// explainUnknownKind fills in f for a resource type that the server lacks,
// either altogether or in the requested version.
func explainUnknownKind(env *cmdutil.Env, f *cmdutil.Failure, unknown *kube.NoKindError) {
	f.Message = "error: " + unknown.Error()
	f.Try = "kubectl api-resources" + env.KubectlFlags
	switch {
	case unknown.Served != "":
		f.Try = env.Say(text.TryNoVersion, "kind", kindWithoutVersion(unknown))
	case env.CanWait:
		f.Try = env.Say(text.TryAPIResources, "flags", env.KubectlFlags)
	}
}

// kindWithoutVersion returns the name of a type that the server has in another
// version.
func kindWithoutVersion(e *kube.NoKindError) string {
	// In a name such as pods.v2, the version stands in the place of the group.
	if e.Group == "" || IsVersion(e.Group) {
		return e.Resource
	}
	return e.Resource + "." + e.Group
}

// explainServerError fills in f for a request that failed.
func explainServerError(env *cmdutil.Env, f *cmdutil.Failure, e *ServerError) {
	answer, answered := statusOf(e.Err)
	if !answered {
		explainConnectionError(env, f, e)
		return
	}
	explainStatus(env, f, answer)

	// An HTTPS server answers a plain HTTP request with 400 Bad Request.
	mayLackTLS := e.Host != "" && !strings.HasPrefix(e.Host, "https://")
	isUnexplainedBadRequest := answer.Code == http.StatusBadRequest && f.Try == ""
	if mayLackTLS && isUnexplainedBadRequest {
		f.Try = env.Say(text.TryServerURL)
	}
}

// explainConnectionError fills in f for a request to which the server sent no
// status.
func explainConnectionError(env *cmdutil.Env, f *cmdutil.Failure, e *ServerError) {
	// Strip the wrappers that describe the request, to get at what went wrong
	// with the connection.
	cause := e.Err
	if inner, ok := errors.AsType[*watcherr.Error](cause); ok && inner.Err != nil {
		cause = inner.Err
	}
	if inner, ok := errors.AsType[*url.Error](cause); ok {
		cause = inner.Err
	}

	opErr, _ := errors.AsType[*net.OpError](cause)
	pluginHint := env.PluginHint(cause.Error())
	switch {
	case pluginHint != "":
		f.Message = "Unable to connect to the server: " + cause.Error()
		f.Try = pluginHint
	case opErr != nil && opErr.Op == "proxyconnect":
		f.Message = "Unable to connect to the proxy: " + opErr.Err.Error()
		f.Try = env.Say(text.TryProxy)
	case neterr.IsRefused(cause):
		f.Message = fmt.Sprintf(
			"The connection to the server %s was refused - did you specify the right host or port?",
			hostOf(e.Host))
		f.Try = env.Say(text.TryClusterInfoOrDemo,
			"flags", env.KubectlFlags, "demo", env.ProgramName)
	case isCertificateError(cause):
		f.Message = "Unable to connect to the server: " + cause.Error()
		f.Try = env.Say(text.TryCertificate)
	default:
		why := cause.Error()
		if errors.Is(cause, ErrNoAnswer) {
			why = env.Say(text.NoAnswerInTime, "time", e.limit.String())
		}
		f.Message = fmt.Sprintf("Unable to connect to the server: %s: %s", hostOf(e.Host), why)
		f.Try = env.Say(text.TryClusterInfoOrDemo,
			"flags", env.KubectlFlags, "demo", env.ProgramName)
	}
}

// statusOf returns the server's error response, and whether err contains one.
func statusOf(err error) (metav1.Status, bool) {
	// APIStatus does not implement error, so errors.AsType cannot look for it.
	var api apierrors.APIStatus
	if errors.As(err, &api) {
		return api.Status(), true
	}
	if refused, ok := errors.AsType[*watcherr.Error](err); ok && refused.Code != 0 {
		return metav1.Status{
			Code:    int32(refused.Code),
			Message: refused.Message,
			Reason:  reasons[refused.Type],
		}, true
	}
	return metav1.Status{}, false
}

// reasons maps the errors of a list or watch to the reasons of the Kubernetes
// API, which kubectl prints. Other types yield metav1.StatusReasonUnknown.
var reasons = map[watcherr.Type]metav1.StatusReason{
	watcherr.Forbidden:       metav1.StatusReasonForbidden,
	watcherr.Unauthorized:    metav1.StatusReasonUnauthorized,
	watcherr.NotFound:        metav1.StatusReasonNotFound,
	watcherr.Invalid:         metav1.StatusReasonBadRequest,
	watcherr.TooManyRequests: metav1.StatusReasonTooManyRequests,
}

// explainStatus fills in f with the server's error response, in kubectl's
// format. It adds advice only for the responses that have a likely remedy.
func explainStatus(env *cmdutil.Env, f *cmdutil.Failure, answer metav1.Status) {
	if answer.Reason == metav1.StatusReasonUnauthorized {
		f.Message = "error: You must be logged in to the server (Unauthorized)"
		f.Try = env.Say(text.TryLogin, "flags", env.KubectlFlags)
		return
	}

	f.Message = "Error from server: " + answer.Message
	if answer.Reason != metav1.StatusReasonUnknown {
		f.Message = fmt.Sprintf("Error from server (%s): %s", answer.Reason, answer.Message)
	}

	switch answer.Reason {
	case metav1.StatusReasonForbidden:
		f.Try = env.Say(text.TryLogin, "flags", env.KubectlFlags)
	case metav1.StatusReasonBadRequest:
		// The server rejects a field selector with "field label not supported".
		if strings.Contains(answer.Message, "field label") {
			f.Try = env.Say(text.TryFieldSelector)
		}
	case metav1.StatusReasonNotFound:
		if answer.Details != nil && answer.Details.Kind == "namespaces" {
			f.Try = env.Say(text.TryNamespaces, "flags", env.KubectlFlags)
		}
	}
}

// IsUnreachable reports whether err is a *ServerError that means that the
// server is down, starting or overloaded, so that waiting for it may help.
func IsUnreachable(err error) bool {
	server, ok := errors.AsType[*ServerError](err)
	if !ok {
		return false
	}
	if isCertificateError(server.Err) {
		return false // the server is up, but is not trusted
	}
	if _, ok := errors.AsType[*kube.NoKindError](server.Err); ok {
		return false // the server has answered
	}
	if e, ok := errors.AsType[*watcherr.Error](server.Err); ok && e.Type == watcherr.Malformed {
		return false // the response is not from an API server
	}

	answer, answered := statusOf(server.Err)
	if !answered {
		return true
	}
	return answer.Code >= http.StatusInternalServerError ||
		answer.Code == http.StatusTooManyRequests
}

// isCertificateError reports whether the server's certificate failed
// verification.
func isCertificateError(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true
	}
	_, ok := errors.AsType[x509.UnknownAuthorityError](err)
	return ok
}

// hostOf returns the host and port of a server's address, or "" if it is invalid.
// It parses the address as client-go does, for which the scheme is optional.
func hostOf(address string) string {
	u, _, err := rest.DefaultServerURL(address, "", schema.GroupVersion{}, false)
	if err != nil {
		return ""
	}
	return u.Host
}

// IsVersion reports whether a word is an API version, such as v1beta2.
var IsVersion = regexp.MustCompile(`^v[1-9][0-9]*((alpha|beta)[1-9][0-9]*)?$`).MatchString
