package clientgo_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/gentype"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// subject is a kind, with the namespace in which a test uses it.
type subject struct {
	kind      schema.GroupVersionKind
	namespace string
}

var (
	customGroup = schema.GroupVersion{Group: "example.com", Version: "v1"}
	subjects    = []subject{
		{corev1.SchemeGroupVersion.WithKind("Secret"), "default"},
		{corev1.SchemeGroupVersion.WithKind("Node"), ""},
		{customGroup.WithKind("Widget"), "default"},
		{customGroup.WithKind("Region"), ""},
	}
)

func (s subject) isCustom() bool { return s.kind.Group != "" }

func (s subject) resource() schema.GroupVersionResource {
	return s.kind.GroupVersion().WithResource(strings.ToLower(s.kind.Kind) + "s")
}

func (s subject) create(w *contract.World, names ...string) {
	for _, name := range names {
		o := new(unstructured.Unstructured)
		o.SetGroupVersionKind(s.kind)
		o.SetName(name)
		if s.isCustom() {
			o.Object["spec"] = map[string]any{"int": int64(1 << 60), "float": 0.5, "list": []any{nil}}
		}
		client := w.Dynamic.Resource(s.resource()).Namespace(s.namespace)
		_, err := client.Create(w.Context(), o, metav1.CreateOptions{})
		rig.Must(w, err)
	}
}

// custom is the Go type of the custom kinds. Its name is not that of a kind.
type custom struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
}

func (c *custom) DeepCopyObject() runtime.Object { return &custom{c.TypeMeta, *c.DeepCopy()} }

type customList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []custom `json:"items"`
}

func (*customList) DeepCopyObject() runtime.Object { panic("no informer copies a list") }

// customClient returns what client-gen would generate for a custom kind.
func (s subject) customClient(w *contract.World) *gentype.ClientWithList[*custom, *customList] {
	scheme := runtime.NewScheme()
	scheme.AddKnownTypeWithName(s.kind, &custom{})
	scheme.AddKnownTypeWithName(customGroup.WithKind(s.kind.Kind+"List"), &customList{})
	metav1.AddToGroupVersion(scheme, customGroup)

	config := rest.CopyConfig(w.Config)
	config.APIPath = "/apis"
	config.GroupVersion = &customGroup
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	client, err := rest.RESTClientFor(config)
	rig.Must(w, err)

	return gentype.NewClientWithList(s.resource().Resource, client, runtime.NewParameterCodec(scheme),
		s.namespace, func() *custom { return &custom{} }, func() *customList { return &customList{} })
}

// anyClient lets one test use typed, dynamic and metadata clients alike.
type anyClient struct {
	example runtime.Object
	lw      cache.ListerWatcher
	label   func(name, value string)
}

type patchingClient[T, List runtime.Object] interface {
	clientgo.Client[List]
	Patch(context.Context, string, types.PatchType, []byte, metav1.PatchOptions, ...string) (T, error)
}

func newAnyClient[T, List runtime.Object](
	w *contract.World, example T, client patchingClient[T, List],
) anyClient {
	label := func(name, value string) {
		patch := fmt.Appendf(nil, `{"metadata":{"labels":{"v":%q}}}`, value)
		_, err := client.Patch(w.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{})
		rig.Must(w, err)
	}
	return anyClient{
		example,
		clientgo.ListWatch(client, selecting("v!=out", "metadata.name!=out")),
		label,
	}
}

func (s subject) client(w *contract.World, clientType string) anyClient {
	switch {
	case clientType == contract.DynamicClient:
		client := w.Dynamic.Resource(s.resource()).Namespace(s.namespace)
		return newAnyClient(w, &unstructured.Unstructured{}, client)
	case clientType == contract.MetadataClient:
		client := w.Metadata.Resource(s.resource()).Namespace(s.namespace)
		return newAnyClient(w, &metav1.PartialObjectMetadata{}, client)
	case s.isCustom():
		return newAnyClient(w, &custom{}, s.customClient(w))
	case s.namespace == "":
		return newAnyClient(w, &corev1.Node{}, w.Client.CoreV1().Nodes())
	}
	return newAnyClient(w, &corev1.Secret{}, w.Client.CoreV1().Secrets(s.namespace))
}

func runInformer(w *contract.World, informer cache.SharedIndexInformer) cache.SharedIndexInformer {
	go informer.RunWithContext(w.Context())
	synctest.Wait()
	return informer
}

// contentOf returns the cached objects, each under its "name=value".
func contentOf(informer cache.SharedIndexInformer) map[string]any {
	content := map[string]any{}
	for _, o := range informer.GetStore().List() {
		content[contract.Show(o)] = o
	}
	return content
}

func TestListWatch_holdsWhatClientGoWillHold(t *testing.T) {
	for _, b := range contract.WithOwnWrites {
		for _, s := range subjects {
			for _, reader := range contract.ClientTypes {
				contract.RunInBubble(t, b.Title+"/"+s.kind.Kind+"/"+reader, func(t *testing.T) {
					compareWithClientGo(contract.NewWorld(t, b, contract.Hark), s, reader)
				})
			}
		}
	}
}

