package informer_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

func configMap(namespace, name, color string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Namespace: namespace,
		Name:      name,
		Labels:    map[string]string{"color": color},
	}
}

// withFactory runs a test in virtual time, with a factory for the namespace default.
func withFactory(t *testing.T, test func(*testing.T, *harktest.Server, *kube.Client, *informer.Factory)) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		must.Get(0, server.Put(configMap("default", "a", "red"), configMap("kube-system", "a", "red")))

		client := must.Get(kube.New(server.Config(), kube.Options{}))
		o := informer.Options{
			Namespaces: informer.NamedNamespaces("default"),
			Resync:     time.Hour,
			Logger:     slog.New(slog.DiscardHandler),
		}
		test(t, server, client, informer.NewFactory(client, o))
	})
}

// start calls run until the end of the test.
func start(t *testing.T, run func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() { must.Get(0, run(t.Context())) })
	t.Cleanup(running.Wait)
	synctest.Wait()
}

func TestHandler_getsTypedEvents(t *testing.T) {
	withFactory(t, func(t *testing.T, server *harktest.Server, _ *kube.Client, f *informer.Factory) {
		var got []string
		keys := 0
		maps := must.Get(informer.For[corev1.ConfigMap](t.Context(), f))
		must.Get(maps.AddHandler(informer.Handler[corev1.ConfigMap]{
			OnAdd: func(m *corev1.ConfigMap) { got = append(got, "add "+m.Labels["color"]) },
			OnUpdate: func(old, new *corev1.ConfigMap) {
				got = append(got, old.Labels["color"]+">"+new.Labels["color"])
			},
			OnDelete: func(m *corev1.ConfigMap) { got = append(got, "delete "+m.Labels["color"]) },
			OnKey:    func(hark.Key) { keys++ },
		}))
		start(t, f.Run)

		// An hour after the start, the resync repeats the updated object.
		must.Get(0, server.Update(t.Context(), configMap("default", "a", "blue")))
		time.Sleep(time.Hour + time.Second)

		// Watches are refused now, so only a list can show the deletion.
		lift := server.Inject(harktest.Fault{Verb: "watch", Code: 410})
		server.CloseWatches()
		synctest.Wait()
		must.Get(0, server.Drop(configMap("default", "a", "")))
		time.Sleep(time.Minute)
		lift()
		synctest.Wait()

		if want := "add red, red>blue, blue>blue, delete blue"; strings.Join(got, ", ") != want || keys != 4 {
			t.Errorf("got %q and %d keys; want %s", got, keys, want)
		}
	})
}

func TestHandler_sharesItsObjectWithOtherHandlersButNotWithGet(t *testing.T) {
	withFactory(t, func(t *testing.T, _ *harktest.Server, _ *kube.Client, f *informer.Factory) {
		var got [2]*corev1.ConfigMap
		var maps *informer.Informer[corev1.ConfigMap]
		for n := range got {
			maps = must.Get(informer.For[corev1.ConfigMap](t.Context(), f))
			must.Get(maps.AddHandler(informer.Handler[corev1.ConfigMap]{
				OnAdd: func(m *corev1.ConfigMap) { got[n] = m },
			}))
		}
		start(t, f.Run)

		own := must.Get(maps.Get(t.Context(), watch.Key{Namespace: "default", Name: "a"}))
		own.Labels["color"] = "changed by a reader"
		if got[0] != got[1] || got[0].Labels["color"] != "red" {
			t.Errorf("the handlers have %p and %p, with the labels %v", got[0], got[1], got[0].Labels)
		}
	})
}

func TestFactory_sharesOneWatchWithAController(t *testing.T) {
	withFactory(t, func(t *testing.T, server *harktest.Server, client *kube.Client, f *informer.Factory) {
		var calls atomic.Int32
		count := informer.Handler[corev1.ConfigMap]{OnKey: func(hark.Key) { calls.Add(1) }}
		must.Get(must.Get(informer.For[corev1.ConfigMap](t.Context(), f)).AddHandler(count))
		start(t, f.Run)

		manager := hark.NewManager(client, hark.ManagerOptions{
			Namespaces: informer.NamedNamespaces("default"),
			Cache:      hark.CacheOptions{Factory: f},
		})
		start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				calls.Add(1)
				return hark.Result{}, nil
			},
		}).Run)

		must.Get(must.Get(informer.For[corev1.ConfigMap](t.Context(), f)).AddHandler(count))
		synctest.Wait()

		requests := slices.DeleteFunc(server.Requests(), func(r harktest.Request) bool {
			return r.Resource != "configmaps"
		})
		if calls.Load() != 3 || len(requests) != 1 {
			t.Errorf("%d users got the object, with %d requests; want 3 and 1", calls.Load(), len(requests))
		}
	})
}

