package scripted_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/must"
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

func (l *widgetList) DeepCopyObject() runtime.Object { return new(*l) } // only an empty one is copied

// deepServer lists one widget, and sends an event for another. Each is nested
// 10,000 levels deep, which is the most that an API server accepts.
type deepServer struct{ streams bool }

func (s deepServer) RoundTrip(r *http.Request) (*http.Response, error) {
	deep := func(name string, version int) string {
		return fmt.Sprintf(
			`{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":%q,"resourceVersion":"%d"},"spec":%s%s}`,
			name, version, strings.Repeat("[", 9999), strings.Repeat("]", 9999))
	}

	response := &http.Response{
		StatusCode: http.StatusOK,
		Header:     http.Header{"Content-Type": {"application/json"}},
	}
	events := `{"type":"ADDED","object":` + deep("watched", 2) + "}\n"

	switch query := r.URL.Query(); {
	case !query.Has("watch"):
		list := `{"apiVersion":"example.com/v1","kind":"WidgetList","metadata":{"resourceVersion":"1"},"items":[` +
			deep("listed", 1) + "]}"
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

	// The watch stays open after its events, until the request ends.
	open, end := io.Pipe()
	context.AfterFunc(r.Context(), func() { end.Close() })
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(strings.NewReader(events), open), open}
	return response, nil
}

// This runs only on Hark. client-go fails here, because it also counts the
// levels of the list or event around the object.
func TestCache_readsObjectsOfTheGreatestDepth(t *testing.T) {
	listKind := widgetKind.GroupVersion().WithKind("WidgetList")
	o := stripping
	o.Scheme = runtime.NewScheme()
	o.Scheme.AddKnownTypeWithName(widgetKind, &widget{})
	o.Scheme.AddKnownTypeWithName(listKind, &widgetList{})
	metav1.AddToGroupVersion(o.Scheme, widgetKind.GroupVersion())

	mapper := meta.NewDefaultRESTMapper(nil)
	mapper.Add(widgetKind, meta.RESTScopeRoot)
	o.Mapper = mapper

	for _, streams := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c := must.Get(harkctrl.NewCache(&rest.Config{Host: "http://server", Transport: deepServer{streams}}, o))
			go func() { utilruntime.Must(c.Start(ctx)) }()

			for _, list := range []client.ObjectList{&widgetList{}, &unstructured.UnstructuredList{}} {
				list.GetObjectKind().SetGroupVersionKind(listKind)
				c.WaitForCacheSync(ctx)

				// The first list starts the informer, which may not have the event yet.
				utilruntime.Must(c.List(ctx, list))
				synctest.Wait()
				if err := c.List(ctx, list); err != nil || meta.LenList(list) != 2 {
					t.Errorf("%T, streams %t: %d of 2 objects, %v", list, streams, meta.LenList(list), err)
				}
			}
		})
	}
}
