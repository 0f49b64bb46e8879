package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/service"
)

// This file builds the errors of injected faults. A test usually specifies only
// a status code, but clients also look at the reason, the message and the
// details. So these are filled in as a real server would.

// status returns the Status with which the fault answers its request, or nil if
// it causes no error. The fault's own Status takes precedence over its Code,
// and the default code is 500.
func (f *appliedFault) status() *metav1.Status {
	code := f.Code
	if f.Status != nil || f.EventError {
		code = cmp.Or(code, http.StatusInternalServerError)
	}

	if f.Status != nil {
		status := f.Status.DeepCopy()
		status.Code = cmp.Or(status.Code, int32(code))
		return status
	}
	if code == 0 {
		return nil
	}

	// Retry-After counts whole seconds, so round up.
	retrySeconds := int((f.RetryAfter + time.Second - 1) / time.Second)
	status := &f.info.typicalError(code, retrySeconds).ErrStatus
	status.Message = cmp.Or(f.Message, status.Message)
	status.Reason = cmp.Or(f.Reason, status.Reason)
	if retrySeconds > 0 {
		if status.Details == nil {
			status.Details = &metav1.StatusDetails{}
		}
		status.Details.RetryAfterSeconds = int32(retrySeconds)
	}
	return status
}

// typicalError returns an error with the given code that a real server might
// send for the request. retrySeconds is the time after which the client may
// retry, or 0 to name none.
func (i RequestInfo) typicalError(code, retrySeconds int) *apierrors.StatusError {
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
		return apierrors.NewTooManyRequests("please try again later", retrySeconds)
	case code == http.StatusInternalServerError:
		return apierrors.NewInternalError(errInjected)
	case code == http.StatusServiceUnavailable:
		return apierrors.NewServiceUnavailable("apiserver is shutting down")
	case code == http.StatusGatewayTimeout:
		const message = "request did not complete within the allotted timeout"
		return apierrors.NewTimeoutError(message, retrySeconds)
	}
	return apierrors.NewGenericServerResponse(
		code, i.Verb, resource, i.Name, "", retrySeconds, false, /* isUnexpectedResponse */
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
