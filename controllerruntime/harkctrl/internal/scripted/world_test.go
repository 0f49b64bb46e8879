// Package scripted_test compares the cache of harkctrl with
// controller-runtime's, on scripted servers that can send arbitrary bytes.
package scripted_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	goruntime "runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/testenv"
)

// logged has the lines that say why a kind saves no memory.
var logged struct {
	sync.Mutex
	lines []string
}

func TestMain(m *testing.M) {
	testenv.UnsetSettings()
	utilruntime.ErrorHandlers = nil // one of them mixes real and virtual time
	klog.SetLogger(logr.Discard())
	log.SetLogger(funcr.New(func(name, line string) {
		logged.Lock()
		defer logged.Unlock()
		if name == "harkctrl" || strings.Contains(line, "stays decoded") {
			logged.lines = append(logged.lines, line)
		}
	}, funcr.Options{}))
	m.Run()
}

// mode is how pods are sent and read.
type mode struct {
	form                string // typed, custom, unstructured or metadata
	protobuf, streaming bool
}

var modes = []mode{
	{"typed", true, true}, {"typed", true, false},
	{"typed", false, true}, {"typed", false, false},
	{"metadata", true, true}, {"metadata", true, false},
	{"metadata", false, true}, {"metadata", false, false},
	{"unstructured", false, true}, {"unstructured", false, false},
	{"custom", false, true}, {"custom", false, false},
}

// modesToTest returns all modes, or with -short one for each form.
func modesToTest() []mode {
	if !testing.Short() {
		return modes
	}
	return []mode{
		{"typed", true, true}, {"metadata", true, false},
		{"unstructured", false, true}, {"custom", false, false},
	}
}

var podKind = corev1.SchemeGroupVersion.WithKind("Pod")

func (m mode) empty() (obj client.Object, list client.ObjectList) {
	switch m.form {
	case "typed":
		return &corev1.Pod{}, &corev1.PodList{}
	case "custom":
		return &customPod{}, &customPodList{}
	case "metadata":
		obj, list = &metav1.PartialObjectMetadata{}, &metav1.PartialObjectMetadataList{}
	default:
		obj, list = &unstructured.Unstructured{}, &unstructured.UnstructuredList{}
	}
	obj.GetObjectKind().SetGroupVersionKind(podKind)
	list.GetObjectKind().SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("PodList"))
	return obj, list
}

// undecodable is a quantity that the server replaces by an invalid one.
const undecodable = "7777Mi"

// encode returns the bytes that the server sends for an object in this mode.
func (m mode) encode(obj runtime.Object) []byte {
	kind := func(name string) metav1.TypeMeta { return metav1.TypeMeta{APIVersion: "v1", Kind: name} }
	partial := func(suffix string) metav1.TypeMeta {
		return metav1.TypeMeta{APIVersion: "meta.k8s.io/v1", Kind: "PartialObjectMetadata" + suffix}
	}

	switch o := obj.DeepCopyObject().(type) {
	case *metav1.Status:
		o.TypeMeta, obj = kind("Status"), o
	case *corev1.Pod:
		o.TypeMeta, obj = kind("Pod"), o
		if m.form == "metadata" {
			obj = &metav1.PartialObjectMetadata{TypeMeta: partial(""), ObjectMeta: o.ObjectMeta}
		}
	case *corev1.PodList:
		for n := range o.Items {
			// The items of a list name their kind only for a custom resource.
			if m.form == "custom" {
				o.Items[n].TypeMeta = kind("Pod")
			}
		}
		o.TypeMeta, obj = kind("PodList"), o
		if m.form == "metadata" {
			list := &metav1.PartialObjectMetadataList{TypeMeta: partial("List"), ListMeta: o.ListMeta}
			for _, pod := range o.Items {
				list.Items = append(list.Items, metav1.PartialObjectMetadata{ObjectMeta: pod.ObjectMeta})
			}
			obj = list
		}
	}

	var raw []byte
	if m.protobuf {
		raw = must.Get(runtime.Encode(protobuf.NewSerializer(nil, nil), obj))
	} else {
		raw = must.Get(json.Marshal(obj))
	}
	return bytes.ReplaceAll(raw, []byte(undecodable), []byte("broken"))
}

