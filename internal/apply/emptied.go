package apply

import (
	"context"
	"errors"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// If an apply removes the last part of a map or a list, and that value stays because the
// configuration or another manager has it, the result has a null in its place. The server
// then refuses its own result for a custom resource. It drops the nulls of a patch, though.

// refusesAType reports whether the server has refused a value, such as a null, for its type.
func refusesAType(refusal error) bool {
	status, ok := errors.AsType[*apierrors.StatusError](refusal)
	if !ok || status.ErrStatus.Details == nil {
		return false
	}
	return slices.ContainsFunc(status.ErrStatus.Details.Causes, func(cause metav1.StatusCause) bool {
		return cause.Type == metav1.CauseTypeTypeInvalid
	})
}

// writeByPatch writes the sum by a patch, and applies again. If the sum is invalid too, it
// writes nothing, and isValid is false.
func (w *write) writeByPatch(ctx context.Context, sum *sum) (isValid bool, err error) {
	values, err := sum.without(nil)
	if err != nil {
		return false, err
	}
	err = w.advanceValues(w.replace(ctx, w.child, values))
	if apierrors.IsInvalid(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	// A dropped field that has stayed for another manager's parts would be emptied again.
	owners, err := ownersOf(w.child, w.manager)
	if err != nil {
		return true, err
	}
	configured, err := sum.config.ToFieldSet()
	if err != nil {
		return true, err
	}
	if dropped := owners.own.Difference(configured); !dropped.Empty() {
		remove(owners.own, dropped)
		if err := w.advance(w.setOwners(ctx, w.child, owners)); err != nil {
			return true, err
		}
	}
	return true, w.applyFields(ctx, w.config.fields)
}
