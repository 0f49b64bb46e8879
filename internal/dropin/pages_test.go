package dropin_test

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// loseLaterPages imitates kube-apiserver for a kind that it does not cache, if a field selects
// the namespace. Pages have two objects.
func loseLaterPages(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	query := r.URL.Query()
	switch {
	case query.Has("continue"):
		r = r.Clone(r.Context())
		r.URL.RawQuery = "fieldSelector=metadata.name=none"
	case query.Has("limit"):
		r = paging{first: 2}.impose(r)
	}
	return next.RoundTrip(r)
}

// spoilFirstList makes the first list unreadable, so that Hark leaves the next one to client-go.
func spoilFirstList(config *rest.Config) {
	var lists atomic.Int32
	config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if r.URL.Query().Has("watch") || lists.Add(1) > 1 {
			return next.RoundTrip(r)
		}
		return &http.Response{
			StatusCode: http.StatusOK,
			Header:     http.Header{"Content-Type": {"application/json"}},
			Body:       io.NopCloser(strings.NewReader(`{"items": [!]}`)),
		}, nil
	}))
}

// putBehindService gives the server an address that has a namespace in its path.
func putBehindService(config *rest.Config) {
	const prefix = "/api/v1/namespaces/tenant/services/api/proxy"
	config.Host += prefix
	config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		r = r.Clone(r.Context())
		r.URL.Path = strings.TrimPrefix(r.URL.Path, prefix)
		return next.RoundTrip(r)
	}))
}

func selectNamespaceByField(o *metav1.ListOptions) { o.FieldSelector = "metadata.namespace=default" }

func TestList_isCompleteIfAFieldSelectsTheNamespace(t *testing.T) {
	for name, change := range map[string]func(*rest.Config){
		"at once":                  func(*rest.Config) {},
		"after an unreadable list": spoilFirstList,
		"behind a Service":         putBehindService,
	} {
		t.Run(name, func(t *testing.T) {
			contract.OnBoth(t, []contract.Backend{{IsOld: true}}, func(w *contract.World) {
				w.Put("a=1", "b=1", "c=1")
				config := w.Server.Config()
				config.Wrap(flaky.Intercept(loseLaterPages))
				change(config)
				w.Connect(config)
				w.Build("", selectNamespaceByField)

				w.Start()
				rig.Settle(time.Minute)
				contract.Expect(w, w.Differs("list-options", "[a=1 b=1]", "[a=1 b=1 c=1]"), w.Cached())
			})
		})
	}
}

func TestList_keepsItsPagesIfThePathHasTheNamespaceToo(t *testing.T) {
	contract.OnBoth(t, []contract.Backend{{IsOld: true}}, func(w *contract.World) {
		w.Build("default", selectNamespaceByField)
		w.Start()

		var hasLimit []bool
		for _, r := range w.Server.Requests() {
			if r.Verb == "list" {
				hasLimit = append(hasLimit, r.Query.Has("limit"))
			}
		}
		contract.Expect(w, "[true]", hasLimit)
	})
}
