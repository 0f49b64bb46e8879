package writes

import (
	"context"
	"net/http"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// secretsKey is the context key of the function of ReportSecrets.
type secretsKey struct{}

// ReportSecrets returns a context that calls report with each Secret that is
// sent or received with it, if the request passes a Hub. It is for a caller
// that displays the errors or logs of a reconcile, and must know the values of
// these Secrets in order to hide them.
//
// It misses the Secrets in watches, in bodies of maxBody bytes or more, and in
// the body of a request that has no metadata.name, such as most patches. If
// such a request succeeds, its response is still reported.
func ReportSecrets(ctx context.Context, report func(*wire.Object)) context.Context {
	return context.WithValue(ctx, secretsKey{}, report)
}

// reportSecrets passes the Secrets in a request and its response to the
// function of ReportSecrets, if the request's context has one. It leaves the
// body of the response readable. response is nil if the request has failed.
func (h *Hub) reportSecrets(sent *http.Request, response *http.Response) {
	report, isWanted := sent.Context().Value(secretsKey{}).(func(*wire.Object))
	if !isWanted {
		return
	}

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
