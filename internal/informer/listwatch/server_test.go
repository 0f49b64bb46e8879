package listwatch

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/kube"
)

// apiOf starts a server and returns it with a client.
func apiOf(t testing.TB, o harktest.Options) (*harktest.Server, *kube.Client) {
	t.Helper()
	server := harktest.StartWith(t, o)
	return server, connect(t, server.Config(), kube.Options{})
}

func create(t testing.TB, server *harktest.Server, objects ...harktest.Object) {
	t.Helper()
	for _, o := range objects {
		if err := server.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
}

func newPod(name string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "default",
		Name:      name,
		Labels:    map[string]string{"app": name},
		Spec:      corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "nginx:1.27"}}},
	}
}

func mustResolve(t testing.TB, client *kube.Client, arg string) kube.Kind {
	t.Helper()
	kind, err := client.Resolve(t.Context(), arg)
	if err != nil {
		t.Fatal(err)
	}
	return kind
}

func TestResolve_findsKindsByAggregatedDiscovery(t *testing.T) {
	server, client := apiOf(t, harktest.Options{})
	for arg, want := range map[string]kube.Kind{
		"po":                 podKind,
		"nodes":              nodeKind,
		"Deployment.v1.apps": deploymentKind,
	} {
		if got := mustResolve(t, client, arg); got != want {
			t.Errorf("Resolve(%q) = %+v; want %+v", arg, got, want)
		}
	}

	server.ForgetRequests()
	mustResolve(t, client, "rs")
	if n := len(server.Requests()); n != 0 {
		t.Errorf("a known kind took %d requests; want none", n)
	}
}

func TestSource_readsAKindOnceItIsDefined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := apiOf(t, harktest.Options{InMemory: true})
		if _, err := client.Resolve(t.Context(), "widgets"); err == nil {
			t.Fatal("widgets are there before their definition")
		}

		if err := server.Register(harktest.Kind{
			GroupVersionKind: widgetKind.GVK,
			ShortNames:       []string{"wd"},
		}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second) // the default of RediscoverInterval
		kind := mustResolve(t, client, "wd")
		if kind != widgetKind {
			t.Errorf("Resolve = %+v; want %+v", kind, widgetKind)
		}

		widget := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"size": int64(3)}}}
		widget.SetGroupVersionKind(kind.GVK)
		widget.SetNamespace("default")
		widget.SetName("w")
		create(t, server, widget)

		all, _ := items(t, New(client, kind, Options{}), protocol.ListOptions{})
		got := &unstructured.Unstructured{}
		if err := codec.Decode(kind.GVK, all[0], got); err != nil {
			t.Fatal(err)
		}
		if size, _, _ := unstructured.NestedInt64(got.Object, "spec", "size"); size != 3 ||
			got.GetKind() != "Widget" {
			t.Errorf("the widget is %v; want size 3", got.Object)
		}
	})
}

// script returns n events of a stream in short form.
func script(t testing.TB, stream protocol.Stream, n int) []string {
	t.Helper()
	var got []string
	for range n {
		event, err := stream.Next()
		switch {
		case err != nil:
			got = append(got, err.Error())
		case event.Object != nil:
			got = append(got, fmt.Sprintf("%s %s", event.Type, event.Object.Key()))
		default:
			got = append(got, fmt.Sprintf("%s end=%v", event.Type, event.InitialEventsEnd))
		}
	}
	return got
}

