package httpapi

import (
	"net/http"
	"slices"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest/internal/service"
)

// serveSubresource answers a request for a subresource. Those that return the
// object itself, such as status, share the handlers of the main resource.
func (h *Handler) serveSubresource(
	w http.ResponseWriter, r *http.Request, info RequestInfo, t service.Target,
) error {
	sub := t.Kind.Subresource(info.Subresource)
	switch {
	case sub == nil:
		return notFoundError()
	case !slices.Contains(sub.Verbs, info.Verb):
		return methodNotAllowedError()
	case sub.Name == "scale":
		return h.serveScale(w, r, info, t)
	case sub.Name == "binding":
		return h.createBinding(w, r, t)
	case sub.Name == "eviction":
		return h.createEviction(w, r, t)
	case sub.Name == "log":
		return h.serveLog(w, r, t)
	case info.Verb == "get":
		return h.serveGet(w, r, t)
	case info.Verb == "update":
		return h.serveUpdate(w, r, t)
	}
	return h.servePatch(w, r, t)
}

func (h *Handler) serveScale(
	w http.ResponseWriter, r *http.Request, info RequestInfo, t service.Target,
) error {
	scale, err := h.getOrUpdateScale(w, r, info, t)
	if err != nil {
		return err
	}
	return h.writeObject(w, r, http.StatusOK, scaleGVK, scale)
}

var scaleGVK = autoscalingv1.SchemeGroupVersion.WithKind("Scale")

// getOrUpdateScale carries out a get, patch or update of the scale subresource.
func (h *Handler) getOrUpdateScale(
	w http.ResponseWriter, r *http.Request, info RequestInfo, t service.Target,
) (*autoscalingv1.Scale, error) {
	switch info.Verb {
	case "get":
		return h.service.GetScale(t)
	case "patch":
		p, o, err := readPatch(w, r, t.Kind)
		if err != nil {
			return nil, err
		}
		return h.service.PatchScale(t, p, o)
	}

	o, err := parseWriteOptions(w, r)
	if err != nil {
		return nil, err
	}
	wanted, err := readAs[*autoscalingv1.Scale](h, w, r, scaleGVK)
	if err == nil {
		err = service.CheckName(wanted, t)
	}
	if err != nil {
		return nil, err
	}
	return h.service.ReplaceScale(t, wanted, o)
}

// writeSuccess answers with a Status that contains only the success.
func (h *Handler) writeSuccess(w http.ResponseWriter, r *http.Request) error {
	return h.writeObject(w, r, http.StatusCreated, statusKind, &metav1.Status{
		Status: metav1.StatusSuccess,
		Code:   http.StatusCreated,
	})
}

func (h *Handler) createBinding(w http.ResponseWriter, r *http.Request, t service.Target) error {
	binding, err := readAs[*corev1.Binding](h, w, r, corev1.SchemeGroupVersion.WithKind("Binding"))
	if err != nil {
		return err
	}
	return h.bindPod(w, r, t, binding)
}

// bindPod assigns the pod t to a node.
func (h *Handler) bindPod(
	w http.ResponseWriter, r *http.Request, t service.Target, b *corev1.Binding,
) error {
	o, err := parseWriteOptions(w, r)
	if err == nil {
		_, err = h.service.Bind(t, b, o)
	}
	if err != nil {
		return err
	}
	return h.writeSuccess(w, r)
}

// createEviction deletes the pod t. Unlike a real server it does not ask the
// disruption budgets.
func (h *Handler) createEviction(w http.ResponseWriter, r *http.Request, t service.Target) error {
	eviction, err := readAs[*policyv1.Eviction](
		h, w, r, policyv1.SchemeGroupVersion.WithKind("Eviction"))
	if err != nil {
		return err
	}
	if eviction.Name != t.Name {
		return service.BadRequest("name in URL does not match name in Eviction object")
	}

	var o metav1.DeleteOptions
	if eviction.DeleteOptions != nil {
		o = *eviction.DeleteOptions
	}
	o.DryRun = append(o.DryRun, r.URL.Query()["dryRun"]...)

	t.Subresource = ""
	if _, _, err := h.service.Delete(t, o, nil); err != nil {
		return err
	}
	return h.writeSuccess(w, r)
}

// serveLog answers an empty log: nothing runs in the containers of this
// server's pods.
func (h *Handler) serveLog(w http.ResponseWriter, r *http.Request, t service.Target) error {
	if _, err := h.service.Get(t); err != nil {
		return err
	}

	w.Header().Set("Content-Type", "text/plain")
	w.WriteHeader(http.StatusOK)
	return nil
}
