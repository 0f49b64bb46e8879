package listwatch

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/kube"
)

func TestList_readsItemsAndMetadataInBothEncodings(t *testing.T) {
	both(t, func(t *testing.T, mediaType string) {
		list := &corev1.PodList{
			ResourceVersion: "77", Continue: "next",
			Items: []corev1.Pod{*wiretest.Pod("a", "1"), *wiretest.Pod("b", "2")},
		}
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", mediaType)
			w.Write(encode(t, mediaType, list))
		})

		got, meta := items(t, New(client, podKind, Options{}), protocol.ListOptions{})
		if len(got) != 2 || got[1].Key().String() != "default/b" || got[1].ResourceVersion() != "2" {
			t.Errorf("the items are %v; want a@1 and b@2", got)
		}
		if want := (wire.ListMeta{ResourceVersion: "77", Continue: "next"}); meta != want {
			t.Errorf("Meta() = %+v; want %+v", meta, want)
		}
	})
}

func TestList_keepsManagedFieldsByDefault(t *testing.T) {
	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", wire.ContentTypeProtobuf)
		list := &corev1.PodList{Items: []corev1.Pod{*wiretest.Pod("a", "1")}}
		w.Write(encode(t, wire.ContentTypeProtobuf, list))
	})

	for _, keep := range []bool{false, true} {
		got, _ := items(t, New(client, podKind, Options{DropManagedFields: !keep}), protocol.ListOptions{})
		decoded, err := codec.As[corev1.Pod](got[0])
		if err != nil {
			t.Fatal(err)
		}
		if has := len(decoded.ManagedFields) > 0; has != keep {
			t.Errorf("keep %v: managedFields are there: %v", keep, has)
		}
	}
}

func TestRequests_haveTheParametersOfTheAPI(t *testing.T) {
	list := func(o protocol.ListOptions) func(*testing.T, *Source) {
		return func(t *testing.T, s *Source) { s.List(t.Context(), o) }
	}
	watching := func(o protocol.WatchOptions) func(*testing.T, *Source) {
		return func(t *testing.T, s *Source) { s.Watch(t.Context(), o) }
	}
	everything := Options{Namespace: "shop", LabelSelector: "app in (a,b)", FieldSelector: "metadata.name=x"}

	for _, tc := range []struct {
		name    string
		prefix  string
		kind    kube.Kind
		options Options
		send    func(*testing.T, *Source)
		path    string
		query   string // as it is read
	}{
		{"a consistent list", "", podKind, Options{}, list(protocol.ListOptions{}), "/api/v1/pods", ""},
		{"any state", "", podKind, Options{}, list(protocol.ListOptions{ResourceVersion: "0"}),
			"/api/v1/pods", "resourceVersion=0"},
		{"a state not older", "", podKind, Options{}, list(protocol.ListOptions{ResourceVersion: "9"}),
			"/api/v1/pods", "resourceVersion=9"},
		{"a first page", "", podKind, Options{}, list(protocol.ListOptions{Limit: 500}),
			"/api/v1/pods", "limit=500"},
		{"a first page not older", "", podKind, Options{},
			list(protocol.ListOptions{Limit: 500, ResourceVersion: "9"}),
			"/api/v1/pods", "limit=500&resourceVersion=9&resourceVersionMatch=NotOlderThan"},
		{"a further page, whose token has the version", "", podKind, Options{},
			list(protocol.ListOptions{Limit: 500, Continue: "tok&en", ResourceVersion: "9"}),
			"/api/v1/pods", "continue=tok&en&limit=500"},
		{"no pages if only a field selects one namespace", "", podKind,
			Options{FieldSelector: "metadata.namespace=shop,spec.nodeName=a"}, list(protocol.ListOptions{Limit: 500}),
			"/api/v1/pods", "fieldSelector=metadata.namespace=shop,spec.nodeName=a"},
		{"but a limit for its version", "", podKind,
			Options{FieldSelector: "metadata.namespace=shop"}, list(protocol.ListOptions{Limit: 1, VersionOnly: true}),
			"/api/v1/pods", "fieldSelector=metadata.namespace=shop&limit=1"},
		{"pages if the path has the namespace too", "", podKind,
			Options{Namespace: "shop", FieldSelector: "metadata.namespace=shop"}, list(protocol.ListOptions{Limit: 500}),
			"/api/v1/namespaces/shop/pods", "fieldSelector=metadata.namespace=shop&limit=500"},
		{"pages if a field excludes a namespace", "", podKind,
			Options{FieldSelector: "metadata.namespace!=shop"}, list(protocol.ListOptions{Limit: 500}),
			"/api/v1/pods", "fieldSelector=metadata.namespace!=shop&limit=500"},
		{"selectors and a namespace", "", podKind, everything, list(protocol.ListOptions{}),
			"/api/v1/namespaces/shop/pods", "fieldSelector=metadata.name=x&labelSelector=app in (a,b)"},
		{"a named group", "", widgetKind, everything, list(protocol.ListOptions{}),
			"/apis/example.com/v1/namespaces/shop/widgets",
			"fieldSelector=metadata.name=x&labelSelector=app in (a,b)"},
		{"a cluster-scoped kind has no namespace", "", nodeKind, Options{Namespace: "shop"},
			list(protocol.ListOptions{}),
			"/api/v1/nodes", ""},
		{"a server behind a path", "/clusters/c1/", podKind, Options{}, list(protocol.ListOptions{}),
			"/clusters/c1/api/v1/pods", ""},
		{"a watch from a version", "", podKind, Options{},
			watching(protocol.WatchOptions{ResourceVersion: "9", Timeout: 5 * time.Minute}),
			"/api/v1/pods", "allowWatchBookmarks=true&resourceVersion=9&timeoutSeconds=300&watch=1"},
		{"a streaming list", "", podKind, everything,
			watching(protocol.WatchOptions{SendInitialEvents: true}),
			"/api/v1/namespaces/shop/pods",
			"allowWatchBookmarks=true&fieldSelector=metadata.name=x&labelSelector=app in (a,b)" +
				"&resourceVersionMatch=NotOlderThan&sendInitialEvents=true&watch=1"},
		{"a streaming list not older", "", podKind, Options{},
			watching(protocol.WatchOptions{SendInitialEvents: true, ResourceVersion: "9"}),
			"/api/v1/pods",
			"allowWatchBookmarks=true&resourceVersion=9" +
				"&resourceVersionMatch=NotOlderThan&sendInitialEvents=true&watch=1"},
		{"a part of a second is a second", "", podKind, Options{},
			watching(protocol.WatchOptions{Timeout: time.Millisecond}),
			"/api/v1/pods", "allowWatchBookmarks=true&timeoutSeconds=1&watch=1"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var got *http.Request
			client := connect(t, &rest.Config{
				Host: "http://server.test" + tc.prefix,
				Transport: transport(func(r *http.Request) (*http.Response, error) {
					got = r
					return answer(http.StatusServiceUnavailable, "text/plain", ""), nil
				}),
			}, kube.Options{})

			tc.send(t, New(client, tc.kind, tc.options))
			query, err := url.QueryUnescape(got.URL.RawQuery)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(
				[]string{got.Method, got.URL.Path, query},
				[]string{"GET", tc.path, tc.query},
			); diff != "" {
				t.Errorf("the request is (-got +want):\n%s", diff)
			}
		})
	}
}