// frame returns the bytes of a watch event.
func (m mode) frame(eventType string, obj runtime.Object) []byte {
	event := metav1.WatchEvent{Type: eventType, Object: runtime.RawExtension{Raw: m.encode(obj)}}
	if !m.protobuf {
		return append(must.Get(json.Marshal(event)), '\n')
	}
	raw := must.Get(event.Marshal())
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(raw))), raw...)
}

// world is a cache and its scripted server, in virtual time. Unlike harktest,
// this server can send arbitrary bytes.
type world struct {
	mode
	t        *testing.T
	cache    cache.Cache
	informer toolscache.SharedIndexInformer
	seen     []any // all that the user of the cache has seen

	mu        sync.Mutex
	pods      map[string]*corev1.Pod
	version   int
	watch     *io.PipeWriter
	forbidden bool
	truncated bool            // lists break off
	failures  map[string]bool // without their number (difference: retries)
	watches   map[string]bool
	calls     map[string][]any // those for each handler and key, and each handler's order
}

// run starts a cache with the pod "a", plays a history and returns what was seen.
func run(t *testing.T, newCache cache.NewCacheFunc, m mode, o cache.Options, history func(*world)) []any {
	w := &world{
		mode:     m,
		pods:     map[string]*corev1.Pod{},
		watches:  map[string]bool{},
		failures: map[string]bool{},
		calls:    map[string][]any{},
	}

	synctest.Test(t, func(t *testing.T) {
		w.t = t
		w.put("a")

		mapper := meta.NewDefaultRESTMapper(nil)
		mapper.Add(podKind, meta.RESTScopeNamespace)
		mapper.Add(corev1.SchemeGroupVersion.WithKind("PodList"), meta.RESTScopeNamespace)
		o.Mapper = mapper
		if m.form == "custom" {
			o.Scheme = customScheme
		}
		o.DefaultWatchErrorHandler = func(_ context.Context, r *toolscache.Reflector, err error) {
			failure := fmt.Sprintf("error of %s at version %q: %s",
				r.TypeDescription(), r.LastSyncResourceVersion(), apierrors.ReasonForError(err))
			w.locked(func() { w.failures[failure] = true })
		}
		if o.HTTPClient != nil {
			o.HTTPClient = &http.Client{Transport: w, Timeout: o.HTTPClient.Timeout}
		}

		w.cache = must.Get(newCache(&rest.Config{Host: "http://server", Transport: w, QPS: -1}, o))
		example, _ := m.empty()
		informer := must.Get(w.cache.GetInformer(t.Context(), example))
		w.informer, _ = informer.(toolscache.SharedIndexInformer)
		must.Get(informer.AddEventHandler(w.handler("first")))
		w.index("color")

		go func() { utilruntime.Must(w.cache.Start(t.Context())) }()
		w.settle()
		history(w)
		w.settle()
	})
	return append(w.seen, w.watches)
}

func (w *world) isStock() bool { return strings.HasPrefix(fmt.Sprintf("%T", w.cache), "*cache.") }

