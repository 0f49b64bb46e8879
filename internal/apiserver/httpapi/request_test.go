package httpapi

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestInfoOf_parsesPaths(t *testing.T) {
	for _, tc := range []struct {
		method, target string
		want           RequestInfo
	}{
		{"GET", "/", RequestInfo{Verb: "get"}},
		{"GET", "/api/v1", RequestInfo{Verb: "get"}},
		{"GET", "/api/v1/pods", RequestInfo{Verb: "list", Version: "v1", Resource: "pods"}},
		{"GET", "/api/v1/pods/?watch=1", RequestInfo{Verb: "watch", Version: "v1", Resource: "pods"}},
		{"GET", "/api/v1/pods?watch=false", RequestInfo{Verb: "list", Version: "v1", Resource: "pods"}},
		{"GET", "/api/v1/watch/namespaces/ns/pods/a", RequestInfo{
			Verb: "watch", Version: "v1", Resource: "pods", Namespace: "ns", Name: "a",
		}},
		{"GET", "/api/v1/namespaces/ns/pods/a?watch=true", RequestInfo{
			Verb: "get", Version: "v1", Resource: "pods", Namespace: "ns", Name: "a",
		}},
		{"HEAD", "/api/v1/namespaces/ns/pods/a", RequestInfo{
			Verb: "head", Version: "v1", Resource: "pods", Namespace: "ns", Name: "a",
		}},
		{"GET", "/api/v1/namespaces", RequestInfo{Verb: "list", Version: "v1", Resource: "namespaces"}},
		{"GET", "/api/v1/namespaces/ns", RequestInfo{
			Verb: "get", Version: "v1", Resource: "namespaces", Name: "ns",
		}},
		{"PUT", "/api/v1/namespaces/ns/finalize", RequestInfo{
			Verb: "update", Version: "v1", Resource: "namespaces", Name: "ns", Subresource: "finalize",
		}},
		{"PATCH", "/api/v1/namespaces/ns/status", RequestInfo{
			Verb: "patch", Version: "v1", Resource: "namespaces", Name: "ns", Subresource: "status",
		}},
		{"POST", "/apis/apps/v1/namespaces/ns/deployments", RequestInfo{
			Verb: "create", Group: "apps", Version: "v1", Resource: "deployments", Namespace: "ns",
		}},
		{"DELETE", "/apis/apps/v1/namespaces/ns/deployments", RequestInfo{
			Verb: "deletecollection", Group: "apps", Version: "v1", Resource: "deployments",
			Namespace: "ns",
		}},
		{"DELETE", "/apis/apps/v1/namespaces/ns/deployments/web", RequestInfo{
			Verb: "delete", Group: "apps", Version: "v1", Resource: "deployments",
			Namespace: "ns", Name: "web",
		}},
		{"GET", "/api/v1/namespaces/ns/services/s/proxy/a/b", RequestInfo{
			Verb: "get", Version: "v1", Resource: "services",
			Namespace: "ns", Name: "s", Subresource: "proxy",
		}},
		{"OPTIONS", "/api/v1/pods", RequestInfo{Verb: "options", Version: "v1", Resource: "pods"}},
	} {
		r := httptest.NewRequest(tc.method, tc.target, nil)
		if d := cmp.Diff(tc.want, InfoOf(r)); d != "" {
			t.Errorf("%s %s (-want +got):\n%s", tc.method, tc.target, d)
		}
	}
}

func TestParseAccept_ordersByQuality(t *testing.T) {
	var got []string
	for _, c := range parseAccept(
		"text/html;q=0.1, application/json;as=Table;g=meta.k8s.io;v=v1;q=0.5,bad;;,application/yaml",
	) {
		got = append(got, c.mediaType+" "+c.params["as"])
	}
	if want := "application/yaml |application/json Table|text/html "; strings.Join(got, "|") != want {
		t.Errorf("clauses = %q; want %q", strings.Join(got, "|"), want)
	}
}

func FuzzInfoOf(f *testing.F) {
	f.Add("GET", "/api/v1/namespaces/a/pods/b/status", "watch=1")
	f.Add("DELETE", "/apis///", "watch")
	f.Add("GET", "/api/v1//a/status", "")
	f.Fuzz(func(t *testing.T, method, path, query string) {
		info := InfoOf(&http.Request{Method: method, URL: &url.URL{Path: path, RawQuery: query}})
		if info.Subresource != "" && info.Resource == "" {
			t.Errorf("%s %s: a subresource without a resource: %+v", method, path, info)
		}
	})
}

func FuzzParseAccept(f *testing.F) {
	f.Add("application/json;as=Table;g=meta.k8s.io;v=v1,*/*;q=0.1")
	f.Fuzz(func(t *testing.T, header string) {
		for _, c := range parseAccept(header) {
			if form, ok := c.representation(); ok && form == asTable &&
				c.mediaType == "application/vnd.kubernetes.protobuf" {
				t.Errorf("a table in protobuf was accepted of %q", header)
			}
		}
	})
}
