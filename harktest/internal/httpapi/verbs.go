package httpapi

import (
	"mime"
	"net/http"
	"slices"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/service"
)

func (h *Handler) serveGet(w http.ResponseWriter, r *http.Request, t service.Target) error {
	version, err := h.service.GetAt(t, r.URL.Query().Get("resourceVersion"))
	if err != nil {
		return err
	}
	return h.writeStoredObject(w, r, http.StatusOK, t.Kind, version)
}

func (h *Handler) serveCreate(w http.ResponseWriter, r *http.Request, t service.Target) error {
	o, err := parseWriteOptions(w, r)
	if err != nil {
		return err
	}
	obj, err := h.readObject(w, r, t.Kind)
	if err != nil {
		return err
	}

	// Kinds that can only be created are never stored.
	if slices.Equal(t.Kind.AllVerbs(), []string{"create"}) {
		return h.serveReview(w, r, t, obj)
	}

	version, err := h.service.Create(t, obj, o)
	if err != nil {
		return err
	}
	return h.writeStoredObject(w, r, http.StatusCreated, t.Kind, version)
}

func (h *Handler) serveUpdate(w http.ResponseWriter, r *http.Request, t service.Target) error {
	obj, o, err := h.readUpdate(w, r, t)
	if err != nil {
		return err
	}

	version, created, err := h.service.Put(t, obj, o)
	if err != nil {
		return err
	}
	return h.writeStoredObject(w, r, successCode(created), t.Kind, version)
}

// readUpdate reads the options of an update, and the object, which must be t.
func (h *Handler) readUpdate(
	w http.ResponseWriter, r *http.Request, t service.Target,
) (runtime.Object, service.WriteOptions, error) {
	o, err := parseWriteOptions(w, r)
	if err != nil {
		return nil, o, err
	}
	obj, err := h.readObject(w, r, t.Kind)
	if err == nil {
		err = service.CheckName(obj, t)
	}
	return obj, o, err
}

func successCode(created bool) int {
	if created {
		return http.StatusCreated
	}
	return http.StatusOK
}

func (h *Handler) servePatch(w http.ResponseWriter, r *http.Request, t service.Target) error {
	p, o, err := readPatch(w, r, t.Kind)
	if err != nil {
		return err
	}

	if p.Type == types.ApplyYAMLPatchType {
		version, created, err := h.service.Apply(t, p.Data, o)
		if err != nil {
			return err
		}
		return h.writeStoredObject(w, r, successCode(created), t.Kind, version)
	}

	version, err := h.service.Patch(t, p, o)
	if err != nil {
		return err
	}
	return h.writeStoredObject(w, r, http.StatusOK, t.Kind, version)
}

// readPatch reads the type, the body and the options of a patch request.
func readPatch(
	w http.ResponseWriter, r *http.Request, k *kind.Kind,
) (service.Patch, service.WriteOptions, error) {
	var p service.Patch
	o, err := parseWriteOptions(w, r)
	if err != nil {
		return p, o, err
	}

	accepted := service.PatchTypes(k)
	mediaType, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || !slices.Contains(accepted, mediaType) {
		if k.IsUnstructured() {
			return p, o, unsupportedMediaError(accepted)
		}

		// This is the wording of a real server.
		return p, o, service.GenericStatusError(
			http.StatusUnsupportedMediaType, "415: Unsupported Media Type")
	}

	p.FieldValidation = parseFieldValidation(w, r)
	p.Type = types.PatchType(mediaType)
	if p.Type == types.ApplyYAMLPatchType {
		// An apply must name its manager. The user agent is no substitute.
		o.Manager = r.URL.Query().Get("fieldManager")
	}
	p.Data, err = readBody(r)
	return p, o, err
}

func (h *Handler) serveDelete(
	w http.ResponseWriter, r *http.Request, t service.Target, effects []appliedFault,
) error {
	o, err := h.readDeleteOptions(r)
	if err != nil {
		return err
	}
	version, gone, err := h.service.Delete(t, o, removalDelay(r, effects))
	if err != nil {
		return err
	}

	if !gone || deleteReturnsObject(t.Kind) {
		return h.writeStoredObject(w, r, http.StatusOK, t.Kind, version)
	}
	return h.writeObject(w, r, http.StatusOK, statusKind, &metav1.Status{
		Status: metav1.StatusSuccess,
		Details: &metav1.StatusDetails{
			Name: t.Name, Group: t.Kind.GVK.Group, Kind: t.Kind.Plural, UID: version.Meta().GetUID(),
		},
	})
}

// deleteReturnsObject reports whether the response to a deletion is the object
// and not a Status.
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

func (h *Handler) serveDeleteCollection(
	w http.ResponseWriter, r *http.Request, t service.Target, effects []appliedFault,
) error {
	o, err := h.readDeleteOptions(r)
	if err != nil {
		return err
	}
	listed, err := parseListOptions(r)
	if err != nil {
		return err
	}

	list, err := h.service.DeleteCollection(t, listed, o, removalDelay(r, effects))
	if err != nil {
		return err
	}
	return h.writeList(w, r, t.Kind, list)
}

func formatResourceVersion(v uint64) string { return strconv.FormatUint(v, 10) }
