package dropin_test

import (
	"bytes"
	"crypto/rand"
	"io"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/watch"
)

// trackManagedFields gives a World a server that records managedFields.
func trackManagedFields(w *contract.World) {
	w.Server = harktest.StartWith(w.T, harktest.Options{InMemory: true, NoStreamingLists: w.IsOld, TrackManagedFields: true})
	reconnect(w, w.Server.Config())
}

func createManaged(w *contract.World, config *rest.Config, name string) {
	created := must.Get(kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps("default").
		Create(w.Context(), contract.Object(name+"=1"), metav1.CreateOptions{FieldManager: "test"}))
	rig.WantEqual(w.T, len(created.ManagedFields), 1)
}

func withContentType(config *rest.Config, contentType string) *rest.Config {
	config = rest.CopyConfig(config)
	config.ContentType = contentType
	config.AcceptContentTypes = contentType
	return config
}

// newProtobufWorld returns a World on Hark whose objects arrive in protobuf, and have
// managedFields.
func newProtobufWorld(t *testing.T, b contract.Backend) *contract.World {
	w := contract.NewWorld(t, b, contract.Hark)
	trackManagedFields(w)
	w.Connect(withContentType(w.Config, wire.ContentTypeProtobuf))
	w.Build("", nil)
	return w
}

// harkInformer returns the informer of a World without the factory's typed wrapper.
func harkInformer(w *contract.World) *dropin.SharedIndexInformer {
	return w.Factory.InformerFor(&corev1.ConfigMap{}, nil).(*dropin.SharedIndexInformer)
}

func TestInformer_keepsProtobufOnlyIfItYieldsTheTransformedObject(t *testing.T) {
	randtest.SkipInRepetition(t)
	type configMap = corev1.ConfigMap
	for name, test := range map[string]struct {
		change func(*configMap)
		want   wire.Encoding
	}{
		"no transform":   {nil, wire.Protobuf},
		"no change":      {func(*configMap) {}, wire.Protobuf},
		"managedFields":  {func(o *configMap) { o.ManagedFields = nil }, wire.Protobuf},
		"an equal map":   {func(o *configMap) { o.Labels = maps.Clone(o.Labels) }, wire.Protobuf},
		"an empty list":  {func(o *configMap) { o.ManagedFields = o.ManagedFields[:0] }, wire.Flat},
		"a manager":      {func(o *configMap) { o.ManagedFields[0].Manager = "other" }, wire.Flat},
		"also a label":   {func(o *configMap) { o.ManagedFields, o.Labels["v"] = nil, "2" }, wire.Flat},
		"the kind":       {func(o *configMap) { o.Kind = "ConfigMap" }, wire.Flat},
		"the time zone":  {func(o *configMap) { o.CreationTimestamp.Time = o.CreationTimestamp.UTC() }, wire.Flat},
		"an empty value": {func(o *configMap) { o.Data = map[string]string{} }, wire.Flat},
	} {
		for _, b := range contract.WithOwnWrites {
			contract.RunInBubble(t, name+"/"+b.Title, func(t *testing.T) {
				w := newProtobufWorld(t, b)
				if test.change != nil {
					rig.Must(t, w.Informer.SetTransform(func(obj any) (any, error) {
						test.change(obj.(*configMap))
						return obj, nil
					}))
				}

				createManaged(w, w.Config, "listed")
				w.Start()
				createManaged(w, w.Server.Config(), "watched")
				rig.Settle(time.Second)
				w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
				createManaged(w, w.Config, "written")

				for _, name := range []string{"listed", "watched", "written"} {
					want := must.Get(w.Client.CoreV1().ConfigMaps("default").Get(w.Context(), name, metav1.GetOptions{}))
					if test.change != nil {
						test.change(want)
					}

					// The value that has arrived must be gone, so that the bytes are read.
					rig.Settle(time.Millisecond)
					heaptest.Collect()
					if got := must.Get(w.Lister.ConfigMaps("default").Get(name)); !reflect.DeepEqual(got, want) {
						t.Errorf("%s: got %#v, want %#v", name, got, want)
					}
					stored := harkInformer(w).Get(watch.Key{Namespace: "default", Name: name})
					rig.WantEqual(t, stored.Encoding(), test.want)
				}
			})
		}
	}
}

func TestInformer_doesNotSyncWhileAListedObjectIsMalformed(t *testing.T) {
	// The key of this entry of the data claims to be longer than the entry.
	entry, malformed := []byte("\x0a\x03key\x12\x01v"), []byte("\x0a\x7fkey\x12\x01v")

	contract.OnBoth(t, []contract.Backend{{Title: "old server", IsOld: true}}, func(w *contract.World) {
		object := contract.Object("a=1")
		object.Data = map[string]string{"key": "v"}
		rig.Must(w, w.Server.Put(object))

		var isMended atomic.Bool
		config := withContentType(w.Server.Config(), wire.ContentTypeProtobuf)
		config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if err != nil || isMended.Load() || r.URL.Query().Has("watch") {
				return response, err
			}
			body := response.Body
			defer body.Close()
			list, err := io.ReadAll(body)
			response.Body = io.NopCloser(bytes.NewReader(bytes.Replace(list, entry, malformed, 1)))
			return response, err
		}))
		w.Connect(w.Wrap(config))
		w.Build("", nil)

		w.Start()
		rig.Settle(time.Minute)
		contract.Expect(w, "false []", w.Informer.HasSynced(), w.Cached())

		isMended.Store(true)
		rig.Settle(2 * time.Minute)
		contract.Expect(w, "true [a=1]", w.Informer.HasSynced(), w.Cached())
	})
}

