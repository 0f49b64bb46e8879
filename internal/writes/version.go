package writes

import (
	"context"
	"net/http"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/watch"
)

// versionKey is the context key of a versionReport.
type versionKey struct{}

// versionReport holds the arguments of ReportVersion.
type versionReport struct {
	resource schema.GroupResource
	key      watch.Key
	report   func(version uint64)
}

// ReportVersion returns a context that calls report with the resourceVersion that
// a write with it has given to one object, if the request passes a Hub. Unlike a
// Recorder, it needs no Subscriber.
func ReportVersion(
	ctx context.Context, resource schema.GroupResource, key watch.Key, report func(version uint64),
) context.Context {
	return context.WithValue(ctx, versionKey{}, versionReport{resource, key, report})
}

// reportVersion serves ReportVersion, and leaves the body of the response
// readable. response is nil if the request has failed.
func (h *Hub) reportVersion(sent *http.Request, response *http.Response) {
	wanted, isWanted := sent.Context().Value(versionKey{}).(versionReport)
	if !isWanted || response == nil {
		return
	}

	r := h.parseRequest(sent)
	if r == nil || r.Resource.GroupResource() != wanted.resource || r.Key != wanted.key {
		return
	}
	if w := writeOf(r, sent, response, nil); w != nil && w.Version != 0 {
		wanted.report(w.Version)
	}
}
