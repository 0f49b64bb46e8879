package dropin

import (
	"context"
	"net/http"
	"path"

	"github.com/gocampus/hark/internal/informer/listwatch"
)

// The later pages of some lists are wrong: see listwatch.BreaksPages. Only the request shows
// that, because the ListerWatcher adds the selectors. So the informer marks its lists, and the
// transport of LendBodies takes their limit out. The program's own lists stay as they are.

// informersListKey is the context key of markAsInformersList.
type informersListKey struct{}

func markAsInformersList(ctx context.Context) context.Context {
	return context.WithValue(ctx, informersListKey{}, true)
}

// withoutBrokenPages removes the limit of an informer's list whose later pages would be wrong.
func withoutBrokenPages(request *http.Request) *http.Request {
	if request.Context().Value(informersListKey{}) == nil {
		return request
	}

	// Only the end of the path counts, because the server's address may name a namespace too.
	isInNamespace := path.Base(path.Dir(path.Dir(request.URL.Path))) == "namespaces"
	query := request.URL.Query()
	if isInNamespace || !listwatch.BreaksPages(query.Get("fieldSelector")) {
		return request
	}

	query.Del("limit")
	request = request.Clone(request.Context())
	request.URL.RawQuery = query.Encode()
	return request
}
