package controller_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

var (
	configMapGVK = corev1.SchemeGroupVersion.WithKind("ConfigMap")
	configMapGVR = corev1.SchemeGroupVersion.WithResource("configmaps")
	defaultA     = hark.Key{Namespace: "default", Name: "a"}
)

// reader reads ConfigMaps as T with a controller and with a plain informer.
type reader[T any] struct {
	cache  *hark.Cache
	source *listwatch.Source
	plain  *informer.Informer
}

func startReader[T any](t *testing.T, config *rest.Config, o informer.Options) reader[T] {
	client := rig.Connect(t, config)
	manager := hark.NewManager(client, hark.ManagerOptions{Logger: rig.Quiet})
	c := hark.New(manager, hark.Options[T]{
		GVK: configMapGVK,
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *T) (hark.Result, error) {
			return hark.Result{}, nil
		},
	})
	rig.Start(t, c)

	kind, err := client.KindFor(t.Context(), configMapGVK)
	rig.Must(t, err)
	source := listwatch.New(client, kind, listwatch.OptionsFor(listwatch.Options{}, reflect.TypeFor[T]()))
	plain := informer.New(source, o)
	go func() { _ = plain.Run(t.Context()) }()
	return reader[T]{c.Cache(), source, plain}
}

// read returns default/a and its stored size. It checks that the controller and
// the plain informer have the same object.
func (r reader[T]) read(t *testing.T) (object *T, size int) {
	t.Helper()
	rig.Settle(2 * time.Minute)
	object, err := hark.Get[T](t.Context(), r.cache, defaultA)
	rig.Must(t, err)

	raw, _ := r.plain.Store().Get(defaultA)
	other := new(T)
	rig.Must(t, codec.Decode(r.source.Kind().GVK, raw, other))
	rig.WantEqual(t, other, object)
	return object, raw.Size()
}

func TestGet_allowsExtractAndApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true, TrackManagedFields: true})
		api, me := kubernetes.NewForConfigOrDie(server.Config()).CoreV1().ConfigMaps("default"),
			metav1.ApplyOptions{FieldManager: "me"}
		want, err := api.Apply(t.Context(),
			applycorev1.ConfigMap("a", "default").WithData(map[string]string{"x": "1"}), me)
		rig.Must(t, err)

		r := startReader[corev1.ConfigMap](t, server.Config(), informer.Options{})
		for n := range 20 {
			got, _ := r.read(t)
			rig.WantEqual(t, got.ObjectMeta, want.ObjectMeta)

			own, err := applycorev1.ExtractConfigMap(got, "me")
			rig.Must(t, err)
			want, err = api.Apply(t.Context(), own.WithLabels(map[string]string{"n": fmt.Sprint(n)}), me)
			rig.Must(t, err)
			rig.WantEqual(t, want.Data["x"], "1")
		}
	})
}

// newerBody renames data to soon, a field that client-go does not know.
type newerBody struct{ io.ReadCloser }

func (b newerBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	return copy(p, strings.ReplaceAll(string(p[:n]), `"data":`, `"soon":`)), err
}

func TestGet_hasFieldsThatClientGoDoesNotKnow(t *testing.T) {
	type withMetadata struct {
		metav1.ObjectMeta `json:"metadata"`
		Soon              map[string]string `json:"soon"`
	}
	type withAPIType struct {
		corev1.ConfigMap
		Soon map[string]string `json:"soon"`
	}

	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "x", "1")))

		config := w.Config()
		config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if err == nil {
				response.Body = newerBody{response.Body}
			}
			return response, err
		}))
		want, err := dynamic.NewForConfigOrDie(config).Resource(configMapGVR).Namespace("default").
			Get(t.Context(), "a", metav1.GetOptions{})
		rig.Must(t, err)

		r := startReader[unstructured.Unstructured](t, config, informer.Options{})
		tree, _ := r.read(t)
		rig.WantEqual(t, tree, want)

		small, _ := startReader[withMetadata](t, config, informer.Options{}).read(t)
		large, _ := startReader[withAPIType](t, config, informer.Options{}).read(t)
		rig.WantEqual(t, small.Name+small.Soon["x"]+large.Name+large.Soon["x"], "a1a1")
	})
}

