package clientgo_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/kubernetes/typed/core/v1/fake"
	listers "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

var logged record

func TestMain(m *testing.M) {
	klog.SetLoggerWithOptions(funcr.New(func(_, line string) { logged.add("%s", line) }, funcr.Options{}), klog.ContextualLogger(true))
	utilruntime.ErrorHandlers = utilruntime.ErrorHandlers[:1] // the second compares virtual with real time, and sleeps
	workqueue.SetProvider(provider{})
	m.Run()
}

// backend is what a clientset talks to.
type backend struct {
	name        string
	isUnwrapped bool          // Hark's side lacks WrapConfig
	isOld       bool          // the server has no streaming lists
	timeout     time.Duration // of each request
	// clientType is that of the client for ListWatch, or "" for Use.
	clientType string
	// versions are those that the writes to a fake set in turn. They are nil for a server.
	versions []string
}

var (
	wrapped = []backend{{name: "server"}, {name: "old server", isOld: true}}
	servers = append([]backend{{name: "unwrapped", isUnwrapped: true}, {name: "old unwrapped", isUnwrapped: true, isOld: true}}, wrapped...)
	fakes   = []backend{
		{name: "fake", versions: []string{""}},
		{name: "fake with one version", versions: []string{"1"}},
		{name: "fake with any versions", versions: []string{"900", "7", "3", "x", "", "0"}},
	}
	backends = slices.Concat(servers, fakes)
)

// world is a program with an informer for ConfigMaps.
type world struct {
	*testing.T
	backend
	isHark   bool
	server   *harktest.Server // nil with a fake
	client   kubernetes.Interface
	dynamic  dynamic.Interface
	metadata metadata.Interface
	config   *rest.Config        // nil with a fake
	fake     *clienttesting.Fake // of the informer's client; nil with a server
	writes   int

	// These are set by build.
	factory  informers.SharedInformerFactory
	informer cache.SharedIndexInformer
	store    cache.Indexer
	lister   listers.ConfigMapLister
}

const resync = time.Hour

func runInBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// onBoth runs a test on client-go and on Hark, with each backend.
func onBoth(t *testing.T, backends []backend, test func(*world)) {
	for _, b := range backends {
		if !b.isUnwrapped {
			runInBubble(t, "client-go/"+b.name, func(t *testing.T) { test(newWorld(t, b, false)) })
		}
		runInBubble(t, "Hark/"+b.name, func(t *testing.T) { test(newWorld(t, b, true)) })
	}
}

func newWorld(t *testing.T, b backend, isHark bool) *world {
	logged.take()
	w := &world{T: t, backend: b, isHark: isHark}
	if b.versions == nil {
		w.server = harktest.StartWith(t, harktest.Options{InMemory: true, NoStreamingLists: b.isOld})
		config := w.server.Config()
		config.Timeout = b.timeout
		if isHark && !b.isUnwrapped {
			config = clientgo.WrapConfig(config)
		}
		w.connect(config)
	} else {
		w.connectFakes()
	}
	w.build("", nil)
	return w
}

// build replaces the factory.
func (w *world) build(namespace string, tweak func(*metav1.ListOptions), options ...informers.SharedInformerOption) {
	options = append(options, informers.WithNamespace(namespace), informers.WithTweakListOptions(tweak))
	w.factory = informers.NewSharedInformerFactoryWithOptions(w.client, resync, options...)
	if w.clientType != "" {
		// The factory only configures and runs this informer.
		newInformer := func(_ kubernetes.Interface, resync time.Duration) cache.SharedIndexInformer {
			return w.newInformer(namespace, resync, tweak)
		}
		w.factory.InformerFor(&corev1.ConfigMap{}, newInformer)
	} else if w.isHark {
		rig.Must(w, clientgo.Use(w.factory, w.client.CoreV1().ConfigMaps(namespace), tweak))
	}
	w.informer = w.factory.Core().V1().ConfigMaps().Informer()
	w.store = w.informer.GetIndexer()
	w.lister = w.factory.Core().V1().ConfigMaps().Lister()
}

func (w *world) start() (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	w.factory.Start(ctx.Done())
	stop = func() {
		cancel()
		w.factory.Shutdown()
	}
	w.Cleanup(stop)
	synctest.Wait()
	return stop
}

