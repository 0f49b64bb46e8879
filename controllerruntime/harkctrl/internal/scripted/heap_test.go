package scripted_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	goruntime "runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// listServer answers each list with the same body, and sends only the events that a test
// passes to update. It has no streaming lists.
type listServer struct {
	contentType string
	body        []byte
	kinds       []schema.GroupVersionKind
	onListEnd   func() // is called when the client has read the last byte; may be nil

	watch atomic.Pointer[io.PipeWriter] // the last one that was opened
}

func serveProtobuf(kind string, list client.ObjectList) *listServer {
	list.GetObjectKind().SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind + "List"))
	list.SetResourceVersion("1")
	return &listServer{
		contentType: runtime.ContentTypeProtobuf,
		body:        must.Get(runtime.Encode(protobuf.NewSerializer(nil, nil), list)),
		kinds:       []schema.GroupVersionKind{corev1.SchemeGroupVersion.WithKind(kind)},
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func (s *listServer) RoundTrip(r *http.Request) (*http.Response, error) {
	response := &http.Response{
		StatusCode: http.StatusOK,
		Header:     http.Header{"Content-Type": {s.contentType}},
		Body:       http.NoBody,
	}

	switch query := r.URL.Query(); {
	case query.Has("sendInitialEvents"):
		response.StatusCode = http.StatusUnprocessableEntity
	case query.Has("watch"):
		silence, end := io.Pipe()
		context.AfterFunc(r.Context(), func() { end.Close() })
		response.Body = silence
		s.watch.Store(end)
	default:
		response.Body = io.NopCloser(io.MultiReader(
			bytes.NewReader(s.body),
			readerFunc(func([]byte) (int, error) {
				if s.onListEnd != nil {
					s.onListEnd()
				}
				return 0, io.EOF
			}),
		))
	}
	return response, nil
}

// update sends a new version of a ConfigMap, and waits until the cache has it.
func (s *listServer) update(m *corev1.ConfigMap) {
	m.SetGroupVersionKind(s.kinds[0])
	synctest.Wait()
	must.Get(s.watch.Load().Write(mode{form: "typed", protobuf: true}.frame("MODIFIED", m)))
	synctest.Wait()
}

// run starts a cache and calls read, which starts the informers.
func (s *listServer) run(
	t *testing.T, newCache cache.NewCacheFunc, o cache.Options,
	read func(context.Context, cache.Cache),
) {
	mapper := meta.NewDefaultRESTMapper(nil)
	for _, kind := range s.kinds {
		mapper.Add(kind, meta.RESTScopeNamespace)
	}
	o.Mapper = mapper

	synctest.Test(t, func(t *testing.T) {
		c := must.Get(newCache(&rest.Config{Host: "http://server", Transport: s, QPS: -1}, o))
		go func() { utilruntime.Must(c.Start(t.Context())) }()
		c.WaitForCacheSync(t.Context())
		read(t.Context(), c)
	})
}

// heapAfter returns the live heap of a cache after some reads.
func (s *listServer) heapAfter(
	t *testing.T, newCache cache.NewCacheFunc, o cache.Options,
	read func(context.Context, cache.Cache),
) (heap float64) {
	before := heaptest.Live()
	s.run(t, newCache, o, func(ctx context.Context, c cache.Cache) {
		read(ctx, c)
		synctest.Wait()
		heap = float64(heaptest.Live() - before)
	})
	return heap
}

// expectHeap fails the test if Hark has more than a share of the stock cache's heap.
func (s *listServer) expectHeap(
	t *testing.T, share float64, o cache.Options, read func(context.Context, cache.Cache),
) {
	t.Helper()

	// The first runs are not measured, because the runtime and the libraries keep
	// some memory after its first use.
	s.run(t, cache.New, o, read)
	s.run(t, harkctrl.NewCache, o, read)

	stock := s.heapAfter(t, cache.New, o, read)
	hark := s.heapAfter(t, harkctrl.NewCache, o, read)
	t.Logf("stock %.0f KiB, Hark %.0f KiB: %.3f", stock/1024, hark/1024, hark/stock)
	if hark > share*stock {
		t.Errorf("want at most %.2f", share)
	}
}

// uniqueMeta has a label that no other object has, as the pods of Jobs and StatefulSets do.
func uniqueMeta(n, labels int) metav1.ObjectMeta {
	name := fmt.Sprint("object-", n)
	m := metav1.ObjectMeta{
		Namespace:       "n",
		Name:            name,
		UID:             types.UID(fmt.Sprintf("%036d", n)),
		ResourceVersion: "1",
		Labels:          map[string]string{"name": name},
	}
	for label := 1; label < labels; label++ {
		m.Labels[fmt.Sprint("example.com/label-", label)] = fmt.Sprint("owner-", n/4)
	}
	return m
}

// servePods serves 1,000 similar pods, each with the given number of labels.
func servePods(labels int) *listServer {
	container := corev1.Container{Name: "app", Image: "example.com/app"}
	container.Resources.Limits = corev1.ResourceList{"memory": resource.MustParse("512Mi")}
	for n := range 20 {
		container.Env = append(container.Env, corev1.EnvVar{
			Name:  fmt.Sprint("SETTING_", n),
			Value: "the same value in all pods",
		})
	}

	list := &corev1.PodList{}
	for n := range 1000 {
		pod := corev1.Pod{
			ObjectMeta: uniqueMeta(n, labels),
			Spec:       corev1.PodSpec{Containers: []corev1.Container{container}},
		}
		pod.ManagedFields = []metav1.ManagedFieldsEntry{
			{FieldsV1: metav1.NewFieldsV1(strings.Repeat("fields", 400))},
		}
		list.Items = append(list.Items, pod)
	}
	return serveProtobuf("Pod", list)
}

func listPods(opts ...client.ListOption) func(context.Context, cache.Cache) {
	return func(ctx context.Context, c cache.Cache) {
		utilruntime.Must(c.List(ctx, &corev1.PodList{}, opts...))
	}
}

func TestHeap_readsWithoutACopyCostOnlyWhatTheyReturn(t *testing.T) {
	servePods(1).expectHeap(t, 0.2, cache.Options{}, func(ctx context.Context, c cache.Cache) {
		listPods()(ctx, c)
		utilruntime.Must(c.Get(ctx, client.ObjectKey{Namespace: "n", Name: "object-0"},
			&corev1.Pod{}, client.UnsafeDisableDeepCopy))
		listPods(client.MatchingLabels{"name": "object-1"}, client.UnsafeDisableDeepCopy)(ctx, c)
		listPods()(ctx, c)
	})
}

func TestHeap_isNearStockWhileAllIsReadWithoutACopy(t *testing.T) {
	randtest.SkipIfShort(t)
	for idle, share := range map[time.Duration]float64{0: 1.2, untilIdle: 0.2} {
		servePods(17).expectHeap(t, share, cache.Options{DefaultUnsafeDisableDeepCopy: new(true)},
			func(ctx context.Context, c cache.Cache) {
				for range 5 {
					listPods()(ctx, c)
					time.Sleep(time.Second)
					heaptest.Collect()
				}
				time.Sleep(idle)
			})
	}
}

func TestHeap_keepsNoMapsOfUniqueLabels(t *testing.T) {
	servePods(17).expectHeap(t, 0.18, cache.Options{}, listPods(client.HasLabels{"name"}))
}

func TestHeap_staysSmallDuringAListWithATransform(t *testing.T) {
	server := servePods(1)
	var atListEnd []float64
	for _, newCache := range []cache.NewCacheFunc{cache.New, harkctrl.NewCache} {
		before := heaptest.Live()
		server.onListEnd = func() { atListEnd = append(atListEnd, float64(heaptest.Live()-before)) }
		server.run(t, newCache, transforming(func(o client.Object) { o.SetManagedFields(nil) }),
			listPods(client.Limit(1)))
	}

	stock := atListEnd[0]
	hark := atListEnd[len(atListEnd)-1]
	t.Logf("stock %.0f KiB, Hark %.0f KiB: %.3f", stock/1024, hark/1024, hark/stock)
	if hark > stock/3 {
		t.Error("want at most a third")
	}
}

// manyInformersShare is the limit for almost empty informers. They take about 1.2 times the
// stock heap, but what the runtime keeps for their goroutines varies by a twentieth of that.
const manyInformersShare = 1.35

func TestHeap_isNearStockForManySmallKinds(t *testing.T) {
	list := &unstructured.UnstructuredList{
		Object: map[string]any{"apiVersion": "example.com/v1", "kind": "List"},
	}
	list.SetResourceVersion("1")
	for n := range 5 {
		item := &corev1.ConfigMap{ObjectMeta: uniqueMeta(n, 3), Data: map[string]string{"size": "3"}}
		item.APIVersion, item.Kind = "example.com/v1", "Small"
		list.Items = append(list.Items, unstructured.Unstructured{
			Object: must.Get(runtime.DefaultUnstructuredConverter.ToUnstructured(item)),
		})
	}

	server := &listServer{contentType: runtime.ContentTypeJSON, body: must.Get(json.Marshal(list))}
	for n := range 200 {
		server.kinds = append(server.kinds,
			schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: fmt.Sprint("Small", n)})
	}

	server.expectHeap(t, manyInformersShare, cache.Options{}, func(ctx context.Context, c cache.Cache) {
		for _, kind := range server.kinds {
			found := &unstructured.UnstructuredList{}
			found.SetGroupVersionKind(kind)
			utilruntime.Must(c.List(ctx, found, client.MatchingLabels{"name": "object-1"}))
		}
	})
}

