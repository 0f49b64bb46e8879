package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/service"
)

// serve answers a request that no fault has answered.
func (h *Handler) serve(
	w http.ResponseWriter, r *http.Request, info RequestInfo, effects []appliedFault,
) {
	do := h.serveNonResource
	if info.IsResourceRequest() {
		do = func(w http.ResponseWriter, r *http.Request) error {
			return h.serveResource(w, r, info, effects)
		}
	}
	if err := do(w, r); err != nil {
		h.writeError(w, r, err)
	}
}

// serveNonResource answers requests whose path names no resource.
func (h *Handler) serveNonResource(w http.ResponseWriter, r *http.Request) error {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	switch {
	case r.URL.Path == "/version":
		return h.writePlainJSON(w, r, h.options.Version)
	case parts[0] == "healthz" || parts[0] == "livez" || parts[0] == "readyz":
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = w.Write([]byte("ok"))
	case parts[0] == "api" && len(parts) == 1:
		return h.serveGroups(w, r, true /* core */)
	case parts[0] == "apis" && len(parts) == 1:
		return h.serveGroups(w, r, false /* core */)
	case parts[0] == "api" && len(parts) == 2:
		return h.serveResources(w, r, "", parts[1])
	case parts[0] == "apis" && len(parts) == 2:
		return h.serveGroup(w, r, parts[1])
	case parts[0] == "apis" && len(parts) == 3:
		return h.serveResources(w, r, parts[1], parts[2])
	case parts[0] == "openapi":
		return h.serveOpenAPI(w, r, parts[1:])
	case r.URL.Path == "/":
		return h.writePlainJSON(w, r, map[string][]string{"paths": h.rootPaths()})
	default:
		http.NotFound(w, r)
	}
	return nil
}

// serveResource answers a request for a resource. Like the functions that it
// calls, it writes no response if it returns an error.
func (h *Handler) serveResource(
	w http.ResponseWriter, r *http.Request, info RequestInfo, effects []appliedFault,
) error {
	k := h.service.ServedKind(info.GVR())
	if k == nil || k.Unserved {
		return h.serveUnknownResource(w, r, info)
	}

	t := service.Target{
		Kind:        k,
		Namespace:   info.Namespace,
		Name:        info.Name,
		Subresource: info.Subresource,
		Author:      service.AuthorOf(r.Context()),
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
		return h.serveSubresource(w, r, info, t)
	}
	return h.serveMainResource(w, r, info, t, effects)
}

// pathMatchesScope reports whether the path has a namespace if the kind needs
// one. Lists may omit it.
func pathMatchesScope(k *kind.Kind, info RequestInfo) bool {
	if !k.Namespaced {
		return info.Namespace == ""
	}
	return info.Namespace != "" || info.Name == ""
}

// supportsMethod reports whether a path, of one object or of a collection,
// supports the request's method.
func supportsMethod(k *kind.Kind, info RequestInfo) bool {
	switch info.Verb {
	case "create":
		// A POST goes either to a collection, or to a subresource of one object.
		return (info.Name == "") == (info.Subresource == "") &&
			(info.Namespace != "" || !k.Namespaced)
	case "update", "patch":
		return info.Name != ""
	case "deletecollection":
		return info.Namespace != "" || !k.Namespaced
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
	effects []appliedFault,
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
		return h.serveWatch(w, r, info, t, effects)
	case "create":
		return h.serveCreate(w, r, t)
	case "update":
		return h.serveUpdate(w, r, t)
	case "patch":
		return h.servePatch(w, r, t)
	case "delete":
		return h.serveDelete(w, r, t, effects)
	}
	return h.serveDeleteCollection(w, r, t, effects)
}

// serveUnknownResource answers a request for a resource that is not served. The
// response is a Status if the group is built in, and plain text otherwise.
func (h *Handler) serveUnknownResource(
	w http.ResponseWriter, r *http.Request, info RequestInfo,
) error {
	known := slices.ContainsFunc(h.service.Kinds().All(), func(k *kind.Kind) bool {
		return !k.Custom && !k.Unserved && k.GVK.Group == info.Group
	})
	if known {
		return notFoundError()
	}
	http.NotFound(w, r)
	return nil
}

// notFoundError is the API's response to an unknown path below a known group
// and version.
func notFoundError() error {
	return service.GenericStatusError(http.StatusNotFound, "404 page not found")
}

func methodNotAllowedError() error {
	return service.GenericStatusError(http.StatusMethodNotAllowed, "405 method not allowed")
}
