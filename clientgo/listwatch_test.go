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

func (s subject) create(w *world, names ...string) {
	for _, name := range names {
		o := new(unstructured.Unstructured)
		o.SetGroupVersionKind(s.kind)
		o.SetName(name)
		if s.isCustom() {
			o.Object["spec"] = map[string]any{"int": int64(1 << 60), "float": 0.5, "list": []any{nil}}
		}
		client := w.dynamic.Resource(s.resource()).Namespace(s.namespace)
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
func (s subject) customClient(w *world) *gentype.ClientWithList[*custom, *customList] {
	scheme := runtime.NewScheme()
	scheme.AddKnownTypeWithName(s.kind, &custom{})
	scheme.AddKnownTypeWithName(customGroup.WithKind(s.kind.Kind+"List"), &customList{})
	metav1.AddToGroupVersion(scheme, customGroup)

	config := rest.CopyConfig(w.config)
	config.APIPath = "/apis"
	config.GroupVersion = &customGroup
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	client, err := rest.RESTClientFor(config)
	rig.Must(w, err)

	return gentype.NewClientWithList(s.resource().Resource, client, runtime.NewParameterCodec(scheme),
		s.namespace, func() *custom { return &custom{} }, func() *customList { return &customList{} })
}

// anyClient hides the Go types of a client.
type anyClient struct {
	example runtime.Object
	lw      cache.ListerWatcher
	label   func(name, value string)
}

type patchingClient[T, List runtime.Object] interface {
	clientgo.Client[List]
	Patch(context.Context, string, types.PatchType, []byte, metav1.PatchOptions, ...string) (T, error)
}

func newAnyClient[T, List runtime.Object](w *world, example T, client patchingClient[T, List]) anyClient {
	label := func(name, value string) {
		patch := fmt.Appendf(nil, `{"metadata":{"labels":{"v":%q}}}`, value)
		_, err := client.Patch(w.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{})
		rig.Must(w, err)
	}
	return anyClient{example, clientgo.ListWatch(client, selecting("v!=out", "metadata.name!=out")), label}
}

func (s subject) client(w *world, clientType string) anyClient {
	switch {
	case clientType == dynamicClient:
		client := w.dynamic.Resource(s.resource()).Namespace(s.namespace)
		return newAnyClient(w, &unstructured.Unstructured{}, client)
	case clientType == metadataClient:
		client := w.metadata.Resource(s.resource()).Namespace(s.namespace)
		return newAnyClient(w, &metav1.PartialObjectMetadata{}, client)
	case s.isCustom():
		return newAnyClient(w, &custom{}, s.customClient(w))
	case s.namespace == "":
		return newAnyClient(w, &corev1.Node{}, w.client.CoreV1().Nodes())
	}
	return newAnyClient(w, &corev1.Secret{}, w.client.CoreV1().Secrets(s.namespace))
}

func (w *world) run(informer cache.SharedIndexInformer) cache.SharedIndexInformer {
	go informer.RunWithContext(w.Context())
	synctest.Wait()
	return informer
}

func contentOf(informer cache.SharedIndexInformer) map[string]any {
	content := map[string]any{}
	for _, o := range informer.GetStore().List() {
		content[show(o)] = o
	}
	return content
}

func TestListWatch_holdsWhatClientGoWillHold(t *testing.T) {
	for _, b := range wrapped {
		for _, s := range subjects {
			for _, reader := range clientTypes {
				runInBubble(t, b.name+"/"+s.kind.Kind+"/"+reader, func(t *testing.T) {
					compareWithClientGo(newWorld(t, b, true), s, reader)
				})
			}
		}
	}
}

func compareWithClientGo(w *world, s subject, reader string) {
	if s.isCustom() {
		kind := harktest.Kind{GroupVersionKind: s.kind, ClusterScoped: s.namespace == ""}
		rig.Must(w, w.server.Register(kind))
	}
	s.create(w, "listed", "patched", "leaves", "out")

	c := s.client(w, reader)
	stock := w.run(cache.NewSharedIndexInformer(c.lw, c.example, 0, nil))
	hark := w.run(clientgo.NewSharedIndexInformer(c.lw, c.example, 0, nil))
	expect(w, "3", len(contentOf(hark)), cmp.Diff(contentOf(stock), contentOf(hark)))

	w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
	s.create(w, "created")
	c.label("leaves", "out")
	for _, writer := range clientTypes {
		s.client(w, writer).label("patched", writer)
		s.client(w, writer).label("out", writer)
		early := contentOf(hark)
		rig.Settle(2 * time.Minute)
		expect(w, "", cmp.Diff(contentOf(stock), contentOf(hark)))

		isProtobuf := writer == typedClient && !s.isCustom()
		lacksContent := writer == metadataClient && reader != metadataClient
		if lacksContent || isProtobuf && reader == dynamicClient {
			expect(w, "<nil>", early["patched="+writer])
		} else {
			expect(w, "", cmp.Diff(contentOf(stock), early))
		}
	}
}

func TestListWatch_appliesAFieldSelectorToOwnWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, wrapped[0], true)
		client := w.dynamic.Resource(subjects[0].resource()).Namespace("default")
		lw := clientgo.ListWatch(client, selecting("", "type=in"))
		informer := w.run(clientgo.NewSharedIndexInformer(lw, nil, 0, nil))
		w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})

		for _, name := range []string{"in", "out"} {
			o := &unstructured.Unstructured{Object: map[string]any{"type": name}}
			o.SetGroupVersionKind(subjects[0].kind)
			o.SetName(name)
			_, err := client.Create(t.Context(), o, metav1.CreateOptions{})
			rig.Must(t, err)
		}
		expect(t, "[default/in]", informer.GetStore().ListKeys())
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
	for _, list := range []listServer{"{" + header + "," + items + "}", "{" + items + "," + header + "}"} {
		synctest.Test(t, func(t *testing.T) {
			config := clientgo.WrapConfig(&rest.Config{Host: "example.com", Transport: list})
			lw := clientgo.ListWatch(dynamic.NewForConfigOrDie(config).Resource(configMaps), nil)
			informer := clientgo.NewSharedIndexInformer(lw, &unstructured.Unstructured{}, 0, nil)
			go informer.RunWithContext(t.Context())
			rig.Settle(10 * time.Second)

			const want = "&{map[apiVersion:v1 kind:ConfigMap metadata:map[name:a resourceVersion:1]]}"
			expect(t, want, informer.GetStore().List()...)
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
		for _, b := range wrapped {
			runInBubble(t, b.name, func(t *testing.T) {
				w := newWorld(t, b, true)
				w.put("a=1")
				lw := clientgo.ListWatch(w.dynamic.Resource(configMaps), nil)
				informer := w.run(clientgo.NewSharedIndexInformer(lw, example, 0, nil))
				rig.Settle(10 * time.Second)
				expect(t, "false true", informer.HasSynced(), logged.takeCount(want) > 0)
			})
		}
	}
}

func TestListWatch_logsThatAWrapperHasNoReadYourWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, wrapped[0], true)
		type wrapper struct{ dynamic.ResourceInterface }
		lw := clientgo.ListWatch(wrapper{w.dynamic.Resource(configMaps)}, nil)
		informer := w.run(clientgo.NewSharedIndexInformer(lw, &unstructured.Unstructured{}, 0, nil))
		w.put("a=1")
		expect(t, "1 [default/a]", logged.takeCount("without a wrapper"), informer.GetStore().ListKeys())
	})
}