func TestHeap_isNearStockForRandomSecrets(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	list := &corev1.SecretList{}
	for n := range 1000 {
		data := make([]byte, 1+random.Uint64()%8000)
		must.Get(random.Read(data))
		list.Items = append(list.Items, corev1.Secret{
			ObjectMeta: uniqueMeta(n, 1),
			Data:       map[string][]byte{"key": data},
		})
	}

	serveProtobuf("Secret", list).expectHeap(t, 1.1, cache.Options{}, func(ctx context.Context, c cache.Cache) {
		utilruntime.Must(c.List(ctx, &corev1.SecretList{}, client.MatchingLabels{"name": "object-1"}))
	})
}

func TestHeap_isSmallerForTextInConfigMaps(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	list := &corev1.ConfigMapList{}
	for n := range 200 {
		var text strings.Builder
		for range 1000 {
			fmt.Fprintf(&text, "%s: %d\n",
				[]string{"port", "size", "weight", "limit"}[random.IntN(4)], random.IntN(10_000))
		}
		list.Items = append(list.Items, corev1.ConfigMap{
			ObjectMeta: uniqueMeta(n, 1),
			Data:       map[string]string{"text": text.String()},
		})
	}

	serveProtobuf("ConfigMap", list).expectHeap(t, 0.55, cache.Options{},
		func(ctx context.Context, c cache.Cache) {
			utilruntime.Must(c.List(ctx, &corev1.ConfigMapList{}))
		})
}

