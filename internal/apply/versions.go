package apply

import (
	"context"
	"errors"
	"net/http"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/gocampus/hark/kube"
)

// Each entry of managedFields names the API version in which it was written. If a CRD drops
// that version, the server fails each apply to the object, for good (kubernetes#111937). This
// file moves such entries to the version of the configuration. It changes no value.

// mayBeRemovedVersion reports whether the failure of an apply is a 500 without a reason. The
// failure of an admission webhook has one.
//
// Discovery does not tell a version that the CRD has dropped from one that it only does not
// serve. The entries of the latter still work, so no other failure may move them.
func (w *write) mayBeRemovedVersion(failure error) bool {
	status, isStatus := errors.AsType[*apierrors.StatusError](failure)
	if !isStatus || isBuiltInKind(w.kind.GVK) {
		return false
	}
	return status.ErrStatus.Code == http.StatusInternalServerError && status.ErrStatus.Reason == metav1.StatusReasonUnknown
}

// leaveRemovedVersions is called with the failure of an apply. It moves the entries of removed
// versions, and applies again. If there are none, it returns the failure.
func (w *write) leaveRemovedVersions(ctx context.Context, failure error) error {
	owners, err := w.fetchOwners(ctx, w.child)
	if err != nil {
		return failure
	}
	removed := w.discoverRemovedVersions(ctx, owners)
	if len(removed) == 0 {
		return failure
	}

	// The new version may use a name for another field, which the apply would remove if the
	// manager owned it. Only the metadata is the same in all versions, so the manager gives up
	// the rest, and the apply takes back what the configuration has.
	if slices.Contains(removed, owners.ownVersion) {
		remove(owners.own, owners.own.RecursiveDifference(fieldpath.NewSet(pathOf("metadata"))))
		w.formerFields = nil
	}

	owners.move(removed, w.kind.GVK.GroupVersion().String())
	if err := w.advance(w.setOwners(ctx, w.child, owners)); err != nil {
		return err
	}
	w.logger.Info("moved the managedFields of a child out of versions that are no longer served",
		"kind", w.kind.String(), "child", w.key.String(), "versions", removed)
	return w.applyFields(ctx, w.config.fields)
}

// discoverRemovedVersions returns the API versions of the entries in which the server does not
// have the kind. A version stays if discovery fails for it.
func (w *write) discoverRemovedVersions(ctx context.Context, owners *fieldOwners) []string {
	others := sets.New[string]()
	for _, e := range owners.entries {
		others.Insert(e.APIVersion)
	}
	others.Delete(w.kind.GVK.GroupVersion().String())

	var removed []string
	for _, version := range sets.List(others) {
		_, err := w.client.kube.DiscoverKind(ctx, schema.FromAPIVersionAndKind(version, w.kind.GVK.Kind))
		if _, isMissing := errors.AsType[*kube.NoKindError](err); isMissing {
			removed = append(removed, version)
		}
	}
	return removed
}

// move gives the entries of some API versions another one. It joins the entries that then
// differ only in their fields and times, because the server would keep just one of them.
func (o *fieldOwners) move(from []string, to string) {
	type identity struct {
		manager, version, subresource string
		operation                     metav1.ManagedFieldsOperationType
	}
	fieldsByIdentity := map[identity]*fieldpath.Set{}

	var moved []entry
	for _, e := range o.entries {
		if slices.Contains(from, e.APIVersion) {
			e.APIVersion = to
		}

		id := identity{e.Manager, e.APIVersion, e.Subresource, e.Operation}
		if earlier := fieldsByIdentity[id]; earlier != nil {
			*earlier = *earlier.Union(e.set)
			continue
		}
		fieldsByIdentity[id] = e.set
		moved = append(moved, e)
	}
	o.entries = moved
}
