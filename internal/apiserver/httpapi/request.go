package httpapi

import (
	"net/http"
	"net/url"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// RequestInfo describes a request in the terms of the Kubernetes API. Requests
// are routed, recorded and matched against faults by it. For example:
//
//	PUT /apis/apps/v1/namespaces/shop/deployments/web/scale
//
// has the verb "update", the group "apps", the version "v1", the namespace
// "shop", the resource "deployments", the name "web" and the subresource
// "scale".
type RequestInfo struct {
	// Verb is get, list, watch, create, update, patch, delete or
	// deletecollection. If the path names no resource, or the API has no verb for
	// the HTTP method, Verb is the method in lower case.
	Verb string

	Group       string // "" for the core group
	Version     string
	Resource    string // "" for paths that name no resource
	Namespace   string // "" for all namespaces, or a cluster-scoped resource
	Name        string // "" for a collection
	Subresource string
}

// IsResourceRequest reports whether the request names a resource.
func (i RequestInfo) IsResourceRequest() bool { return i.Resource != "" }

// GVR returns the group, version and resource of the request.
func (i RequestInfo) GVR() schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: i.Group, Version: i.Version, Resource: i.Resource}
}

// InfoOf returns the description of a request. It parses the paths
// /api/VERSION/… and /apis/GROUP/VERSION/…, which name a resource. For any other
// path, including those of discovery, it sets only the verb.
func InfoOf(r *http.Request) RequestInfo {
	info := RequestInfo{Verb: strings.ToLower(r.Method)}
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	switch {
	case parts[0] == "api" && len(parts) > 2:
		info.Version = parts[1]
		parts = parts[2:]
	case parts[0] == "apis" && len(parts) > 3:
		info.Group = parts[1]
		info.Version = parts[2]
		parts = parts[3:]
	default:
		return info
	}

	// A watch also has an older path, such as /api/v1/watch/pods.
	hasWatchPath := parts[0] == "watch" && len(parts) > 1
	if hasWatchPath {
		parts = parts[1:]
	}

	info.setFromPath(parts)

	// The watch parameter is ignored in a request for a single object.
	hasWatchParameter := info.Name == "" && isTrue(r.URL.Query(), "watch")
	isWatch := hasWatchPath || hasWatchParameter
	info.Verb = verbOf(r.Method, info.Name, isWatch)
	return info
}

// setFromPath sets the fields from the segments that follow the version:
//
//	[namespaces/NAMESPACE/]RESOURCE[/NAME[/SUBRESOURCE[/REST]]]
func (i *RequestInfo) setFromPath(parts []string) {
	// In namespaces/a/status, the last segment is a subresource of the namespace,
	// and not a resource within it. The same goes for finalize.
	isInNamespace := parts[0] == "namespaces" && len(parts) > 2 &&
		parts[2] != "status" && parts[2] != "finalize"
	if isInNamespace {
		i.Namespace = parts[1]
		parts = parts[2:]
	}

	i.Resource = parts[0]
	if i.Resource == "" {
		return // the path has "//", and names nothing
	}
	if len(parts) > 1 {
		i.Name = parts[1]
	}
	if len(parts) > 2 {
		i.Subresource = parts[2]
	}
}

// isTrue reads a boolean parameter as a real server does: if the parameter is
// present, every value but "0" and "false" is true, even an empty one.
func isTrue(query url.Values, name string) bool {
	values, found := query[name]
	return found && values[0] != "0" && !strings.EqualFold(values[0], "false")
}

// verbOf returns the API verb for an HTTP method. name is empty for a
// collection.
func verbOf(method, name string, isWatch bool) string {
	switch method {
	case http.MethodPost:
		return "create"
	case http.MethodPut:
		return "update"
	case http.MethodPatch:
		return "patch"
	case http.MethodDelete:
		if name == "" {
			return "deletecollection"
		}
		return "delete"
	case http.MethodGet:
		if isWatch {
			return "watch"
		}
		if name == "" {
			return "list"
		}
		return "get"
	}
	return strings.ToLower(method)
}
