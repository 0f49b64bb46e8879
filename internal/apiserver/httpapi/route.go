package httpapi

import (
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// serve routes a request to the function that answers it. Each of those
// functions either writes a response or returns an error, which serve sends as
// a Status.
//
// faults are the injected faults that match the request. The caller,
// serveWithFaults, has already carried out their delays and errors. They are
// passed on because a fault can also change the events of a watch, or pause a
// deletion.
func (h *Handler) serve(
	w http.ResponseWriter, r *http.Request, info RequestInfo, faults []appliedFault,
) {
	var err error
	if info.IsResourceRequest() {
		err = h.serveResource(w, r, info, faults)
	} else {
		err = h.serveNonResource(w, r)
	}
	if err != nil {
		h.writeError(w, r, err)
	}
}

// serveNonResource answers requests whose path names no resource.
func (h *Handler) serveNonResource(w http.ResponseWriter, r *http.Request) error {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	switch {
	case r.URL.Path == "/version":
		return h.writePlainJSON(w, r, h.options.Version)
	case isHealthCheck(parts[0]):
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = w.Write([]byte("ok")) // fails only if the client has disconnected
	case parts[0] == "api" && len(parts) == 1:
		return h.serveCoreVersions(w, r)
	case parts[0] == "apis" && len(parts) == 1:
		return h.serveNamedGroups(w, r)
	case parts[0] == "api" && len(parts) == 2:
		return h.serveResourceList(w, r, "", parts[1])
	case parts[0] == "apis" && len(parts) == 2:
		return h.serveGroup(w, r, parts[1])
	case parts[0] == "apis" && len(parts) == 3:
		return h.serveResourceList(w, r, parts[1], parts[2])
	case parts[0] == "openapi":
		return h.serveOpenAPI(w, r, parts[1:])
	case r.URL.Path == "/":
		return h.writePlainJSON(w, r, map[string][]string{"paths": h.rootPaths()})
	default:
		return h.serveUnknownPath(w, r)
	}
	return nil
}

// isHealthCheck reports whether the first segment of a path is a health check.
func isHealthCheck(segment string) bool {
	return segment == "healthz" || segment == "livez" || segment == "readyz"
}

// serveResource finds the kind that a request names, checks that the path and
// the method fit it, and serves the resource or its subresource.
func (h *Handler) serveResource(
	w http.ResponseWriter, r *http.Request, info RequestInfo, faults []appliedFault,
) error {
	k := h.service.ServedKind(info.GVR())
	if k == nil || k.Unserved { // a CRD may have a version only for storage
		return h.serveUnknownResource(w, r, info)
	}

	target := service.Target{
		Kind:        k,
		Namespace:   info.Namespace,
		Name:        info.Name,
		Subresource: info.Subresource,
		Author:      service.AuthorOf(r.Context()),
		Verb:        info.Verb,
	}
	if !pathMatchesScope(k, info) {
		return notFoundError()
	}
	if k.Warning != "" {
		newWarningFunc(w)(k.Warning)
	}
	if !supportsMethod(k, info) {
		return methodNotAllowedError()
	}

	if info.Subresource != "" {
		return h.serveSubresource(w, r, info, target)
	}
	return h.serveMainResource(w, r, info, target, faults)
}

// pathMatchesScope reports whether the namespace in a path fits the kind. A
// cluster-scoped kind must not have one. A namespaced kind needs one, except in
// the path of a collection, which then covers all namespaces.
func pathMatchesScope(k *kind.Kind, info RequestInfo) bool {
	if !k.Namespaced {
		return info.Namespace == ""
	}
	return info.Namespace != "" || info.Name == ""
}

// supportsMethod reports whether a path, of one object or of a collection,
// supports the request's method.
func supportsMethod(k *kind.Kind, info RequestInfo) bool {
	isCollection := info.Name == ""
	spansNamespaces := k.Namespaced && info.Namespace == ""

	switch info.Verb {
	case "create":
		// A POST goes either to a collection, or to a subresource of one object.
		if info.Subresource != "" {
			return !isCollection && !spansNamespaces
		}
		return isCollection && !spansNamespaces
	case "update", "patch":
		return !isCollection
	case "deletecollection":
		return !spansNamespaces
	case "get", "list", "watch", "delete":
		return true
	}
	return false
}

// serveMainResource answers a request that names no subresource.
func (h *Handler) serveMainResource(
	w http.ResponseWriter,
	r *http.Request,
	info RequestInfo,
	t service.Target,
	faults []appliedFault,
) error {
	if !t.Kind.SupportsVerb(info.Verb) {
		return methodNotAllowedError()
	}

	switch info.Verb {
	case "get":
		return h.serveGet(w, r, t)
	case "list":
		return h.serveList(w, r, t)
	case "watch":
		return h.serveWatch(w, r, info, t, faults)
	case "create":
		return h.serveCreate(w, r, t)
	case "update":
		return h.serveUpdate(w, r, t)
	case "patch":
		return h.servePatch(w, r, t)
	case "delete":
		return h.serveDelete(w, r, t, faults)
	default: // deletecollection, because supportsMethod allows no other verb
		return h.serveDeleteCollection(w, r, t, faults)
	}
}

// serveUnknownResource answers a request for a resource that is not served.
func (h *Handler) serveUnknownResource(
	w http.ResponseWriter, r *http.Request, info RequestInfo,
) error {
	isBuiltInGroup := slices.ContainsFunc(h.service.Kinds().All(), func(k *kind.Kind) bool {
		isBuiltIn := !k.Custom && !k.Unserved
		return isBuiltIn && k.GVK.Group == info.Group
	})
	if isBuiltInGroup {
		return notFoundError()
	}
	return h.serveUnknownPath(w, r)
}

// serveUnknownPath answers a request for a path outside of the built-in groups.
func (h *Handler) serveUnknownPath(w http.ResponseWriter, r *http.Request) error {
	if h.options.IsAtLeast138 {
		return &apierrors.StatusError{ErrStatus: metav1.Status{
			Status:  metav1.StatusFailure,
			Code:    http.StatusNotFound,
			Reason:  metav1.StatusReasonNotFound,
			Message: "404 page not found",
		}}
	}
	http.NotFound(w, r)
	return nil
}

// notFoundError returns the API's error for an unknown path within a known
// group.
func notFoundError() error {
	return service.GenericStatusError(http.StatusNotFound, "404 page not found")
}

func methodNotAllowedError() error {
	return service.GenericStatusError(http.StatusMethodNotAllowed, "405 method not allowed")
}