func TestGet_asksForMetadataOnlyIfTheServerCan(t *testing.T) {
	// A server either serves metadata, ignores the request for it, or refuses it
	// with an HTTP status.
	const serves, ignores = 0, 1
	for _, server := range []int{serves, ignores, 400, 406, 500} {
		for _, noStreaming := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				t.Log(server, noStreaming)
				w, m := rig.New(t), rig.ConfigMap("a", "x", strings.Repeat("x", 5000))
				rig.Must(t, w.Create(t.Context(), m))

				config := w.Config()
				config.Wrap(flaky.Intercept(func(
					next http.RoundTripper, r *http.Request,
				) (*http.Response, error) {
					switch partial := strings.Contains(r.Header.Get("Accept"), "as=PartialObjectMetadata"); {
					case server == serves && !partial && strings.HasSuffix(r.URL.Path, "/configmaps"):
						t.Errorf("%s asks for whole objects", r.URL)
					case server == ignores && partial:
						r = r.Clone(r.Context())
						r.Header.Set("Accept", "application/vnd.kubernetes.protobuf")
					case server != serves && partial:
						return &http.Response{StatusCode: server, Body: http.NoBody, Request: r}, nil
					}
					return next.RoundTrip(r)
				}))

				var o informer.Options
				o.Reflector.NoStreaming = noStreaming
				r := startReader[metav1.PartialObjectMetadata](t, config, o)
				for range 2 {
					want, err := metadata.NewForConfigOrDie(w.Config()).Resource(configMapGVR).Namespace("default").
						Get(t.Context(), "a", metav1.GetOptions{})
					rig.Must(t, err)
					got, size := r.read(t)
					rig.WantEqual(t, got.ObjectMeta, want.ObjectMeta)
					rig.WantEqual(t, size < 5000, server == serves)
					rig.Must(t, w.Change(t.Context(), m, func() { m.Data["x"] += "x" }))
				}

				whole := listwatch.New(r.source.Client(), r.source.Kind(), listwatch.Options{})
				uid, _, err := whole.Lookup(t.Context(), defaultA)
				if server == 500 {
					uid, _, err = whole.Lookup(t.Context(), defaultA)
				}
				rig.Must(t, err)
				rig.WantEqual(t, uid, string(m.UID))
			})
		}
	}
}

func TestOfKind_readsOneTypeAsSeveralKinds(t *testing.T) {
	type partial = metav1.PartialObjectMetadata
	synctest.Test(t, func(t *testing.T) {
		w, s := rig.New(t), rig.Secret("default", "a", "red")
		rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: rig.WidgetGVK}))
		rig.Must(t, errors.Join(
			w.Create(t.Context(), s),
			w.Create(t.Context(), rig.ConfigMap("a", "x", "1")),
			w.Create(t.Context(), rig.NewWidget("a", "large")),
		))

		kinds := []schema.GroupVersionKind{
			corev1.SchemeGroupVersion.WithKind("Secret"), configMapGVK, rig.WidgetGVK,
		}
		o := hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Indexes: []hark.Index{
				hark.IndexField("name", func(m *partial) []string { return []string{m.Name} }),
				hark.IndexField("x", func(m *corev1.ConfigMap) []string {
					rig.WantEqual(t, m.Data["x"], "1")
					return nil
				}),
			},
		}
		for _, gvk := range kinds {
			o.Watches = append(o.Watches, hark.Reads[partial]().OfKind(gvk))
		}
		c := hark.New(w.Manager(), o)
		rig.Start(t, c)
		<-c.Synced()

		for _, gvk := range kinds {
			if got := rig.List[partial](
				t, c.Cache().OfKind(gvk), hark.MatchingField("name", "a"),
			); len(got) != 1 || got[0].GroupVersionKind() != gvk {
				t.Errorf("%s: %v", gvk, got)
			}
		}

		_, err := hark.Get[partial](t.Context(), c.Cache(), defaultA)
		if err == nil || !strings.Contains(err.Error(), "OfKind") {
			t.Errorf("without a kind: %v", err)
		}
		if _, err := hark.Get[corev1.ConfigMap](
			t.Context(), c.Cache().OfKind(rig.WidgetGVK), defaultA,
		); !errors.Is(err, hark.ErrNotWatched) {
			t.Errorf("with another kind: %v", err)
		}
	})
}