func TestInformer_reads(t *testing.T) {
	withFactory(t, func(t *testing.T, server *harktest.Server, _ *kube.Client, f *informer.Factory) {
		maps := must.Get(informer.For[corev1.ConfigMap](t.Context(), f))
		_, early := maps.Get(t.Context(), hark.Key{Namespace: "default", Name: "a"})

		start(t, f.Run)
		_, missing := maps.Get(t.Context(), hark.Key{Namespace: "default", Name: "b"})
		_, outside := maps.Get(t.Context(), hark.Key{Namespace: "kube-system", Name: "a"})
		_, outsideList := maps.List(t.Context(), "kube-system", nil)
		if !errors.Is(early, informer.ErrNotSynced) || !apierrors.IsNotFound(missing) ||
			!errors.Is(outside, informer.ErrOutsideSelection) ||
			!errors.Is(outsideList, informer.ErrOutsideSelection) {
			t.Errorf("errors: %v; %v; %v; %v", early, missing, outside, outsideList)
		}

		initial := func(m *corev1.ConfigMap) []string { return []string{m.Labels["color"][:1]} }
		must.Get(0, server.Put(configMap("default", "b", "rose"), configMap("default", "c", "blue")))
		byInitial := must.Get(maps.AddIndex("initial", initial)) // while the changes arrive
		synctest.Wait()

		red := must.Get(maps.List(t.Context(), "default", labels.SelectorFromSet(labels.Set{"color": "red"})))
		all := must.Get(maps.List(t.Context(), "", nil))
		r := must.Get(byInitial.List(t.Context(), "r"))
		if len(all) != 3 || len(r) != 2 || len(red) != 1 {
			t.Errorf("%d objects, %d with r, %d red; want 3, 2, 1", len(all), len(r), len(red))
		}

		if _, err := maps.AddIndex("initial", initial); err == nil {
			t.Error("a second index of the same name is accepted")
		}

		// The index function panics on an empty color.
		must.Get(0, server.Put(configMap("default", "a", "")))
		synctest.Wait()
		if r, err := byInitial.List(t.Context(), "r"); len(r) != 1 ||
			!strings.Contains(fmt.Sprint(err), "lacks default/a") {
			t.Errorf("List = %d objects, %v; want one and an error", len(r), err)
		}
	})
}

func TestFactory_saysWhatIsMissing(t *testing.T) {
	withFactory(t, func(t *testing.T, server *harktest.Server, _ *kube.Client, f *informer.Factory) {
		server.Inject(harktest.Fault{Resource: "pods", Code: 403, Message: "no pods for you"})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		go func() { _ = f.Run(ctx) }()

		must.Get(informer.For[corev1.Pod](ctx, f))
		_, unknownType := informer.For[struct{}](ctx, f)
		_, selector := informer.Select[corev1.Pod](ctx, f, schema.GroupVersionKind{},
			informer.SelectOptions{LabelSelector: "a in ("})

		// This call waits for the kind until ctx ends, which also stops the
		// factory.
		_, unknownKind := informer.Select[struct{}](ctx, f,
			schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"},
			informer.SelectOptions{})
		synctest.Wait()
		_, late := informer.For[corev1.Secret](t.Context(), f)

		for want, err := range map[string]error{
			"not an API type":           unknownType,
			"label selector":            selector,
			"Widget":                    unknownKind,
			"no pods for you":           f.WaitSync(ctx),
			informer.ErrStopped.Error(): late,
			"twice":                     f.Run(ctx),
		} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%v; want %s", err, want)
			}
		}
	})
}

func TestGet_isNotFoundForADeletionUnderASelector(t *testing.T) {
	withFactory(t, func(t *testing.T, server *harktest.Server, _ *kube.Client, f *informer.Factory) {
		red := must.Get(informer.Select[corev1.ConfigMap](t.Context(), f, schema.GroupVersionKind{},
			informer.SelectOptions{LabelSelector: "color=red"}))
		start(t, f.Run)

		must.Get(0, server.Drop(configMap("default", "a", "")))
		synctest.Wait()
		if _, err := red.Get(
			t.Context(), hark.Key{Namespace: "default", Name: "a"},
		); !apierrors.IsNotFound(err) || !errors.Is(err, informer.ErrOutsideSelection) {
			t.Errorf("Get of a deleted object = %v; want NotFound, and ErrOutsideSelection", err)
		}

		if _, err := red.Get(
			t.Context(), hark.Key{Namespace: "kube-system", Name: "a"},
		); apierrors.IsNotFound(err) || !errors.Is(err, informer.ErrOutsideSelection) {
			t.Errorf("Get outside of the factory's namespace = %v; want only ErrOutsideSelection", err)
		}
	})
}

