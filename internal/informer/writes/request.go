package writes

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/watch"
)

// Request is a request that may change objects.
type Request struct {
	// Method is POST, PUT, PATCH or DELETE.
	Method   string
	Resource schema.GroupVersionResource
	// Key has no name for a creation, and for the deletion of a collection.
	Key         watch.Key
	Subresource string
}

// Deletes reports whether the request is a deletion or an eviction.
func (r *Request) Deletes() bool { return r.Method == http.MethodDelete || r.Subresource == "eviction" }

// IsOfNamespaces reports whether the request is for Namespaces, which also have finalizers in their spec.
func (r *Request) IsOfNamespaces() bool {
	return r.Resource.GroupResource() == schema.GroupResource{Resource: "namespaces"}
}

// unchanging are the subresources whose requests change no object. Most of them open streams.
var unchanging = []string{"attach", "exec", "portforward", "proxy", "token"}

// parseRequest returns nil for a request that is certain to change nothing on the hub's server.
// See https://kubernetes.io/docs/reference/using-api/api-concepts/#resource-uris.
func (h *Hub) parseRequest(sent *http.Request) *Request {
	switch sent.Method {
	case http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete:
	default:
		return nil
	}
	path, isBelowPrefix := strings.CutPrefix(sent.URL.Path, h.prefix+"/")
	if !isBelowPrefix || sent.URL.Host != h.host {
		return nil
	}
	r := &Request{Method: sent.Method}
	parts := strings.Split(strings.Trim(path, "/"), "/")
	switch {
	case parts[0] == "api" && len(parts) > 2:
		r.Resource.Version = parts[1]
		parts = parts[2:]
	case parts[0] == "apis" && len(parts) > 3:
		r.Resource.Group = parts[1]
		r.Resource.Version = parts[2]
		parts = parts[3:]
	default:
		return nil
	}
	if hasNamespace(r.Resource.Group, parts) {
		r.Key.Namespace = parts[1]
		parts = parts[2:]
	}
	parts = append(parts, "", "")
	r.Resource.Resource = parts[0]
	r.Key.Name = parts[1]
	r.Subresource = parts[2]
	if r.Resource.GroupResource() == (schema.GroupResource{Resource: "bindings"}) { // only its body names the Pod
		r.Resource.Resource = "pods"
		r.Subresource = "binding"
	}
	if slices.Contains(unchanging, r.Subresource) || sent.URL.Query().Has("dryRun") {
		return nil
	}
	return r
}

// hasNamespace reports whether the parts of a path begin with a namespace, and not with an object Namespace.
func hasNamespace(group string, parts []string) bool {
	if parts[0] != "namespaces" || len(parts) < 3 {
		return false
	}
	return group != "" || !slices.Contains([]string{"status", "finalize"}, parts[2])
}

// maxBody limits the bytes of a request or response that are inspected.
const maxBody = wire.DefaultMaxObject

// requestBody returns a copy of the body of a request that has been sent. ok is false if that is not possible.
func requestBody(sent *http.Request) (body []byte, ok bool) {
	if sent.GetBody == nil {
		return nil, sent.Body == nil || sent.Body == http.NoBody
	}
	reader, err := sent.GetBody()
	if err != nil {
		return nil, false
	}
	defer reader.Close()
	body, err = io.ReadAll(io.LimitReader(reader, maxBody))
	return body, err == nil && len(body) < maxBody
}

// deleteOptions reads the options in the body of a deletion or eviction. ok is false if they cannot be read.
func deleteOptions(r *Request, sent *http.Request) (options metav1.DeleteOptions, ok bool) {
	body, ok := requestBody(sent)
	if !ok || len(body) == 0 {
		return options, ok
	}
	eviction := policyv1.Eviction{DeleteOptions: &options} // its versions have the same fields
	var into interface{ Unmarshal([]byte) error } = eviction.DeleteOptions
	if r.Subresource == "eviction" {
		into = &eviction
	}
	var err error
	if envelope, isProtobuf := openEnvelope(body); isProtobuf {
		err = into.Unmarshal(envelope.Raw)
	} else {
		err = json.Unmarshal(body, into)
	}
	return options, err == nil
}
