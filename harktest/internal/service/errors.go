package service

import (
	"errors"
	"fmt"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest/internal/mvcc"
)

// ErrModified is the API's error for an update of an old version.
var ErrModified = errors.New(
	"the object has been modified; please apply your changes to the latest version and try again")

// BadRequest returns the API's error for an invalid request.
func BadRequest(format string, args ...any) error {
	return apierrors.NewBadRequest(fmt.Sprintf(format, args...))
}

// GenericStatusError returns the API's standard Status for a code, with a
// message that is not about an object.
func GenericStatusError(code int, message string) error {
	return apierrors.NewGenericServerResponse(code, "", schema.GroupResource{}, "", message, 0, false)
}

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

func (t Target) notFoundError() error { return apierrors.NewNotFound(t.Kind.Resource(), t.Name) }

func (t Target) conflictError(err error) error {
	return apierrors.NewConflict(t.Kind.Resource(), t.Name, err)
}

// kindConflictError is like conflictError, but names the kind instead of the
// resource. The API does so for deletions.
func (t Target) kindConflictError(err error) error {
	kind := schema.GroupResource{Group: t.Kind.GVK.Group, Resource: t.Kind.GVK.Kind}
	return apierrors.NewConflict(kind, t.Name, err)
}

// storeErrorToAPI converts an error of the store to the API's.
func storeErrorToAPI(err error) error {
	if future, ok := errors.AsType[*mvcc.FutureError](err); ok {
		return tooLargeVersionError(future.Version, future.Current)
	}
	if compacted, ok := errors.AsType[*mvcc.CompactedError](err); ok {
		return apierrors.NewResourceExpired(compacted.Error())
	}
	return apierrors.NewInternalError(err)
}

func tooLargeVersionError(version, current uint64) error {
	e := apierrors.NewTimeoutError((&mvcc.FutureError{Version: version, Current: current}).Error(), 1)
	e.ErrStatus.Details.Causes = []metav1.StatusCause{{
		Type: metav1.CauseTypeResourceVersionTooLarge, Message: "Too large resource version",
	}}
	return e
}
