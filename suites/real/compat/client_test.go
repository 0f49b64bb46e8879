package compat

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/client/neterr"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

// kind is the kind that the clients watch.
type kind struct {
	gvk     schema.GroupVersionKind
	fields  string // for world.create
	example runtime.Object
	runHark func(context.Context, *client) error
}

var (
	configMaps = &kind{corev1.SchemeGroupVersion.WithKind("ConfigMap"), `,"data":{"a":"b"}`, &corev1.ConfigMap{}, runHark[corev1.ConfigMap]}
	partial    = &kind{configMaps.gvk, "", &metav1.PartialObjectMetadata{}, runHark[metav1.PartialObjectMetadata]}
	events     = &kind{corev1.SchemeGroupVersion.WithKind("Event"), `,"reason":"Test"`, &corev1.Event{}, runHark[corev1.Event]}
	widgets    = &kind{schema.FromAPIVersionAndKind("example.com/v1", "Widget"), `,"spec":{"size":1}`, &unstructured.Unstructured{}, runHark[unstructured.Unstructured]}
)

func resourceOf(gvk schema.GroupVersionKind) schema.GroupVersionResource {
	plural, _ := meta.UnsafeGuessKindToResource(gvk)
	return plural
}

// client is one user of Hark or client-go, with connections of its own.
type client struct {
	world  *world
	name   string
	config *rest.Config
	cancel func()
	done   chan struct{}

	mu    sync.Mutex
	state state
}

// state is what the user's code has seen.
type state struct {
	objects   map[string]string
	seen      []time.Time // of each change
	requests  int         // without refused connections, which reach no server
	led, lost bool        // the Lease
	warnings  string
}

func (c *client) with(use func(*state)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	use(&c.state)
}

func (w *world) start(name string, run func(context.Context, *client) error) *client {
	ctx, cancel := context.WithCancel(w.t.Context())
	c := &client{world: w, name: name, config: rest.CopyConfig(w.config), cancel: cancel, done: make(chan struct{})}
	c.state.objects = map[string]string{}
	if plugin := c.config.ExecProvider.DeepCopy(); plugin != nil {
		plugin.Args = append(plugin.Args, name) // clients with equal plugins would share credentials
		c.config.ExecProvider = plugin
	}
	started := time.Now()
	c.config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (response *http.Response, err error) {
		c.with(func(s *state) { s.requests++ })
		if w.bend != nil {
			response, err = w.bend(&request{r.Clone(r.Context()), next, time.Since(started)})
		} else {
			response, err = next.RoundTrip(r)
		}
		if neterr.IsRefused(err) {
			c.with(func(s *state) { s.requests-- })
		}
		return response, err
	}))
	go func() {
		defer close(c.done)
		if err := run(ctx, c); ctx.Err() == nil {
			w.t.Errorf("%s has ended: %v", name, err)
		}
	}()
	return c
}

// content returns an object in a form that can be compared.
func (w *world) content(object any) string {
	var tree map[string]any
	raw, _ := json.Marshal(object) // it was decoded from a response
	_ = json.Unmarshal(raw, &tree)
	delete(tree, "kind")
	delete(tree, "apiVersion")
	if w.bend != nil {
		unstructured.RemoveNestedField(tree, "metadata", "resourceVersion")
	}
	raw, _ = json.Marshal(tree)
	return string(raw)
}

// reach records that the client has seen all changes up to a number.
func (c *client) reach(change int) {
	c.with(func(s *state) {
		for len(s.seen) <= change {
			s.seen = append(s.seen, time.Now())
		}
	})
}

func (c *client) put(object any) {
	o, content := object.(metav1.Object), c.world.content(object)
	c.with(func(s *state) { s.objects[o.GetName()] = content })
	if change, err := strconv.Atoi(o.GetLabels()["change"]); err == nil {
		c.reach(change)
	}
}

func (c *client) remove(name string) { c.with(func(s *state) { delete(s.objects, name) }) }

func (c *client) lead(leading bool) {
	c.with(func(s *state) { s.led, s.lost = s.led || leading, s.lost || s.led && !leading })
}

// Write receives Hark's warnings.
func (c *client) Write(line []byte) (int, error) {
	c.with(func(s *state) { s.warnings += string(line) })
	return len(line), nil
}