func TestInformer_transformsUnchangedProtobufInARelist(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		w.Connect(withContentType(w.Config, wire.ContentTypeProtobuf))
		w.Build("", nil)

		// The first result equals the bytes, so the store keeps those.
		var isRelist atomic.Bool
		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			if isRelist.Load() {
				obj.(*corev1.ConfigMap).Data = map[string]string{"from": "relist"}
			}
			return obj, nil
		}))
		w.Put("a=1")
		w.Start()

		isRelist.Store(true)
		missEvents(w, func() { w.Put("b=1") })
		contract.Expect(w, "map[from:relist]", must.Get(w.Lister.ConfigMaps("default").Get("a")).Data)
	})
}

// withNoise returns an object that is large and does not shrink.
func withNoise(text string) *corev1.ConfigMap {
	object := contract.Object(text)
	object.BinaryData = map[string][]byte{"noise": make([]byte, 5000)}
	must.Get(rand.Read(object.BinaryData["noise"]))
	return object
}

func TestInformer_hasOnePointerForAVersionInTwoEncodings(t *testing.T) {
	for name, object := range map[string]*corev1.ConfigMap{"compact": contract.Object("a=1"), "decoded": withNoise("a=1")} {
		contract.RunInBubble(t, name, func(t *testing.T) {
			w := newProtobufWorld(t, contract.WithOwnWrites[0])
			w.Start()
			w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})

			inJSON := kubernetes.NewForConfigOrDie(withContentType(w.Config, wire.ContentTypeJSON))
			must.Get(inJSON.CoreV1().ConfigMaps("default").Create(w.Context(), object, metav1.CreateOptions{}))
			written := must.Get(w.Lister.ConfigMaps("default").Get("a"))

			rig.Settle(2 * time.Minute)
			if watched := must.Get(w.Lister.ConfigMaps("default").Get("a")); watched != written {
				t.Error("the event has replaced the pointer")
			}
			stored := harkInformer(w).Get(watch.Key{Namespace: "default", Name: "a"})
			rig.WantEqual(t, flat.Unwrap(stored) != nil, name == "decoded")
			rig.WantEqual(t, stored.Size() > len(object.BinaryData["noise"]), true)
		})
	}
}

func TestInformer_treatsAnObjectThatStaysDecodedLikeAnyOther(t *testing.T) {
	contract.OnEachClient(t, contract.Backends, func(w *contract.World) {
		w.PutObject(withNoise("a=1"))
		events := w.Handle()
		var samePointers contract.Record
		w.Add(cache.ResourceEventHandlerFuncs{UpdateFunc: func(old, obj any) { samePointers.Add("%t", old == obj) }})
		w.Start()

		// With a fake, this version has the same resourceVersion as the first.
		w.PutObject(withNoise("a=2"))
		contract.Expect(w, "[initial:a=1 a=1>a=2] [false] [a=2]", events.Take(), samePointers.Take(), w.Cached())
		if w.Server == nil {
			return
		}

		up := w.Server.GoDown()
		rig.Must(w, w.Server.Put(contract.Object("b=1")))
		w.Server.Compact()
		rig.Must(w, up())
		rig.Settle(2 * time.Minute)
		contract.Expect(w, "[a=2>a=2 add:b=1] [false]", contract.Sorted(events.Take()), samePointers.Take())
	})
}

func TestInformer_indexesAListedObjectWhileItIsDecoded(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		w.Connect(withContentType(w.Config, wire.ContentTypeProtobuf))
		w.Build("", nil)

		// The index function must get the value that has arrived, or it was decoded twice.
		transformed := map[any]bool{}
		var last any
		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			transformed[obj] = true
			last = obj
			return obj, nil
		}))
		indexed := 0
		rig.Must(w, w.Informer.AddIndexers(cache.Indexers{"count": func(obj any) ([]string, error) {
			if w.IsHark && obj != last {
				w.Error("an object was indexed after a later one had arrived")
			}
			indexed++
			return nil, nil
		}}))

		w.Put("a=1", "b=1", "c=1")
		w.Start()
		contract.Expect(w, "3 true", len(transformed), indexed >= 3)
	})
}

func TestInformer_fillsAnIndexThatIsAddedDuringAList(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		// client-go would hold a mutex during the sleep, which stops the virtual clock.
		if !w.IsHark {
			return
		}
		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			time.Sleep(time.Second)
			return obj, nil
		}))
		w.Put("a=1", "b=1", "c=1")
		w.Start()

		time.Sleep(1500 * time.Millisecond)
		same := func(any) ([]string, error) { return []string{"same"}, nil }
		rig.Must(w, w.Informer.AddIndexers(cache.Indexers{"late": same}))
		rig.Settle(time.Minute)

		late := must.Get(w.Store.IndexKeys("late", "same"))
		early := must.Get(w.Store.IndexKeys(cache.NamespaceIndex, "default"))
		contract.Expect(w, "3 3", len(late), len(early))
	})
}

func TestCopy_sharesTheTextOfProtobuf(t *testing.T) {
	contract.RunInBubble(t, "Hark", func(t *testing.T) {
		w := newProtobufWorld(t, contract.Plain[0])
		sent := contract.Object("a=1")
		sent.Data = map[string]string{"text": strings.Repeat("some text ", 1000)}
		w.PutObject(sent)
		w.Start()
		heaptest.Collect()

		i := harkInformer(w)
		stored := i.Get(watch.Key{Namespace: "default", Name: "a"})
		copyText := func() string {
			copied, _ := i.Copy(stored, decoded.NoList)
			return copied.(*corev1.ConfigMap).Data["text"]
		}
		first, second := copyText(), copyText()
		isShared := reflect.ValueOf(first).UnsafePointer() == reflect.ValueOf(second).UnsafePointer()
		contract.Expect(t, "protobuf true true true",
			stored.Encoding(), first == sent.Data["text"], isShared, stored.StoredSize() < 1000)
	})
}
