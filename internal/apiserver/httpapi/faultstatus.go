package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file builds the errors of the faults that a test injects (see
// harktest.Fault). A test usually specifies only a status code, but clients
// also look at the reason, the message and the details of the Status in the
// response. So this file fills those in with plausible values.

// status returns the Status with which the fault answers its request, or nil if
// the fault causes no error.
func (f *appliedFault) status() *metav1.Status {
	var status *metav1.Status
	switch {
	case f.Status != nil:
		// The test has supplied the whole Status, in which only the code may be
		// missing. It is copied because all requests of the fault share it.
		status = f.Status.DeepCopy()
		status.Code = cmp.Or(status.Code, int32(f.Code), defaultFaultCode)
	case f.Code != 0:
		status = f.statusForCode(f.Code)
	case f.EventError:
		// An ERROR event needs a Status even if the test has described none.
		status = f.statusForCode(defaultFaultCode)
	default:
		return nil
	}

	if f.RetryAfter > 0 {
		setRetryAfter(status, f.RetryAfter)
	}
	return status
}

// needsNameFromBody reports whether the fault answers with AlreadyExists. That
// error names the new object, which the URL of a create does not. Other errors
// stay without the name, because a real server reports most of them before it
// reads the body.
func (f *appliedFault) needsNameFromBody() bool {
	answersConflict := f.Code == http.StatusConflict && f.Status == nil && !f.EventError
	return answersConflict && f.info.Verb == "create" && f.info.Name == ""
}

// nameInBody consumes the body of a create, and returns the name of the object
// in it. It returns "" if the body cannot be decoded, because the injected error
// takes precedence over that one.
func (h *Handler) nameInBody(w http.ResponseWriter, r *http.Request, info RequestInfo) string {
	k := h.service.ServedKind(info.GVR())
	if k == nil {
		return ""
	}
	obj, err := h.readObject(w, r, k)
	if err != nil {
		return ""
	}
	m, err := meta.Accessor(obj)
	if err != nil {
		return ""
	}
	return m.GetName()
}

// defaultFaultCode is the code of an injected error for which the test has not
// chosen one.
const defaultFaultCode = http.StatusInternalServerError

// statusForCode returns the typical Status for a code, with the fault's Message
// and Reason in place of the typical ones if they are set.
func (f *appliedFault) statusForCode(code int) *metav1.Status {
	status := &f.info.typicalError(code).ErrStatus
	status.Message = cmp.Or(f.Message, status.Message)
	status.Reason = cmp.Or(f.Reason, status.Reason)
	return status
}

// setRetryAfter records in a Status how long the client should wait before it
// retries. Handler.writeError copies that time to the Retry-After header.
func setRetryAfter(status *metav1.Status, delay time.Duration) {
	if status.Details == nil {
		status.Details = &metav1.StatusDetails{}
	}

	// Retry-After counts whole seconds, so round up.
	status.Details.RetryAfterSeconds = int32((delay + time.Second - 1) / time.Second)
}

// typicalError returns an error with the given code, and with the reason that a
// real server usually gives for that code.
//
// The message is only an approximation, because the request is not carried out.
// For example, the error for 409 has an empty name if the new object has only a
// generateName. The error for 410 always has the wording for a list, even on a
// watch. A test that depends on the text can set the fault's Message.
func (i RequestInfo) typicalError(code int) *apierrors.StatusError {
	const noRetryAfter = 0 // appliedFault.status sets the delay, for any code
	resource := schema.GroupResource{Group: i.Group, Resource: i.Resource}

	switch {
	case code == http.StatusUnauthorized:
		return apierrors.NewUnauthorized("Unauthorized")
	case code == http.StatusForbidden:
		return apierrors.NewForbidden(resource, i.Name, i.authorizerError())
	case code == http.StatusNotFound && i.Name != "":
		return apierrors.NewNotFound(resource, i.Name)
	case code == http.StatusConflict && i.Verb == "create":
		return apierrors.NewAlreadyExists(resource, i.Name)
	case code == http.StatusConflict:
		return apierrors.NewConflict(resource, i.Name, service.ErrModified)
	case code == http.StatusGone:
		return apierrors.NewResourceExpired("The resourceVersion for the provided list is too old.")
	case code == http.StatusTooManyRequests:
		return apierrors.NewTooManyRequests("please try again later", noRetryAfter)
	case code == http.StatusInternalServerError:
		return apierrors.NewInternalError(errInjected)
	case code == http.StatusServiceUnavailable:
		return apierrors.NewServiceUnavailable("apiserver is shutting down")
	case code == http.StatusGatewayTimeout:
		const message = "request did not complete within the allotted timeout"
		return apierrors.NewTimeoutError(message, noRetryAfter)
	}
	return apierrors.NewGenericServerResponse(
		code, i.Verb, resource, i.Name, "", noRetryAfter, false, /* isUnexpectedResponse */
	)
}

// errInjected is the cause that an injected error 500 names.
var errInjected = errors.New("injected fault")

// authorizerError returns the reason that the API's authorizer states for a
// forbidden request.
func (i RequestInfo) authorizerError() error {
	resource := i.Resource
	if i.Subresource != "" {
		resource += "/" + i.Subresource
	}
	where := "at the cluster scope"
	if i.Namespace != "" {
		where = fmt.Sprintf("in the namespace %q", i.Namespace)
	}

	// This is the wording of a real server.
	return fmt.Errorf(
		"User %q cannot %s resource %q in API group %q %s",
		userName, i.Verb, resource, i.Group, where)
}