// compareWithClientGo runs both informers with one type of client, the reader,
// and writes with each type. What Hark shows right after a write must equal
// what client-go holds once the event has arrived.
func compareWithClientGo(w *contract.World, s subject, reader string) {
	if s.isCustom() {
		kind := harktest.Kind{GroupVersionKind: s.kind, ClusterScoped: s.namespace == ""}
		rig.Must(w, w.Server.Register(kind))
	}
	s.create(w, "listed", "patched", "leaves", "out")

	c := s.client(w, reader)
	stock := runInformer(w, cache.NewSharedIndexInformer(c.lw, c.example, 0, nil))
	hark := runInformer(w, clientgo.NewSharedIndexInformer(c.lw, c.example, 0, nil))
	contract.Expect(w, "3", len(contentOf(hark)), cmp.Diff(contentOf(stock), contentOf(hark)))

	// All rounds fit into five minutes, after which a watch may end at any time.
	w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: 30 * time.Second})
	s.create(w, "created")
	c.label("leaves", "out")
	for _, writer := range contract.ClientTypes {
		s.client(w, writer).label("patched", writer)
		s.client(w, writer).label("out", writer)
		early := contentOf(hark)
		rig.Settle(time.Minute)
		contract.Expect(w, "", cmp.Diff(contentOf(stock), contentOf(hark)))

		// Hark leaves a write to the watch if the response has only metadata and
		// the reader needs more, or if it is protobuf and the reader is dynamic.
		isProtobuf := writer == contract.TypedClient && !s.isCustom()
		lacksContent := writer == contract.MetadataClient && reader != contract.MetadataClient
		if lacksContent || isProtobuf && reader == contract.DynamicClient {
			contract.Expect(w, "<nil>", early["patched="+writer])
		} else {
			contract.Expect(w, "", cmp.Diff(contentOf(stock), early))
		}
	}
}

func TestListWatch_appliesAFieldSelectorToOwnWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.WithOwnWrites[0], contract.Hark)
		client := w.Dynamic.Resource(subjects[0].resource()).Namespace("default")
		lw := clientgo.ListWatch(client, selecting("", "type=in"))
		informer := runInformer(w, clientgo.NewSharedIndexInformer(lw, nil, 0, nil))
		w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})

		for _, name := range []string{"in", "out"} {
			o := &unstructured.Unstructured{Object: map[string]any{"type": name}}
			o.SetGroupVersionKind(subjects[0].kind)
			o.SetName(name)
			_, err := client.Create(t.Context(), o, metav1.CreateOptions{})
			rig.Must(t, err)
		}
		contract.Expect(t, "[default/in]", informer.GetStore().ListKeys())
	})
}

// listServer answers each list with the same JSON, and refuses watches.
type listServer string

func (s listServer) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Query().Has("watch") {
		return &http.Response{StatusCode: http.StatusUnprocessableEntity, Body: http.NoBody}, nil
	}
	return &http.Response{
		StatusCode: http.StatusOK,
		Header:     http.Header{"Content-Type": {"application/json"}},
		Body:       io.NopCloser(strings.NewReader(string(s))),
	}, nil
}

func TestListWatch_givesItemsTheKindOfTheirList(t *testing.T) {
	const (
		header = `"apiVersion":"v1","kind":"ConfigMapList","metadata":{"resourceVersion":"1"}`
		items  = `"items":[{"metadata":{"name":"a","resourceVersion":"1"}}]`
	)

	// The kind of a list may come before or after its items.
	for _, list := range []listServer{"{" + header + "," + items + "}", "{" + items + "," + header + "}"} {
		synctest.Test(t, func(t *testing.T) {
			config := &rest.Config{Host: "example.com", Transport: list}
			lw := clientgo.ListWatch(dynamic.NewForConfigOrDie(config).Resource(contract.ConfigMaps), nil)
			informer := clientgo.NewSharedIndexInformer(lw, &unstructured.Unstructured{}, 0, nil)
			go informer.RunWithContext(t.Context())
			rig.Settle(10 * time.Second)

			const want = "&{map[apiVersion:v1 kind:ConfigMap metadata:map[name:a resourceVersion:1]]}"
			contract.Expect(t, want, informer.GetStore().List()...)
		})
	}
}

func TestListWatch_refusesAnExampleThatDoesNotFit(t *testing.T) {
	secret := new(unstructured.Unstructured)
	secret.SetGroupVersionKind(subjects[0].kind)
	for want, example := range map[string]runtime.Object{
		"the example is a *v1.Pod, but the client returns *unstructured.Unstructured": &corev1.Pod{},
		"the example has the kind": secret,
	} {
		for _, b := range contract.Plain {
			contract.RunInBubble(t, b.Title, func(t *testing.T) {
				w := contract.NewWorld(t, b, contract.Hark)
				w.Put("a=1")
				lw := clientgo.ListWatch(w.Dynamic.Resource(contract.ConfigMaps), nil)
				informer := runInformer(w, clientgo.NewSharedIndexInformer(lw, example, 0, nil))

				rig.Settle(10 * time.Second)
				contract.Expect(t, "false true", informer.HasSynced(), w.Logged.TakeCount(want) > 0)
			})
		}
	}
}

func TestListWatch_logsThatAWrapperHasNoReadYourWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.Plain[0], contract.Hark)
		type wrapper struct{ dynamic.ResourceInterface }
		lw := clientgo.ListWatch(wrapper{w.Dynamic.Resource(contract.ConfigMaps)}, nil)
		informer := runInformer(w, clientgo.NewSharedIndexInformer(lw, &unstructured.Unstructured{}, 0, nil))

		w.Put("a=1")
		contract.Expect(t, "1 [default/a]",
			w.Logged.TakeCount("without a wrapper"), informer.GetStore().ListKeys())
	})
}