func TestList_rejectsANamespaceThatIsAPath(t *testing.T) {
	client := serve(t, func(w http.ResponseWriter, r *http.Request) { t.Errorf("%s was requested", r.URL) })
	for _, namespace := range []string{"..", ".", "a/b", "a%2fb"} {
		err := listError(t.Context(), New(client, podKind, Options{Namespace: namespace}))
		if e := watchError(t, err); e.Type != watcherr.Invalid {
			t.Errorf("namespace %q: %s; want invalid", namespace, e.Type)
		}
	}
}

func TestRequests_haveTheAcceptHeaderOfKindAndOptions(t *testing.T) {
	for _, tc := range []struct {
		kind kube.Kind
		json bool
		want string
	}{
		{podKind, false, "application/vnd.kubernetes.protobuf,application/json"},
		{podKind, true, "application/json"},
		{widgetKind, false, "application/json"},
	} {
		var got string
		client := connect(t, &rest.Config{
			Host: "server.test",
			Transport: transport(func(r *http.Request) (*http.Response, error) {
				got = r.Header.Get("Accept")
				return answer(http.StatusServiceUnavailable, "text/plain", ""), nil
			}),
		}, kube.Options{})

		New(client, tc.kind, Options{JSON: tc.json}).List(t.Context(), protocol.ListOptions{})
		if got != tc.want {
			t.Errorf("%s, JSON %v: Accept is %q; want %q", tc.kind, tc.json, got, tc.want)
		}
	}
}

func TestList_usesOnlyJSONAfterProtobufWasRejected(t *testing.T) {
	for _, code := range []int{http.StatusNotAcceptable, http.StatusUnsupportedMediaType} {
		var accepts []string
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			accepts = append(accepts, r.Header.Get("Accept"))
			if strings.Contains(r.Header.Get("Accept"), "protobuf") {
				w.WriteHeader(code)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			list := &corev1.PodList{Items: []corev1.Pod{*wiretest.Pod("a", "1")}}
			w.Write(encode(t, wire.ContentTypeJSON, list))
		})

		source := New(client, podKind, Options{})
		for range 2 {
			if got, _ := items(t, source, protocol.ListOptions{}); len(got) != 1 {
				t.Fatalf("%d: %d items; want 1", code, len(got))
			}
		}
		if diff := cmp.Diff(accepts, []string{acceptBoth, acceptJSON, acceptJSON}); diff != "" {
			t.Errorf("%d: the Accept headers are (-got +want):\n%s", code, diff)
		}
	}
}