func TestIndex_outlivesTheIndexesOfAController(t *testing.T) {
	withFactory(t, func(t *testing.T, server *harktest.Server, client *kube.Client, f *informer.Factory) {
		color := func(m *corev1.ConfigMap) []string { return []string{m.Labels["color"]} }
		ctx, stop := context.WithCancel(t.Context())
		manager := hark.NewManager(client, hark.ManagerOptions{
			Namespaces: informer.NamedNamespaces("default"),
			Cache:      hark.CacheOptions{Factory: f},
		})
		go hark.New(manager, hark.Options[corev1.ConfigMap]{
			Indexes: []hark.Index{hark.IndexField("color", color)},
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, nil
			},
		}).Run(ctx)
		synctest.Wait()

		maps := must.Get(informer.For[corev1.ConfigMap](t.Context(), f))
		byColor := must.Get(maps.AddIndex("color", color))
		start(t, f.Run)

		stop()
		synctest.Wait()
		before := len(must.Get(byColor.List(t.Context(), "red")))

		must.Get(0, server.Update(t.Context(), configMap("default", "a", "blue")))
		synctest.Wait()
		if red, blue := len(must.Get(byColor.List(t.Context(), "red"))),
			len(must.Get(byColor.List(t.Context(), "blue"))); before != 1 || red != 0 || blue != 1 {
			t.Errorf("%d red, then %d red and %d blue; want 1, 0 and 1", before, red, blue)
		}
	})
}

func TestSelect_doesNotWaitForAnOptionalKind(t *testing.T) {
	withFactory(t, func(t *testing.T, server *harktest.Server, _ *kube.Client, f *informer.Factory) {
		gvk := schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Gizmo"}
		gizmos := must.Get(informer.Select[unstructured.Unstructured](t.Context(), f, gvk,
			informer.SelectOptions{Optional: true}))

		var added, missed atomic.Int32
		must.Get(gizmos.AddHandler(informer.Handler[unstructured.Unstructured]{
			OnAdd: func(*unstructured.Unstructured) { added.Add(1) },
			OnDelete: func(*unstructured.Unstructured) {
				t.Error("a kind that goes has caused a deletion")
			},
			OnMissedChanges: func() { missed.Add(1) },
		}))
		start(t, f.Run)
		must.Get(0, f.WaitSync(t.Context()))

		wantMissing := func() {
			t.Helper()
			if _, err := gizmos.Get(
				t.Context(), watch.Key{Namespace: "default", Name: "a"},
			); !errors.Is(err, informer.ErrKindMissing) || apierrors.IsNotFound(err) {
				t.Errorf("Get = %v; want ErrKindMissing", err)
			}
		}
		wantMissing()

		must.Get(0, server.Register(harktest.Kind{GroupVersionKind: gvk}))
		gizmo := &unstructured.Unstructured{Object: map[string]any{
			"metadata": map[string]any{"namespace": "default", "name": "a"},
		}}
		gizmo.SetGroupVersionKind(gvk)
		must.Get(0, server.Create(t.Context(), gizmo))
		time.Sleep(time.Minute)
		if found := must.Get(gizmos.List(t.Context(), "", nil)); len(found) != 1 ||
			added.Load() != 1 || missed.Load() != 1 {
			t.Errorf("%d objects, %d additions, %d calls of OnMissedChanges; want one of each",
				len(found), added.Load(), missed.Load())
		}

		server.Inject(harktest.Fault{Code: 404}) // also for discovery
		server.CloseWatches()
		time.Sleep(time.Minute)
		wantMissing()
		if missed.Load() != 2 {
			t.Errorf("%d calls of OnMissedChanges; want a second one", missed.Load())
		}
	})
}

func TestFactory_waitsForTheLastCallOfAClosedHandler(t *testing.T) {
	withFactory(t, func(t *testing.T, _ *harktest.Server, c *kube.Client, f *informer.Factory) {
		var hasReturned atomic.Bool
		configMaps := must.Get(informer.For[corev1.ConfigMap](t.Context(), f))
		registration := must.Get(configMaps.AddHandler(informer.Handler[corev1.ConfigMap]{
			OnKey: func(hark.Key) {
				time.Sleep(time.Hour)
				hasReturned.Store(true)
			},
		}))
		time.AfterFunc(time.Second, registration.Close)

		// A controller keeps the informer running, so Run does not wait for that.
		manager := hark.NewManager(c, hark.ManagerOptions{
			Namespaces: informer.NamedNamespaces("default"),
			Cache:      hark.CacheOptions{Factory: f},
		})
		idle := func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			return hark.Result{}, nil
		}
		start(t, hark.New(manager, hark.Options[corev1.ConfigMap]{Reconcile: idle}).Run)

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		must.Get(0, f.Run(ctx))
		if !hasReturned.Load() {
			t.Error("Run has returned before the handler")
		}
		<-registration.Done()
	})
}