func TestWatch_readsAStreamingListOverEveryProtocol(t *testing.T) {
	for name, o := range map[string]harktest.Options{"HTTP/1.1": {}, "TLS and HTTP/2": {TLS: true}} {
		for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
			t.Run(name+" "+encoding.String(), func(t *testing.T) {
				server, client := apiOf(t, o)
				a, b := newPod("a"), newPod("b")
				create(t, server, a, b)

				source := New(client, podKind, Options{Namespace: "default", JSON: encoding == wire.JSON})
				stream, err := source.Watch(t.Context(),
					protocol.WatchOptions{SendInitialEvents: true, Timeout: time.Hour})
				if err != nil {
					t.Fatal(err)
				}
				defer stream.Close()
				got := script(t, stream, 3)

				if err := server.ChangeStatus(t.Context(), a, func() {
					a.Status.Phase = corev1.PodRunning
				}); err != nil {
					t.Fatal(err)
				}
				now := int64(0)
				if err := server.Delete(t.Context(), b,
					metav1.DeleteOptions{GracePeriodSeconds: &now}); err != nil {
					t.Fatal(err)
				}
				got = append(got, script(t, stream, 2)...)

				want := []string{
					"ADDED default/a",
					"ADDED default/b",
					"BOOKMARK end=true",
					"MODIFIED default/a",
					"DELETED default/b",
				}
				if diff := cmp.Diff(got, want); diff != "" {
					t.Errorf("the stream is (-got +want):\n%s", diff)
				}
			})
		}
	}
}

func TestList_leavesSelectorsToTheServer(t *testing.T) {
	server, client := apiOf(t, harktest.Options{})
	create(t, server, newPod("a"), newPod("b"), newPod("c"))
	for _, tc := range []struct {
		options Options
		want    int
	}{
		{Options{LabelSelector: "app in (a,b)"}, 2},
		{Options{FieldSelector: "metadata.name=c"}, 1},
		{Options{Namespace: "kube-system"}, 0},
	} {
		if got, _ := items(t, New(client, podKind, tc.options), protocol.ListOptions{}); len(got) != tc.want {
			t.Errorf("%+v: %d pods; want %d", tc.options, len(got), tc.want)
		}
	}

	err := watchError(t, listError(t.Context(), New(client, podKind, Options{LabelSelector: "a in ("})))
	if err.Type != watcherr.Invalid {
		t.Errorf("a selector that does not parse: %s (%v); want invalid", err.Type, err)
	}
}

func TestList_readsPagesToTheEnd(t *testing.T) {
	server, client := apiOf(t, harktest.Options{})
	for i := range 7 {
		create(t, server, newPod(fmt.Sprintf("p%d", i)))
	}

	source := New(client, podKind, Options{})
	var names []string
	o := protocol.ListOptions{Limit: 3}
	for {
		page, meta := items(t, source, o)
		for _, object := range page {
			names = append(names, object.Key().Name)
		}
		o.Continue = meta.Continue
		if o.Continue == "" {
			break
		}
	}

	if diff := cmp.Diff(names, []string{"p0", "p1", "p2", "p3", "p4", "p5", "p6"}); diff != "" {
		t.Errorf("the pages hold (-got +want):\n%s", diff)
	}
}

func TestList_readsALongListWithAndWithoutCompression(t *testing.T) {
	for _, plain := range []bool{false, true} {
		server, _ := apiOf(t, harktest.Options{})
		for i := range 300 { // more than the 128 KiB from which servers compress
			p := newPod(fmt.Sprintf("p%03d", i))
			p.Annotations = map[string]string{"note": strings.Repeat("x", 1000)}
			create(t, server, p)
		}

		config := server.Config()
		config.DisableCompression = plain
		client := connect(t, config, kube.Options{})
		if got, _ := items(t, New(client, podKind, Options{}), protocol.ListOptions{}); len(got) != 300 {
			t.Errorf("DisableCompression %v: %d pods; want 300", plain, len(got))
		}
	}
}