// freeDecoded makes Hark decode its objects again. The stock cache has nothing
// to free, and a collection is slow.
func (w *world) freeDecoded() {
	if !w.isStock() {
		goruntime.GC()
	}
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// RoundTrip is the server.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	query := r.URL.Query()

	// Only the set of distinct watch requests is compared (difference: retries), and
	// not the options of lists (difference: list-options).
	if query.Has("watch") {
		w.watches[fmt.Sprint(r.URL.Path, query["labelSelector"], query["fieldSelector"],
			query["allowWatchBookmarks"], r.Header)] = true
	}

	response := &http.Response{
		StatusCode: http.StatusOK,
		Header:     http.Header{"Content-Type": {runtime.ContentTypeJSON}},
	}
	if w.protobuf {
		response.Header.Set("Content-Type", runtime.ContentTypeProtobuf)
	}

	var body []byte
	names, version := slices.Sorted(maps.Keys(w.pods)), strconv.Itoa(w.version)
	switch initial := query.Has("sendInitialEvents"); {
	case w.forbidden:
		response.StatusCode = http.StatusForbidden
	case initial && !w.streaming:
		response.StatusCode = http.StatusUnprocessableEntity
	case query.Has("watch") && !initial && query.Get("resourceVersion") != version: // the server has no history
		body = w.frame("ERROR", expired)
	case query.Has("watch"):
		if initial {
			for _, name := range names {
				body = append(body, w.frame("ADDED", w.pods[name])...)
			}
		}
		if initial && !w.truncated {
			end := metav1.ObjectMeta{
				ResourceVersion: version,
				Annotations:     map[string]string{metav1.InitialEventsAnnotationKey: "true"},
			}
			body = append(body, w.frame("BOOKMARK", &corev1.Pod{ObjectMeta: end})...)
		}

		reader, writer := io.Pipe()
		context.AfterFunc(r.Context(), func() {
			if _, timed := r.Context().Deadline(); timed && w.t.Context().Err() == nil {
				time.Sleep(time.Millisecond)            // http.Client's own timer fires first
				writer.CloseWithError(context.Canceled) // as HTTP/2 may report a client's timeout
			}
			writer.Close()
		})

		// Closing the body closes the writer, so that a read gets EOF. After any
		// other error, watch.Filter would leak its goroutine.
		w.watch, response.Body = writer, struct {
			io.Reader
			io.Closer
		}{io.MultiReader(bytes.NewReader(body), reader), writer}
		return response, nil
	default:
		// A list comes in pages of two pods.
		list := &corev1.PodList{ResourceVersion: version}
		from, _ := strconv.Atoi(query.Get("continue"))
		names = names[from:]
		if len(names) > 2 {
			names, list.Continue = names[:2], strconv.Itoa(from+2)
		}
		for _, name := range names {
			list.Items = append(list.Items, *w.pods[name])
		}
		body = w.encode(list)
		if w.truncated {
			body = body[:len(body)*3/4]
		}
	}

	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}

// put stores a new version of a pod on the server. It sends no event.
func (w *world) put(name string, changes ...func(*corev1.Pod)) *corev1.Pod {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.version++
	pod := &corev1.Pod{
		Namespace:         "n",
		Name:              name,
		UID:               types.UID(name),
		ResourceVersion:   strconv.Itoa(w.version),
		CreationTimestamp: metav1.Unix(1e9, 0),
		Labels: map[string]string{
			"color": strconv.Itoa(w.version % 2),
			"size":  strconv.Itoa(w.version % 3),
		},
		Annotations:   map[string]string{"note": "<é>"},
		ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "test"}},
		Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "app"}},
			Overhead:   corev1.ResourceList{"memory": resource.MustParse("1Gi")},
		},
	}
	for _, change := range changes {
		change(pod)
	}

	w.pods[name] = pod
	return pod
}

// remove deletes a pod on the server and returns its last state. It sends no event.
func (w *world) remove(name string) *corev1.Pod {
	defer w.locked(func() { delete(w.pods, name) })
	return w.put(name)
}

func (w *world) currentWatch() *io.PipeWriter {
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.watch
}

// send writes an event to the current watch. The event is lost if no watch is
// open.
func (w *world) send(eventType string, obj runtime.Object) {
	_, _ = w.currentWatch().Write(w.frame(eventType, obj))
}

var expired = &apierrors.NewResourceExpired("too old").ErrStatus

// expire ends the watch with a 410, and waits for the relist.
func (w *world) expire() {
	w.send("ERROR", expired)
	w.settle()
}

