package httpapi

import (
	"mime"
	"net/http"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file serves the verbs other than list and watch. Each serve function
// reads the request, lets package service carry it out, and writes the result.
// Its parameter t names the object or the collection that the path refers to.
// If it returns an error instead of writing a response, Handler.serve sends
// that as a Status.

func (h *Handler) serveGet(w http.ResponseWriter, r *http.Request, t service.Target) error {
	stored, err := h.service.GetAt(t, r.URL.Query().Get("resourceVersion"))
	if err != nil {
		return err
	}
	return h.writeStoredObject(w, r, http.StatusOK, t.Kind, stored)
}

func (h *Handler) serveCreate(w http.ResponseWriter, r *http.Request, t service.Target) error {
	options, err := parseWriteOptions(w, r)
	if err != nil {
		return err
	}
	obj, err := h.readObject(w, r, t.Kind)
	if err != nil {
		return err
	}

	// A kind that supports no other verb, such as TokenReview, is a question or
	// a command to the server. Its objects are never stored.
	if slices.Equal(t.Kind.AllVerbs(), []string{"create"}) {
		return h.serveCreateOnly(w, r, t, obj)
	}

	stored, err := h.service.Create(t, obj, options)
	if err != nil {
		return err
	}
	return h.writeStoredObject(w, r, http.StatusCreated, t.Kind, stored)
}

// serveUpdate answers a PUT, which replaces an object or one of its
// subresources.
func (h *Handler) serveUpdate(w http.ResponseWriter, r *http.Request, t service.Target) error {
	options, err := parseWriteOptions(w, r)
	if err != nil {
		return err
	}
	obj, err := h.readObject(w, r, t.Kind)
	if err != nil {
		return err
	}
	if err := service.CheckName(obj, t); err != nil {
		return err
	}

	stored, created, err := h.service.Put(t, obj, options)
	if err != nil {
		return err
	}
	return h.writeStoredObject(w, r, successCode(created), t.Kind, stored)
}

// successCode returns the status code of an update or apply, which may have
// created its object.
func successCode(created bool) int {
	if created {
		return http.StatusCreated
	}
	return http.StatusOK
}

// servePatch answers all types of patches, including server-side apply.
func (h *Handler) servePatch(w http.ResponseWriter, r *http.Request, t service.Target) error {
	patch, options, err := readPatch(w, r, t.Kind)
	if err != nil {
		return err
	}

	if patch.Type == types.ApplyYAMLPatchType {
		stored, created, err := h.service.Apply(t, patch.Data, options)
		if err != nil {
			return err
		}
		return h.writeStoredObject(w, r, successCode(created), t.Kind, stored)
	}

	stored, err := h.service.Patch(t, patch, options)
	if err != nil {
		return err
	}
	return h.writeStoredObject(w, r, http.StatusOK, t.Kind, stored)
}

// readPatch reads the type, the body and the options of a patch request.
func readPatch(
	w http.ResponseWriter, r *http.Request, k *kind.Kind,
) (service.Patch, service.WriteOptions, error) {
	var patch service.Patch
	options, err := parseWriteOptions(w, r)
	if err != nil {
		return patch, options, err
	}

	patch.Type, err = parsePatchType(r, k)
	if err != nil {
		return patch, options, err
	}
	if patch.Type == types.ApplyYAMLPatchType {
		// An apply must name its field manager itself, so undo the default that
		// parseWriteOptions takes from the user agent.
		options.Manager = r.URL.Query().Get("fieldManager")
	}

	patch.FieldValidation = parseFieldValidation(w, r)
	patch.Data, err = readBody(r)
	return patch, options, err
}

// parsePatchType returns the type of a patch from its Content-Type. It fails if
// the kind does not support that type.
func parsePatchType(r *http.Request, k *kind.Kind) (types.PatchType, error) {
	accepted := service.PatchTypes(k)
	mediaType, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err == nil && slices.Contains(accepted, mediaType) {
		return types.PatchType(mediaType), nil
	}

	// A real server words the error differently for custom resources.
	if k.IsUnstructured() {
		return "", unsupportedMediaError(accepted)
	}
	const message = "415: Unsupported Media Type"
	return "", service.GenericStatusError(http.StatusUnsupportedMediaType, message)
}

// serveDelete deletes an object. If a finalizer or a grace period keeps the
// object, the response is the object. Otherwise it is, for most kinds, a
// Status. faults are the faults that a test has injected, which may pause the
// deletion; see removalDelay.
func (h *Handler) serveDelete(
	w http.ResponseWriter, r *http.Request, t service.Target, faults []appliedFault,
) error {
	options, err := h.readDeleteOptions(r)
	if err != nil {
		return err
	}

	warnOfOrphans(w, t.Kind, options)
	stored, gone, err := h.service.Delete(t, options, removalDelay(r, faults))
	if err != nil {
		return err
	}

	if !gone || deleteReturnsObject(t.Kind) {
		return h.writeStoredObject(w, r, http.StatusOK, t.Kind, stored)
	}
	status := &metav1.Status{
		Status: metav1.StatusSuccess,
		Details: &metav1.StatusDetails{
			Name:  t.Name,
			Group: t.Kind.GVK.Group,
			Kind:  t.Kind.Plural, // a real server also puts the resource here
			UID:   stored.Meta().GetUID(),
		},
	}
	if h.options.IsAtLeast138 {
		status.ResourceVersion = stored.Meta().GetResourceVersion()
	}
	return h.writeObject(w, r, http.StatusOK, statusKind, status)
}

// warnOfOrphans adds the kind's OrphanWarning to the response, if a deletion names
// no propagation policy.
func warnOfOrphans(w http.ResponseWriter, k *kind.Kind, o metav1.DeleteOptions) {
	if _, hasPolicy := service.RequestedPropagation(o); !hasPolicy && k.OrphanWarning != "" {
		newWarningFunc(w)(k.OrphanWarning)
	}
}

// deleteReturnsObject reports whether the response to a completed deletion is
// the object and not a Status. A real server decides this for each resource,
// with ReturnDeletedObject in its registry.
func deleteReturnsObject(k *kind.Kind) bool {
	switch k.StorageName() {
	case "pods", "services", "namespaces", "persistentvolumes", "persistentvolumeclaims",
		"serviceaccounts", "podtemplates", "resourcequotas",
		"storageclasses.storage.k8s.io", "volumeattachments.storage.k8s.io",
		"csidrivers.storage.k8s.io", "csinodes.storage.k8s.io",
		"volumeattributesclasses.storage.k8s.io":
		return true
	}
	return k.GVK.Group == "resource.k8s.io"
}

// serveDeleteCollection deletes the selected objects, and responds with their
// list. faults have the same meaning as for serveDelete.
func (h *Handler) serveDeleteCollection(
	w http.ResponseWriter, r *http.Request, t service.Target, faults []appliedFault,
) error {
	options, err := h.readDeleteOptions(r)
	if err != nil {
		return err
	}
	selection, err := parseListOptions(r)
	if err != nil {
		return err
	}

	warnOfOrphans(w, t.Kind, options)
	list, err := h.service.DeleteCollection(t, selection, options, removalDelay(r, faults))
	if err != nil {
		return err
	}
	return h.writeList(w, r, t.Kind, list)
}