func TestSource_classifiesVersionsThatTheServerCannotServe(t *testing.T) {
	server, client := apiOf(t, harktest.Options{})
	create(t, server, newPod("a"), newPod("b"))

	// Read a first page for its continue token, which the compaction then makes
	// too old.
	source := New(client, podKind, Options{})
	list, err := source.List(t.Context(), protocol.ListOptions{Limit: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer list.Close()
	for err == nil {
		_, err = list.Next()
	}
	create(t, server, newPod("c"))
	server.Compact()

	checkRefused := func(name string, err error, want watcherr.Type) {
		t.Helper()
		if e := watchError(t, err); e.Type != want {
			t.Errorf("%s: %s (%v); want %s", name, e.Type, e, want)
		}
	}

	_, token := list.Meta()
	_, err = source.List(t.Context(), protocol.ListOptions{Continue: token, Limit: 1})
	checkRefused("a token that is too old", err, watcherr.Expired)

	_, err = source.List(t.Context(), protocol.ListOptions{ResourceVersion: "1000000"})
	checkRefused("a version that is too large", err, watcherr.TooLargeVersion)

	// A server may refuse the request, or accept it and send an ERROR event.
	stream, err := source.Watch(t.Context(), protocol.WatchOptions{ResourceVersion: "1"})
	if err == nil {
		defer stream.Close()
		event, nextErr := stream.Next()
		if nextErr != nil || event.Err == nil {
			t.Fatalf("the first event is %+v, %v; want an ERROR", event, nextErr)
		}
		err = event.Err
	}
	checkRefused("a watch from a version that is too old", err, watcherr.Expired)
}

func TestSource_classifiesFaultsOfTheServer(t *testing.T) {
	for _, tc := range []struct {
		name  string
		fault harktest.Fault
		want  watcherr.Type
	}{
		{"forbidden", harktest.Fault{Code: 403}, watcherr.Forbidden},
		{"unauthorized", harktest.Fault{Code: 401}, watcherr.Unauthorized},
		{
			"too many requests",

			harktest.Fault{Code: 429, RetryAfter: 7 * time.Second},
			watcherr.TooManyRequests,
		},
		{"an internal error", harktest.Fault{Code: 500}, watcherr.Unavailable},
		{"no answer at all", harktest.Fault{Refuse: true}, watcherr.Unavailable},
		{"a cut within the body", harktest.Fault{CutAfterBytes: 40}, watcherr.Unavailable},
	} {
		t.Run(tc.name, func(t *testing.T) {
			server, client := apiOf(t, harktest.Options{})
			create(t, server, newPod("a"))
			tc.fault.Verb, tc.fault.Resource = "list", "pods"
			defer server.Inject(tc.fault)()

			err := watchError(t, listError(t.Context(), New(client, podKind, Options{})))
			if err.Type != tc.want || err.RetryAfter != tc.fault.RetryAfter {
				t.Errorf("%s, wait %s (%v); want %s, %s",
					err.Type, err.RetryAfter, err, tc.want, tc.fault.RetryAfter)
			}
		})
	}
}

func TestWatch_classifiesFaultsWithinTheStream(t *testing.T) {
	for _, tc := range []struct {
		name  string
		fault harktest.Fault
		want  watcherr.Type
	}{
		{"a cut within an event", harktest.Fault{AfterEvents: 1, CutEvent: true}, watcherr.Unavailable},
		{
			"an object that does not decode",

			harktest.Fault{AfterEvents: 1, MalformedEvent: true},
			watcherr.BadObject,
		},
		{
			"an expired version, as an event",

			harktest.Fault{
				AfterEvents: 1,
				EventError:  true,
				Code:        410,
				Reason:      metav1.StatusReasonExpired,
			},
			watcherr.Expired,
		},
	} {
		for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
			t.Run(tc.name+" "+encoding.String(), func(t *testing.T) {
				server, client := apiOf(t, harktest.Options{TLS: true})
				create(t, server, newPod("a"), newPod("b"), newPod("c"))
				tc.fault.Verb = "watch"
				defer server.Inject(tc.fault)()

				stream, err := New(client, podKind, Options{JSON: encoding == wire.JSON}).
					Watch(t.Context(), protocol.WatchOptions{SendInitialEvents: true})
				if err != nil {
					t.Fatal(err)
				}
				defer stream.Close()

				if event, err := stream.Next(); err != nil || event.Object.Key().Name != "a" {
					t.Fatalf("the first event is %+v, %v; want a", event, err)
				}

				event, err := stream.Next()
				if event.Err != nil {
					err = event.Err
				}
				if e := watchError(t, err); e.Type != tc.want {
					t.Errorf("%s (%v); want %s", e.Type, e, tc.want)
				}

				// Only a bad object leaves the rest of the stream readable.
				if tc.want == watcherr.BadObject {
					if event, err := stream.Next(); err != nil || event.Object.Key().Name != "c" {
						t.Errorf("the event after it is %+v, %v; want c", event, err)
					}
				}
			})
		}
	}
}

func TestList_reportsARefusedConnectionAsUnavailable(t *testing.T) {
	server, client := apiOf(t, harktest.Options{})
	up := server.GoDown()
	err := watchError(t, listError(t.Context(), New(client, podKind, Options{})))
	if err.Type != watcherr.Unavailable || !strings.Contains(err.Message, "was refused") {
		t.Errorf("%s, %q; want unavailable, and that it was refused", err.Type, err.Message)
	}

	if err := up(); err != nil {
		t.Fatal(err)
	}
	if err := listError(t.Context(), New(client, podKind, Options{})); err != io.EOF {
		t.Errorf("when the server is back: %v; want a list", err)
	}
}

func TestList_timesOutOnASilentServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, client := apiOf(t, harktest.Options{InMemory: true})
		defer server.Inject(harktest.Fault{Verb: "list", Silent: true})()

		start := time.Now()
		err := watchError(t, listError(t.Context(), New(client, podKind, Options{})))
		if err.Type != watcherr.Unavailable || time.Since(start) != 2*time.Minute {
			t.Errorf("%s after %s; want unavailable after %s", err.Type, time.Since(start), 2*time.Minute)
		}
	})
}