// handler records its calls, and their order as far as client-go has one. That
// takes the objects from a map for a streaming list, a late handler, a resync and
// the deletions of a relist (difference: order).
func (w *world) handler(name string) toolscache.ResourceEventHandler {
	record := func(verb string, isOrdered bool, obj any, more any) {
		key := must.Get(toolscache.DeletionHandlingMetaNamespaceKeyFunc(obj))
		if isOrdered {
			verb += " " + key
		}
		w.locked(func() {
			w.calls[name] = append(w.calls[name], verb)
			w.calls[name+" "+key] = append(w.calls[name+" "+key], snapshot(obj), snapshot(more))
		})
	}

	return toolscache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(obj any, initial bool) { record("store", !w.streaming && !initial, obj, initial) },
		UpdateFunc: func(old, obj any) {
			if old == obj {
				record("resync", false, obj, old)
			} else {
				record("store", !w.streaming, obj, old)
			}
		},
		DeleteFunc: func(obj any) {
			_, isFromList := obj.(toolscache.DeletedFinalStateUnknown)
			record("delete", !isFromList, obj, nil)
		},
	}
}

// snapshot copies an object, so that the test does not keep it decoded. It also returns the original's type.
func snapshot(v any) any {
	if tombstone, ok := v.(toolscache.DeletedFinalStateUnknown); ok {
		tombstone.Obj = snapshot(tombstone.Obj)
		return tombstone
	}

	if obj, ok := v.(runtime.Object); ok {
		return []any{fmt.Sprintf("%T", v), obj.DeepCopyObject()}
	}
	return v
}

// see records values that must be equal for both caches.
func (w *world) see(values ...any) {
	for _, v := range values {
		if err, ok := v.(error); ok {
			v = err.Error()
		}
		w.seen = append(w.seen, snapshot(v))
	}
}

// seeAll is like see for a list, which has no order (difference: order).
func (w *world) seeAll(items []any, err error) {
	byKey := map[string]any{}
	for _, item := range items {
		byKey[must.Get(toolscache.MetaNamespaceKeyFunc(item))] = snapshot(item)
	}
	w.see(len(items), byKey, err)
}

func (w *world) index(label string) {
	example, _ := w.empty()
	w.see(w.cache.IndexField(w.t.Context(), example, label, func(obj client.Object) []string {
		return []string{obj.GetLabels()[label], fmt.Sprintf("%T", obj)}
	}))
}

func (w *world) get(name string, opts ...client.GetOption) client.Object {
	obj, _ := w.empty()
	w.see(w.cache.Get(w.t.Context(), client.ObjectKey{Namespace: "n", Name: name}, obj, opts...), obj)
	return obj
}

func (w *world) list(opts ...client.ListOption) {
	_, list := w.empty()
	err := w.cache.List(w.t.Context(), list, opts...)

	var items []any
	for _, item := range must.Get(meta.ExtractList(list)) {
		items = append(items, item)
	}
	w.seeAll(items, err)
}

// stored returns the cache's own object, not a copy.
func (w *world) stored(name string) client.Object {
	obj, _, _ := w.informer.GetStore().GetByKey("n/" + name)
	return obj.(client.Object)
}

// settle waits for several of client-go's longest backoffs. Then it records calls, errors and reads.
func (w *world) settle() {
	synctest.Sleep(3 * time.Minute)

	w.locked(func() {
		w.see(w.calls, w.failures)
		w.calls = map[string][]any{}
		w.failures = map[string]bool{}
	})

	w.get("a")
	w.list()
	w.list(client.InNamespace("n"), client.MatchingLabels{"color": "1"})
	w.list(client.MatchingFields{"color": "0"})
	if w.informer != nil {
		w.see(w.informer.LastSyncResourceVersion(),
			slices.Sorted(slices.Values(w.informer.GetIndexer().ListIndexFuncValues("field:color"))))
	}
}
