package httpapi

import (
	"net/http"
	"slices"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/apiserver/service"
)

// The kinds that subresources take in place of the object itself.
var (
	scaleKind    = autoscalingv1.SchemeGroupVersion.WithKind("Scale")
	bindingKind  = corev1.SchemeGroupVersion.WithKind("Binding")
	evictionKind = policyv1.SchemeGroupVersion.WithKind("Eviction")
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
	}

	// These subresources have a request or a response of their own.
	switch sub.Name {
	case "scale":
		return h.serveScale(w, r, info, t)
	case "binding":
		return h.createBinding(w, r, t)
	case "eviction":
		return h.createEviction(w, r, t)
	case "log":
		return h.serveLog(w, r, t)
	}

	// For the others, the service limits a write to the part of the object that
	// t.Subresource covers.
	switch info.Verb {
	case "get":
		return h.serveGet(w, r, t)
	case "update":
		return h.serveUpdate(w, r, t)
	default:
		return h.servePatch(w, r, t)
	}
}

// serveScale answers a request for the scale subresource.
func (h *Handler) serveScale(
	w http.ResponseWriter, r *http.Request, info RequestInfo, t service.Target,
) error {
	scale, err := h.executeScaleRequest(w, r, info, t)
	if err != nil {
		return err
	}
	return h.writeObject(w, r, http.StatusOK, scaleKind, scale)
}

// executeScaleRequest carries out a get, patch or update, and returns the
// resulting Scale.
func (h *Handler) executeScaleRequest(
	w http.ResponseWriter, r *http.Request, info RequestInfo, t service.Target,
) (*autoscalingv1.Scale, error) {
	switch info.Verb {
	case "get":
		return h.service.GetScale(t)
	case "patch":
		patch, options, err := readPatch(w, r, t.Kind)
		if err != nil {
			return nil, err
		}
		return h.service.PatchScale(t, patch, options)
	}

	// The remaining verb is update.
	options, err := parseWriteOptions(w, r)
	if err != nil {
		return nil, err
	}
	wanted, err := readAs[*autoscalingv1.Scale](h, w, r, scaleKind)
	if err != nil {
		return nil, err
	}
	if err := service.CheckName(wanted, t); err != nil {
		return nil, err
	}
	return h.service.ReplaceScale(t, wanted, options)
}

// writeSuccess sends the Status 201 that answers a binding or an eviction.
func (h *Handler) writeSuccess(w http.ResponseWriter, r *http.Request) error {
	return h.writeObject(w, r, http.StatusCreated, statusKind, &metav1.Status{
		Status: metav1.StatusSuccess,
		Code:   http.StatusCreated,
	})
}

// createBinding answers a POST to the binding subresource of a pod.
func (h *Handler) createBinding(w http.ResponseWriter, r *http.Request, t service.Target) error {
	binding, err := readAs[*corev1.Binding](h, w, r, bindingKind)
	if err != nil {
		return err
	}
	return h.bindPod(w, r, t, binding)
}

// bindPod assigns the pod t to the node that b names, and writes the response.
func (h *Handler) bindPod(
	w http.ResponseWriter, r *http.Request, t service.Target, b *corev1.Binding,
) error {
	o, err := parseWriteOptions(w, r)
	if err != nil {
		return err
	}
	if _, err := h.service.Bind(t, b, o); err != nil {
		return err
	}
	return h.writeSuccess(w, r)
}

// createEviction answers a POST to the eviction subresource by deleting the pod
// t. Unlike a real server, it does not check disruption budgets.
func (h *Handler) createEviction(w http.ResponseWriter, r *http.Request, t service.Target) error {
	eviction, err := readAs[*policyv1.Eviction](h, w, r, evictionKind)
	if err != nil {
		return err
	}
	if eviction.Name != t.Name {
		return service.BadRequest("name in URL does not match name in Eviction object")
	}

	// A dry run can be requested in the Eviction or in the URL.
	var o metav1.DeleteOptions
	if eviction.DeleteOptions != nil {
		o = *eviction.DeleteOptions
	}
	o.DryRun = append(o.DryRun, r.URL.Query()["dryRun"]...)

	t.Subresource = "" // the deletion is of the pod itself
	if _, _, err := h.service.Delete(t, o, nil /* beforeRemoval */); err != nil {
		return err
	}
	return h.writeSuccess(w, r)
}

// serveLog responds with an empty log if the pod t exists, because nothing runs
// in the containers of this server's pods.
func (h *Handler) serveLog(w http.ResponseWriter, r *http.Request, t service.Target) error {
	if _, err := h.service.Get(t); err != nil {
		return err
	}

	w.Header().Set("Content-Type", "text/plain")
	w.WriteHeader(http.StatusOK)
	return nil
}
