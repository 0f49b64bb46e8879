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

// status returns the Status to answer, or nil.
func (e *appliedFault) status() *metav1.Status {
	code := e.Code
	if code == 0 && (e.Status != nil || e.EventError) {
		code = http.StatusInternalServerError
	}

	if e.Status != nil {
		status := e.Status.DeepCopy()
		status.Code = cmp.Or(status.Code, int32(code))
		return status
	}
	if code == 0 {
		return nil
	}

	// Retry-After counts whole seconds, so round up.
	seconds := int((e.RetryAfter + time.Second - 1) / time.Second)
	status := e.statusFor(code, seconds)
	if e.Message != "" {
		status.Message = e.Message
	}
	if e.Reason != "" {
		status.Reason = e.Reason
	}
	if seconds > 0 {
		if status.Details == nil {
			status.Details = &metav1.StatusDetails{}
		}
		status.Details.RetryAfterSeconds = int32(seconds)
	}
	return status
}

// statusFor returns the API's Status for a code.
func (e *appliedFault) statusFor(code, seconds int) *metav1.Status {
	i := e.info
	resource := schema.GroupResource{Group: i.Group, Resource: i.Resource}
	var err *apierrors.StatusError
	switch {
	case code == http.StatusUnauthorized:
		err = apierrors.NewUnauthorized("Unauthorized")
	case code == http.StatusForbidden:
		err = apierrors.NewForbidden(resource, i.Name, i.forbiddenMessage())
	case code == http.StatusNotFound && i.Name != "":
		err = apierrors.NewNotFound(resource, i.Name)
	case code == http.StatusConflict && i.Verb == "create":
		err = apierrors.NewAlreadyExists(resource, i.Name)
	case code == http.StatusConflict:
		err = apierrors.NewConflict(resource, i.Name, service.ErrModified)
	case code == http.StatusGone:
		err = apierrors.NewResourceExpired("The resourceVersion for the provided list is too old.")
	case code == http.StatusTooManyRequests:
		err = apierrors.NewTooManyRequests("please try again later", seconds)
	case code == http.StatusInternalServerError:
		err = apierrors.NewInternalError(errInjected)
	case code == http.StatusServiceUnavailable:
		err = apierrors.NewServiceUnavailable("apiserver is shutting down")
	case code == http.StatusGatewayTimeout:
		err = apierrors.NewTimeoutError(
			"request did not complete within the allotted timeout", seconds)
	default:
		err = apierrors.NewGenericServerResponse(code, i.Verb, resource, i.Name, "", seconds, false)
	}
	return &err.ErrStatus
}

var errInjected = errors.New("injected fault")

// forbiddenMessage returns the message of the API's authorizer for a forbidden
// request.
func (i RequestInfo) forbiddenMessage() error {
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