func TestHeap_isNearStockWhileListsOfLongStringsAreHeld(t *testing.T) {
	list := &corev1.PodList{}
	for n := range 50 {
		pod := corev1.Pod{ObjectMeta: uniqueMeta(n, 1)}
		pod.Annotations = map[string]string{"text": strings.Repeat(fmt.Sprintf("%x", randomBytes(n, 1000)), 30)}
		list.Items = append(list.Items, pod)
	}
	server := serveProtobuf("Pod", list)

	heapWithLists := func(newCache cache.NewCacheFunc) float64 {
		var held [8]corev1.PodList
		defer goruntime.KeepAlive(&held)
		return server.heapAfter(t, newCache, cache.Options{}, func(ctx context.Context, c cache.Cache) {
			must.Get(c.GetInformer(ctx, &corev1.Pod{}))
			for n := range held {
				goruntime.GC()
				utilruntime.Must(c.List(ctx, &held[n]))
			}
		})
	}

	if share := heapWithLists(harkctrl.NewCache) / heapWithLists(cache.New); share > 1.3 {
		t.Errorf("%.2f of the stock cache's heap; want at most 1.3", share)
	}
}

// serveSecrets puts each Secret into its own namespace, so that none is stored
// as a patch of another.
func serveSecrets(count int, fill func(n int, secret *corev1.Secret)) *listServer {
	list := &corev1.SecretList{Items: make([]corev1.Secret, count)}
	for n := range list.Items {
		secret := &list.Items[n]
		secret.ObjectMeta = uniqueMeta(n, 1)
		secret.Namespace = fmt.Sprint("namespace-", n)
		fill(n, secret)
	}
	return serveProtobuf("Secret", list)
}