func runHark[T any](ctx context.Context, c *client) error {
	w := c.world
	connection, err := kube.New(c.config, kube.Options{})
	if err != nil {
		return err
	}
	shared := hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(w.namespace),
		Logger:     slog.New(slog.NewTextHandler(c, &slog.HandlerOptions{Level: slog.LevelWarn})),
		Cache:      hark.CacheOptions{AllowStale: w.allowStale},
	}
	o := hark.Options[T]{
		GVK: w.kind.gvk,
		Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, object *T) (hark.Result, error) {
			if object == nil {
				c.remove(k.Name)
			} else {
				c.put(object)
			}
			return hark.Result{}, nil
		},
	}
	if w.lease {
		shared.Replicas, err = replicas.New(connection, replicas.Options{Namespace: w.namespace, Name: c.name, Logger: shared.Logger})
		if err != nil {
			return err
		}
		go func() {
			for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
				c.lead(opaque.Unwrap(shared.Replicas).Status().Leases[0].Working)
			}
		}()
	}
	controller := hark.New(hark.NewManager(connection, shared), o)
	go c.awaitSync(ctx, controller.Synced())
	return controller.Run(ctx)
}

func (c *client) awaitSync(ctx context.Context, synced <-chan struct{}) {
	select {
	case <-synced:
		c.reach(0)
	case <-ctx.Done():
	}
}

func runClientGo(ctx context.Context, c *client) error { return runInformer(ctx, c, false) }

// runDropIn runs the same program, ported to clientgo.
func runDropIn(ctx context.Context, c *client) error { return runInformer(ctx, c, true) }

// newInformer returns Hark's or client-go's informer for the objects of a client.
func newInformer[L runtime.Object](
	objects clientgo.Client[L], example runtime.Object, usesHark bool,
) cache.SharedInformer {
	if usesHark {
		return clientgo.NewSharedIndexInformer(clientgo.ListWatch(objects, nil), example, 0, nil)
	}
	return cache.NewSharedInformer(&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return objects.List(ctx, o)
		},
		WatchFuncWithContext: objects.Watch,
	}, example, 0)
}

func runInformer(ctx context.Context, c *client, usesHark bool) error {
	w := c.world
	clients := kubernetes.NewForConfigOrDie(c.config)
	resource := resourceOf(w.kind.gvk)

	// Some bends break protobuf, and client-go would not fall back to JSON.
	coreConfig := rest.CopyConfig(c.config)
	if w.bend != nil {
		coreConfig.ContentType = runtime.ContentTypeJSON
	}
	core := kubernetes.NewForConfigOrDie(coreConfig).CoreV1()

	var informer cache.SharedInformer
	switch example := w.kind.example.(type) {
	case *corev1.ConfigMap:
		informer = newInformer(core.ConfigMaps(w.namespace), example, usesHark)
	case *corev1.Event:
		informer = newInformer(core.Events(w.namespace), example, usesHark)
	case *metav1.PartialObjectMetadata:
		objects := metadata.NewForConfigOrDie(c.config).Resource(resource).Namespace(w.namespace)
		informer = newInformer(objects, example, usesHark)
	default:
		objects := dynamic.NewForConfigOrDie(c.config).Resource(resource).Namespace(w.namespace)
		informer = newInformer(objects, example, usesHark)
	}

	handler, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    c.put,
		UpdateFunc: func(_, object any) { c.put(object) },
		DeleteFunc: func(object any) {
			name, _ := cache.DeletionHandlingObjectToName(object) // all objects have metadata
			c.remove(name.Name)
		},
	})
	if err != nil {
		return err
	}
	if w.lease {
		go leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
			Lock: &resourcelock.LeaseLock{
				LeaseMeta: metav1.ObjectMeta{Namespace: w.namespace, Name: c.name},
				Client:    clients.CoordinationV1(), LockConfig: resourcelock.ResourceLockConfig{Identity: c.name},
			},
			LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 2 * time.Second,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) { c.lead(true) },
				OnStoppedLeading: func() { c.lead(false) },
			},
		})
	}
	go c.awaitSync(ctx, handler.HasSyncedChecker().Done())
	informer.RunWithContext(ctx)
	return nil
}