// differs selects the expectation where Hark is meant to differ.
func (w *world) differs(clientGo, hark string) string {
	if w.isHark {
		return hark
	}
	return clientGo
}

// object parses "[namespace/]name=value". The value is the label v.
func object(text string) *corev1.ConfigMap {
	key, value, _ := strings.Cut(text, "=")
	o := rig.ConfigMap(key)
	if strings.Contains(key, "/") {
		o.Namespace, o.Name, _ = strings.Cut(key, "/")
	}
	o.Labels = map[string]string{"v": value}
	return o
}

// show returns "name=value".
func show(obj any) string {
	if tombstone, ok := obj.(cache.DeletedFinalStateUnknown); ok {
		return fmt.Sprintf("tombstone(%s,%s)", tombstone.Key, show(tombstone.Obj))
	}
	return obj.(metav1.Object).GetName() + "=" + obj.(metav1.Object).GetLabels()["v"]
}

// showAll returns the sorted result of a read, or its error.
func showAll[T any](objects []T, err error) any {
	if err != nil {
		return err
	}
	var texts []string
	for _, o := range objects {
		texts = append(texts, show(o))
	}
	return sorted(texts)
}

func sorted(texts []string) []string { return slices.Sorted(slices.Values(texts)) }

func (w *world) cached() any { return showAll(w.store.List(), nil) }

// put creates or updates objects, by the program's own client.
func (w *world) put(texts ...string) {
	for _, text := range texts {
		o := object(text)
		if w.versions != nil {
			o.ResourceVersion = w.versions[w.writes%len(w.versions)]
			w.writes++
		}
		w.putObject(o)
	}
}

func (w *world) putObject(o *corev1.ConfigMap) {
	if err := w.write("create", o); err != nil {
		rig.Must(w, w.write("update", o))
	}
}

// handle adds a handler that records its events.
func (w *world) handle() *record {
	events := new(record)
	w.add(events)
	return events
}

func (w *world) add(h cache.ResourceEventHandler) cache.ResourceEventHandlerRegistration {
	registration, err := w.informer.AddEventHandler(h)
	rig.Must(w, err)
	return registration
}

// record is a list for concurrent use, and an event handler.
type record struct {
	pause time.Duration // before each entry

	mu      sync.Mutex
	entries []string
}

func (r *record) add(format string, args ...any) {
	time.Sleep(r.pause)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = append(r.entries, fmt.Sprintf(format, args...))
}

// take returns the new entries, once all goroutines are blocked.
func (r *record) take() []string {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	entries := r.entries
	r.entries = nil
	return entries
}

// takeCount returns how often the new entries have a text.
func (r *record) takeCount(text string) int { return strings.Count(fmt.Sprint(r.take()), text) }

func (r *record) OnUpdate(old, obj any) { r.add("%s>%s", show(old), show(obj)) }
func (r *record) OnDelete(obj any)      { r.add("delete:%s", show(obj)) }

func (r *record) OnAdd(obj any, isInInitialList bool) {
	if isInInitialList {
		r.add("initial:%s", show(obj))
	} else {
		r.add("add:%s", show(obj))
	}
}

// expect compares values with their printed form.
func expect(t testing.TB, want string, got ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		t.Errorf("got %s; want %s", text, want)
	}
}

// fakeClientset is the fake clientset with only the core group, because the others take a minute to compile.
type fakeClientset struct {
	kubernetes.Interface
	clienttesting.Fake
}

func (c *fakeClientset) CoreV1() typedcorev1.CoreV1Interface   { return &fake.FakeCoreV1{Fake: &c.Fake} }
func (c *fakeClientset) IsWatchListSemanticsUnSupported() bool { return true }

func newFake() *fakeClientset {
	c := new(fakeClientset)
	tracker := clienttesting.NewObjectTracker(scheme.Scheme, scheme.Codecs.UniversalDecoder())
	c.AddReactor("*", "*", clienttesting.ObjectReaction(tracker))
	c.AddWatchReactor("*", func(a clienttesting.Action) (bool, watch.Interface, error) {
		w, err := tracker.Watch(a.GetResource(), a.GetNamespace(), a.(clienttesting.WatchActionImpl).ListOptions)
		return true, w, err
	})
	return c
}
