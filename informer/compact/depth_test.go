package compact_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/informer/compact"
)

var widgetKind = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"}

type widget struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              runtime.RawExtension `json:"spec"`
}

func (w *widget) DeepCopyObject() runtime.Object {
	return &widget{w.TypeMeta, *w.ObjectMeta.DeepCopy(), *w.Spec.DeepCopy()}
}

type widgetList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []widget `json:"items"`
}

func (l *widgetList) DeepCopyObject() runtime.Object { panic("no list is copied") }

// deepServer lists one widget and has an event of another one. Each has the 10,000 levels that an API server accepts.
type deepServer struct{ streams bool }

func (s deepServer) RoundTrip(r *http.Request) (*http.Response, error) {
	deep := func(name string, version int) string {
		return fmt.Sprintf(`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":%q,"resourceVersion":"%d"},"spec":%s%s}`,
			name, version, strings.Repeat("[", 9999), strings.Repeat("]", 9999))
	}
	response := &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}}
	events := `{"type":"ADDED","object":` + deep("watched", 2) + "}\n"
	switch query := r.URL.Query(); {
	case !query.Has("watch"):
		list := `{"apiVersion":"example.com/v1","kind":"WidgetList","metadata":{"resourceVersion":"1"},"items":[` + deep("listed", 1) + "]}"
		response.Body = io.NopCloser(strings.NewReader(list))
		return response, nil
	case !query.Has("sendInitialEvents"):
	case s.streams:
		events = `{"type":"ADDED","object":` + deep("listed", 1) + `}{"type":"BOOKMARK","object":{"apiVersion":"example.com/v1","kind":"Widget",
			"metadata":{"resourceVersion":"1","annotations":{"k8s.io/initial-events-end":"true"}}}}` + events
	default:
		response.StatusCode = http.StatusBadRequest
		response.Body = http.NoBody
		return response, nil
	}
	open, _ := io.Pipe()
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(strings.NewReader(events), open), open}
	return response, nil
}

// widgetClient returns a client for typed or unstructured widgets, and an example of them.
func widgetClient(server deepServer, isTyped bool) (*rest.RESTClient, runtime.Object) {
	config := dynamic.ConfigFor(&rest.Config{Host: "http://server", Transport: compact.Transport(server)})
	config.GroupVersion = new(widgetKind.GroupVersion())
	var example runtime.Object = &unstructured.Unstructured{}
	example.GetObjectKind().SetGroupVersionKind(widgetKind)
	if isTyped {
		scheme := runtime.NewScheme()
		scheme.AddKnownTypeWithName(widgetKind, &widget{})
		scheme.AddKnownTypeWithName(widgetKind.GroupVersion().WithKind("WidgetList"), &widgetList{})
		config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
		example = &widget{}
	}
	client, err := rest.RESTClientFor(config)
	utilruntime.Must(err)
	return client, example
}

// client-go counts the levels of the list or event too, and so fails.
func TestInformer_readsObjectsOfTheGreatestDepth(t *testing.T) {
	for _, form := range []string{"typed", "unstructured", "transformed"} {
		for _, streams := range []bool{false, true} {
			t.Run(fmt.Sprint(form, ",streams=", streams), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					client, example := widgetClient(deepServer{streams}, form == "typed")
					informer, err := compact.New(cache.NewListWatchFromClient(client, "widgets", "", fields.Everything()), example, compact.Options{ReadResponses: true})
					utilruntime.Must(err)
					if form == "transformed" {
						utilruntime.Must(informer.SetTransform(func(obj any) (any, error) {
							obj.(metav1.Object).SetLabels(map[string]string{"transformed": ""})
							return obj, nil
						}))
					}
					utilruntime.Must(informer.SetWatchErrorHandler(func(_ *cache.Reflector, err error) { t.Errorf("%.200v", err) }))
					go informer.RunWithContext(t.Context())
					time.Sleep(time.Second / 2)
					if keys := slices.Sorted(slices.Values(informer.GetStore().ListKeys())); !slices.Equal(keys, []string{"listed", "watched"}) {
						t.Errorf("the store has %v; want both objects", keys)
					}
					for _, obj := range informer.GetStore().List() {
						if hasLabel := len(obj.(metav1.Object).GetLabels()) > 0; hasLabel != (form == "transformed") {
							t.Errorf("the transform has run: %t", hasLabel)
						}
					}
				})
			})
		}
	}
}
