package writes

import (
	"context"
	"net/http"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// secretsKey is the context key of the function of ReportSecrets.
type secretsKey struct{}

// ReportSecrets returns a context that calls report with the Secrets in its
// requests and responses, if they pass a Hub. The caller can then hide their
// values in what it displays.
//
// It misses watches, very long lists, and a refused request whose body has no
// name.
func ReportSecrets(ctx context.Context, report func(*wire.Object)) context.Context {
	return context.WithValue(ctx, secretsKey{}, report)
}

// reportSecrets passes the Secrets of one exchange to the function of
// ReportSecrets, if the request has one. It leaves the body of the response
// readable. The response may be nil.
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

	// The response to a read has the same forms as that to a write.
	read := Write{Request: *r}
	read.readResponse(sent, response)
	for _, object := range read.Items {
		report(object)
	}
	if read.Object != nil {
		report(read.Object)
	}
}