func TestList_readsACompressedBody(t *testing.T) {
	both(t, func(t *testing.T, mediaType string) {
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Accept-Encoding") != "gzip" {
				t.Errorf("Accept-Encoding is %q; want gzip", r.Header.Get("Accept-Encoding"))
			}
			w.Header().Set("Content-Type", mediaType)
			w.Header().Set("Content-Encoding", "gzip")
			z := gzip.NewWriter(w)
			z.Write(encode(t, mediaType, &corev1.PodList{Items: []corev1.Pod{*wiretest.Pod("a", "1")}}))
			z.Close()
		})

		if got, _ := items(t, New(client, podKind, Options{}), protocol.ListOptions{}); len(got) != 1 {
			t.Errorf("%d items; want 1", len(got))
		}
	})
}

func TestList_reportsACutCompressedBodyAsUnavailable(t *testing.T) {
	var whole bytes.Buffer
	z := gzip.NewWriter(&whole)
	z.Write(encode(t, wire.ContentTypeJSON, &corev1.PodList{Items: []corev1.Pod{*wiretest.Pod("a", "1")}}))
	z.Close()

	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", wire.ContentTypeJSON)
		w.Header().Set("Content-Encoding", "gzip")
		w.Write(whole.Bytes()[:whole.Len()/2])
	})

	err := listError(t.Context(), New(client, podKind, Options{}))
	if e := watchError(t, err); e.Type != watcherr.Unavailable ||
		!strings.Contains(e.Message, "connection was lost") {
		t.Errorf("the error is %s, %q; want unavailable, and that the connection was lost", e.Type, e.Message)
	}
}

func TestList_reusesTheConnectionForTheNextPage(t *testing.T) {
	both(t, func(t *testing.T, mediaType string) {
		peers := map[string]bool{}
		client := serve(t, func(w http.ResponseWriter, r *http.Request) {
			peers[r.RemoteAddr] = true
			w.Header().Set("Content-Type", mediaType)
			w.(http.Flusher).Flush() // chunked, so that the end of the body is a read of its own
			w.Write(encode(t, mediaType, &corev1.PodList{Items: []corev1.Pod{*wiretest.Pod("a", "1")}}))
		})

		source := New(client, podKind, Options{})
		for range 3 {
			items(t, source, protocol.ListOptions{})
		}
		if len(peers) != 1 {
			t.Errorf("%d connections were used; want 1", len(peers))
		}
	})
}

// replaced starts a server that serves widgets in v2 and no longer in v1.
func replaced(t *testing.T) *kube.Client {
	t.Helper()
	server, client := apiOf(t, harktest.Options{})
	create(t, server, widgetDefinition(false))
	return client
}

func TestSource_goesOnWithAnotherVersion(t *testing.T) {
	source := New(replaced(t), widgetKind, Options{AnyVersion: true})
	if _, meta := items(t, source, protocol.ListOptions{}); meta.ResourceVersion == "" {
		t.Error("the list has no version")
	}
	if got := source.Kind().GVK.Version; got != "v2" {
		t.Errorf("the version is %s; want v2", got)
	}
}

func TestSource_namesTheVersionThatIsServed(t *testing.T) {
	_, err := New(replaced(t), widgetKind, Options{}).List(t.Context(), protocol.ListOptions{})
	want := "list widgets.example.com in all namespaces: " +
		`the server doesn't have a resource type "widgets" in group "example.com" and version "v1", but in version "v2"`
	if e := watchError(t, err); e.Type != watcherr.NotFound || e.Message != want {
		t.Errorf("the error is %s, %q; want %q", e.Type, e.Message, want)
	}
}

func TestResolve_namesTheVersionThatIsServed(t *testing.T) {
	_, err := replaced(t).Resolve(t.Context(), "widgets.v1.example.com")
	want := `the server doesn't have a resource type "widgets" in group "example.com" and version "v1", but in version "v2"`
	if err == nil || err.Error() != want {
		t.Errorf("the error is %v; want %s", err, want)
	}
}

func TestInNamespace_keepsTheRateLimiterOfTheSource(t *testing.T) {
	source := New(serve(t, http.NotFound), podKind, Options{})
	source.connection.Limiter = flowcontrol.NewTokenBucketRateLimiter(1, 1)

	if got := source.inNamespace("a").connection.Limiter; got != source.connection.Limiter {
		t.Errorf("the rate limiter is a %T; want that of the source", got)
	}
}