func randomBytes(seed, size int) []byte {
	data := make([]byte, size)
	must.Get(rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(data))
	return data
}

func TestHeap_isSmallWhateverTheStyleOfATransform(t *testing.T) {
	text := strings.Repeat("x", 1000)
	for name, change := range map[string]func(*corev1.Pod) *corev1.Pod{
		"in place":  func(p *corev1.Pod) *corev1.Pod { return p },
		"on a copy": (*corev1.Pod).DeepCopy,
		"with shared text": func(p *corev1.Pod) *corev1.Pod {
			p.Annotations = map[string]string{"note": text}
			return p
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := cache.Options{DefaultTransform: func(o any) (any, error) {
				return change(o.(*corev1.Pod)), nil
			}}
			servePods(1).expectHeap(t, 0.2, o, listPods())
		})
	}
}

// This is the worst case: the objects cannot be compressed, and get all the indexes that reads may add.
func TestHeap_isNoMoreThanStockWithManyUniqueLabels(t *testing.T) {
	const labels = 8
	server := serveSecrets(500, func(n int, s *corev1.Secret) {
		clear(s.Labels)
		for label := range labels {
			s.Labels[fmt.Sprint("label-", label)] = s.Name
		}
		s.Data = map[string][]byte{"key": randomBytes(n, 1000)}
	})

	server.expectHeap(t, 1, cache.Options{}, func(ctx context.Context, c cache.Cache) {
		for label := range labels {
			utilruntime.Must(c.List(ctx, &corev1.SecretList{},
				client.MatchingLabels{fmt.Sprint("label-", label): "object-1"}))
		}
	})
}

// Each namespace has its own informer.
func TestHeap_isNearStockForACustomTypeInManyNamespaces(t *testing.T) {
	server := serveCustom(5, func(int, *customPod) {})

	o := cache.Options{Scheme: customScheme, DefaultNamespaces: map[string]cache.Config{}}
	for n := range 50 {
		o.DefaultNamespaces[fmt.Sprint("namespace-", n)] = cache.Config{}
	}

	server.expectHeap(t, manyInformersShare, o, func(ctx context.Context, c cache.Cache) {
		utilruntime.Must(c.List(ctx, &customPodList{}))
	})
}

func serveLargeSecrets() *listServer {
	return serveSecrets(500, func(n int, s *corev1.Secret) {
		s.Data = map[string][]byte{"key": randomBytes(n, 20<<10)}
	})
}

func TestHeap_hasNothingThatATransformDrops(t *testing.T) {
	serveLargeSecrets().expectHeap(t, 1, transforming(func(o client.Object) { o.(*corev1.Secret).Data = nil }),
		func(ctx context.Context, c cache.Cache) {
			utilruntime.Must(c.List(ctx, &corev1.SecretList{}))
		})
}

func TestHeap_hasNothingOfARemovedInformer(t *testing.T) {
	server := serveLargeSecrets()
	heap := server.heapAfter(t, harkctrl.NewCache, cache.Options{}, func(ctx context.Context, c cache.Cache) {
		utilruntime.Must(c.List(ctx, &corev1.SecretList{}))
		utilruntime.Must(c.RemoveInformer(ctx, &corev1.Secret{}))
	})
	if heap > float64(len(server.body))/10 {
		t.Errorf("%.0f of %d bytes are left", heap, len(server.body))
	}
}
