package writes

import (
	"context"
	"net/http"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Reports says what to report of the requests that are made with a context, if they
// pass a Hub. Unlike a Recorder, it needs no Subscriber. All fields are required.
type Reports struct {
	// OnSecret gets each Secret that is sent or received. It is for a caller that
	// displays the errors or logs of a reconcile, and must know the values of these
	// Secrets in order to hide them.
	//
	// It misses the Secrets in watches, in bodies of maxBody bytes or more, and in
	// the body of a request that has no metadata.name, such as most patches. If
	// such a request succeeds, its response is still reported.
	OnSecret func(*wire.Object)

	// OnVersion gets the resourceVersion that a write has given to the object that
	// Resource and Key name.
	OnVersion func(version uint64)
	Resource  schema.GroupResource
	Key       watch.Key
}

// reportsKey is the context key of a *Reports.
type reportsKey struct{}

// WithReports returns a context whose requests are reported to r.
func WithReports(ctx context.Context, r *Reports) context.Context {
	return context.WithValue(ctx, reportsKey{}, r)
}

// reportVersion serves Reports.OnVersion, and leaves the body of the response
// readable. response is nil if the request has failed.
func (h *Hub) reportVersion(to *Reports, sent *http.Request, response *http.Response) {
	r := h.parseRequest(sent)
	isWanted := r != nil && r.Resource.GroupResource() == to.Resource && r.Key == to.Key
	if !isWanted || response == nil {
		return
	}
	if w := writeOf(r, sent, response, nil); w != nil && w.Version != 0 {
		to.OnVersion(w.Version)
	}
}

// reportSecrets passes the Secrets in a request and its response to report. It
// leaves the body of the response readable. response is nil if the request has failed.
func (h *Hub) reportSecrets(report func(*wire.Object), sent *http.Request, response *http.Response) {
	// A watch is left out, because reading its body would block until it ends.
	r := h.parseURL(sent)
	secrets := schema.GroupResource{Resource: "secrets"}
	isForSecrets := r != nil && r.Resource.GroupResource() == secrets
	if !isForSecrets || sent.URL.Query().Has("watch") {
		return
	}

	// The Secret in the request counts even if the server has refused it.
	if object, err := wire.NewObject(sentObject(sent)); err == nil {
		report(object)
	}

	if response == nil || !isSuccess(response.StatusCode) {
		return
	}

	// The response to a read is an object or a list, like that to a write. So a
	// Write can parse it, whatever the method. Its Effect means nothing here.
	parsed := Write{Request: *r}
	parsed.readResponse(sent, response)
	for _, object := range parsed.Items {
		report(object)
	}
	if parsed.Object != nil {
		report(parsed.Object)
	}
}