// TestSource_givesTheSameObjectsInBothEncodings compares decoded objects with
// those of client-go's dynamic client.
func TestSource_givesTheSameObjectsInBothEncodings(t *testing.T) {
	server, client := apiOf(t, harktest.Options{TrackManagedFields: true})
	one := int32(1)
	deployment := &appsv1.Deployment{
		Namespace: "default", Name: "web",
		Spec: appsv1.DeploymentSpec{
			Replicas: &one,
			Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": "web"}},
				Spec:       newPod("x").Spec,
			},
		},
	}
	secret := &corev1.Secret{
		Namespace: "default", Name: "s",
		Data: map[string][]byte{"k": {0, 255}},
	}
	create(t, server, newPod("a"), deployment, secret)

	others, err := dynamic.NewForConfigAndClient(client.Config(), client.HTTP())
	if err != nil {
		t.Fatal(err)
	}

	for arg, name := range map[string]string{"pods": "a", "deployments": "web", "secrets": "s"} {
		kind := mustResolve(t, client, arg)
		want, err := others.Resource(kind.GVR).Namespace("default").
			Get(t.Context(), name, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}

		for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
			source := New(client, kind, Options{
				JSON:          encoding == wire.JSON,
				FieldSelector: "metadata.name=" + name,
			})
			all, _ := items(t, source, protocol.ListOptions{})
			got := &unstructured.Unstructured{}
			if err := codec.Decode(kind.GVK, all[0], got); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(got.Object, want.Object); diff != "" {
				t.Errorf("%s in %s: Decode (-got +want):\n%s", kind, encoding, diff)
			}
		}
	}
}

// The server selects by "" for a field that is null.
func TestSelects_leavesANullFieldToTheServer(t *testing.T) {
	_, client := apiOf(t, harktest.Options{})
	kind := kube.Kind{
		GVK: schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"},
		GVR: schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "widgets"},
	}
	object, err := wire.NewObject(wire.JSON, []byte(`{"metadata":{"name":"a"},"spec":{"color":null}}`))
	if err != nil {
		t.Fatal(err)
	}

	for _, selector := range []string{"spec.color=", "spec.color!="} {
		if _, isCertain := New(client, kind, Options{FieldSelector: selector}).Selects(object); isCertain {
			t.Errorf("%s: the answer is certain", selector)
		}
	}
}
