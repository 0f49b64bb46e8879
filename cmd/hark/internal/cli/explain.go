package cli

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"syscall"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cli/demo"
	"github.com/gocampus/hark/cmd/hark/internal/cli/follow"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// failureOf converts an error to kubectl's words and adds advice.
func (s *session) failureOf(err error) *failure {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}
	f := &failure{code: exitError, message: "error: " + err.Error(), err: err}
	if missing, ok := errors.AsType[*kube.NoConfigError](err); ok {
		f.message = "error: " + s.say(text.NoConfig, "looked", s.places(missing.Looked))
		f.try = s.say(text.TryDemo, "command", s.path, "demo", s.command)
		return f
	}
	if unknown, ok := errors.AsType[*kube.NoKindError](err); ok {
		f.message, f.try = "error: "+unknown.Error(), "kubectl api-resources"
		switch {
		case unknown.Served != "":
			f.try = s.say(text.TryNoVersion, "kind", kindWithoutVersion(unknown))
		case s.canWait:
			f.try = s.say(text.TryKinds)
		}
		return f
	}
	if wrong, ok := errors.AsType[*configError](err); ok {
		s.explainConfig(f, wrong)
		return f
	}
	if stuck, ok := errors.AsType[*demo.StuckError](err); ok {
		f.message = "error: " + s.say(text.DemoStuck, "part", strconv.Itoa(stuck.Part), "time", stuck.After.String(), "reason", stuck.Reason.Error())
	}
	if folder, ok := errors.AsType[*demo.FolderError](err); ok {
		f.message = "error: " + folder.Error()
		f.try = s.say(text.TryFolder, "folder", folder.Folder, "command", s.command+" demo")
	}
	if server, ok := errors.AsType[*serverError](err); ok {
		s.explainServer(f, server)
	}
	if refused, ok := errors.AsType[*follow.RefusedError](err); ok {
		s.explainServer(f, &serverError{err: refused.Err})
		if refused.Check != "" {
			f.try = refused.Check
		}
	}
	return f
}

// kindWithoutVersion returns the name of a type that the server has in another version.
func kindWithoutVersion(e *kube.NoKindError) string {
	if e.Group == "" || isVersion(e.Group) {
		return e.Resource
	}
	return e.Resource + "." + e.Group
}

// explainServer describes the error of a request or a connection.
func (s *session) explainServer(f *failure, e *serverError) {
	if answer, ok := answerOf(e.err); ok {
		s.explainAnswer(f, answer)
		if answer.Code == http.StatusBadRequest && f.try == "" && e.host != "" && !strings.HasPrefix(e.host, "https://") {
			f.try = s.say(text.TryServerURL)
		}
		return
	}
	cause := e.err
	if inner, ok := errors.AsType[*watch.Error](cause); ok && inner.Err != nil {
		cause = inner.Err
	}
	if inner, ok := errors.AsType[*url.Error](cause); ok {
		cause = inner.Err
	}
	proxy, _ := errors.AsType[*net.OpError](cause)
	switch {
	case proxy != nil && proxy.Op == "proxyconnect":
		f.message = "Unable to connect to the proxy: " + proxy.Err.Error()
		f.try = s.say(text.TryProxy)
	case errors.Is(cause, syscall.ECONNREFUSED):
		f.message = fmt.Sprintf("The connection to the server %s was refused - did you specify the right host or port?", hostOf(e.host))
		f.try = s.say(text.TryServer, "demo", s.command)
	case badCertificate(cause):
		f.message = "Unable to connect to the server: " + cause.Error()
		f.try = s.say(text.TryCertificate)
	default:
		why := cause.Error()
		if errors.Is(cause, errNoAnswer) {
			why = s.say(text.NoAnswer, "time", e.limit.String())
		}
		f.message = fmt.Sprintf("Unable to connect to the server: %s: %s", hostOf(e.host), why)
		f.try = s.say(text.TryServer, "demo", s.command)
	}
}

// answerOf returns the server's error response, or nil.
func answerOf(err error) (metav1.Status, bool) {
	var api apierrors.APIStatus // no error by its type, so AsType cannot find it
	if errors.As(err, &api) {
		return api.Status(), true
	}
	if refused, ok := errors.AsType[*watch.Error](err); ok && refused.Code != 0 {
		return metav1.Status{Code: int32(refused.Code), Message: refused.Message, Reason: reasons[refused.Kind]}, true
	}
	return metav1.Status{}, false
}

// reasons are the API's words for errors. Others have no reason.
var reasons = map[watch.ErrorKind]metav1.StatusReason{
	watch.KindForbidden: metav1.StatusReasonForbidden, watch.KindUnauthorized: metav1.StatusReasonUnauthorized,
	watch.KindNotFound: metav1.StatusReasonNotFound, watch.KindInvalid: metav1.StatusReasonBadRequest,
	watch.KindTooManyRequests: metav1.StatusReasonTooManyRequests,
}

// explainAnswer formats the server's error as kubectl does.
func (s *session) explainAnswer(f *failure, answer metav1.Status) {
	if answer.Reason == metav1.StatusReasonUnauthorized {
		f.message = "error: You must be logged in to the server (Unauthorized)"
		f.try = s.say(text.TryLogin)
		return
	}
	f.message = "Error from server: " + answer.Message
	if answer.Reason != metav1.StatusReasonUnknown {
		f.message = fmt.Sprintf("Error from server (%s): %s", answer.Reason, answer.Message)
	}
	switch answer.Reason {
	case metav1.StatusReasonForbidden:
		f.try = s.say(text.TryLogin)
	case metav1.StatusReasonBadRequest:
		if strings.Contains(answer.Message, "field label") {
			f.try = s.say(text.TryField)
		}
	case metav1.StatusReasonNotFound:
		if answer.Details != nil && answer.Details.Kind == "namespaces" {
			f.try = s.say(text.TryNamespaces)
		}
	}
}

// isAway reports whether an error may disappear when the server has started.
func isAway(err error) bool {
	server, ok := errors.AsType[*serverError](err)
	if !ok || badCertificate(server.err) {
		return false
	}
	if _, ok := errors.AsType[*kube.NoKindError](server.err); ok {
		return false // the server has answered
	}
	if e, ok := errors.AsType[*watch.Error](server.err); ok && e.Kind == watch.KindMalformed {
		return false // the response is not from an API server
	}
	answer, answered := answerOf(server.err)
	return !answered || answer.Code >= http.StatusInternalServerError || answer.Code == http.StatusTooManyRequests
}

func badCertificate(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true
	}
	_, ok := errors.AsType[x509.UnknownAuthorityError](err)
	return ok
}

// hostOf returns a server's address without scheme and path.
func hostOf(address string) string {
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		return u.Host
	}
	return address
}
