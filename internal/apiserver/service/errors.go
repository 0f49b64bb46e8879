package service

import (
	"errors"
	"fmt"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/internal/apiserver/mvcc"
)

// This file contains the errors that several verbs share. Their codes and
// messages imitate those of a real API server.

// ErrModified is the explanation in the API's Conflict error for an update that
// is based on an old resourceVersion.
var ErrModified = errors.New(
	"the object has been modified; please apply your changes to the latest version and try again")

// retryAfterSeconds is the delay that errors suggest to the client if the same
// request may succeed later.
const retryAfterSeconds = 1

// BadRequest returns the API's error for an invalid request.
func BadRequest(format string, args ...any) error {
	return apierrors.NewBadRequest(fmt.Sprintf(format, args...))
}

// GenericStatusError returns the API's standard Status for a code, with a
// message that is not about an object.
func GenericStatusError(code int, message string) error {
	return apierrors.NewGenericServerResponse(
		code, "", schema.GroupResource{}, "", message, 0, false /* isUnexpectedResponse */)
}

// unprocessableError returns the API's error for a patch that is well-formed
// but cannot be applied.
func unprocessableError(message string) error {
	return GenericStatusError(http.StatusUnprocessableEntity, message)
}

// invalidError returns the API's Invalid error for errs, or nil if errs is
// empty.
func invalidError(t Target, name string, errs field.ErrorList) error {
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(t.Kind.GVK.GroupKind(), name, errs)
}

// InvalidOptionsError returns the API's Invalid error for the options of a
// request, or nil if errs is empty. optionsKind is their kind, such as
// "ListOptions".
func InvalidOptionsError(optionsKind string, errs field.ErrorList) error {
	if len(errs) == 0 {
		return nil
	}
	groupKind := schema.GroupKind{Group: metav1.GroupName, Kind: optionsKind}
	return apierrors.NewInvalid(groupKind, "" /* name */, errs)
}

// notFoundError returns the API's error for a target that does not exist.
func (t Target) notFoundError() error { return apierrors.NewNotFound(t.Kind.Resource(), t.Name) }

// conflictError returns the API's Conflict error for the target, with err as
// its explanation.
func (t Target) conflictError(err error) error {
	return apierrors.NewConflict(t.Kind.Resource(), t.Name, err)
}

// kindConflictError is like conflictError, but names the kind instead of the
// resource, as a real server does if a precondition of a deletion fails.
func (t Target) kindConflictError(err error) error {
	subject := schema.GroupResource{Group: t.Kind.GVK.Group, Resource: t.Kind.GVK.Kind}
	return apierrors.NewConflict(subject, t.Name, err)
}

// storeErrorToAPI converts the error of a read from the store. A
// resourceVersion that is too new becomes a timeout, and one that is too old
// becomes Expired (410). Anything else is an internal error.
func storeErrorToAPI(err error) error {
	if future, ok := errors.AsType[*mvcc.FutureError](err); ok {
		return tooLargeVersionError(future.Version, future.Current)
	}
	if compacted, ok := errors.AsType[*mvcc.CompactedError](err); ok {
		return apierrors.NewResourceExpired(compacted.Error())
	}
	return apierrors.NewInternalError(err)
}

// tooLargeVersionError returns the API's error for a resourceVersion that the
// server has not reached. It is a timeout, which clients tell from other
// timeouts by its cause.
func tooLargeVersionError(version, current uint64) error {
	future := &mvcc.FutureError{Version: version, Current: current}
	err := apierrors.NewTimeoutError(future.Error(), retryAfterSeconds)
	err.ErrStatus.Details.Causes = []metav1.StatusCause{{
		Type:    metav1.CauseTypeResourceVersionTooLarge,
		Message: "Too large resource version",
	}}
	return err
}
