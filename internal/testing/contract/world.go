// Package contract runs one test on the informer of client-go and on that of
// Hark, in virtual time, so that both must meet the same expectations. The tests
// of clientgo and internal/dropin share it.
package contract

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// Backend describes what the clients of a test talk to: a harktest server, or
// one of client-go's fakes.
type Backend struct {
	Title       string
	IsUnwrapped bool          // Hark runs without clientgo.WrapConfig
	IsOld       bool          // the server has no streaming lists
	Timeout     time.Duration // of each request
	// ClientType is one of ClientTypes, whose client is passed to
	// clientgo.ListWatch. If it is "", the informer comes from clientgo.Use.
	ClientType string
	// Versions are the resourceVersions that Put gives to objects in turn, because
	// a fake assigns none. If it is nil, the backend is a server.
	Versions []string
}

var (
	// Wrapped are the servers on which Hark shows own writes.
	Wrapped = []Backend{{Title: "server"}, {Title: "old server", IsOld: true}}
	// Servers also has those without WrapConfig.
	Servers = append([]Backend{
		{Title: "unwrapped", IsUnwrapped: true},
		{Title: "old unwrapped", IsUnwrapped: true, IsOld: true},
	}, Wrapped...)
	// Fakes are fake clientsets, which differ in their resourceVersions.
	Fakes = []Backend{
		{Title: "fake", Versions: []string{""}},
		{Title: "fake with one version", Versions: []string{"1"}},
		{Title: "fake with any versions", Versions: []string{"900", "7", "3", "x", "", "0"}},
	}
	// Backends are all servers and fakes.
	Backends = slices.Concat(Servers, Fakes)
)

// World is a program with an informer for ConfigMaps.
type World struct {
	*testing.T
	Backend
	IsHark   bool
	Server   *harktest.Server // nil with a fake
	Client   kubernetes.Interface
	Dynamic  dynamic.Interface
	Metadata metadata.Interface
	Config   *rest.Config        // nil with a fake
	Fake     *clienttesting.Fake // of the informer's client; nil with a server
	writes   int                 // counts the objects of Put, to pick the next of Versions

	// These are set by Build.
	Factory  informers.SharedInformerFactory
	Informer cache.SharedIndexInformer
	Store    cache.Indexer
	Lister   listers.ConfigMapLister
}

// ResyncPeriod is the default resync period of a World's factory.
const ResyncPeriod = time.Hour

// RunInBubble runs a subtest in virtual time.
func RunInBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// OnBoth runs a test on client-go and on Hark, with each backend.
func OnBoth(t *testing.T, backends []Backend, test func(*World)) {
	for _, b := range backends {
		// client-go never uses WrapConfig, so for it an unwrapped backend would be
		// the same as the wrapped one.
		if !b.IsUnwrapped {
			RunInBubble(t, "client-go/"+b.Title, func(t *testing.T) { test(NewWorld(t, b, false)) })
		}
		RunInBubble(t, "Hark/"+b.Title, func(t *testing.T) { test(NewWorld(t, b, true)) })
	}
}

// NewWorld returns a World on Hark or on client-go, whose informer is not started
// yet.
func NewWorld(t *testing.T, b Backend, isHark bool) *World {
	Logged.Take() // discard the log of earlier tests

	w := &World{T: t, Backend: b, IsHark: isHark}
	if b.Versions == nil { // a server, not a fake
		w.Server = harktest.StartWith(t, harktest.Options{InMemory: true, NoStreamingLists: b.IsOld})
		config := w.Server.Config()
		config.Timeout = b.Timeout
		if isHark && !b.IsUnwrapped {
			config = clientgo.WrapConfig(config)
		}
		w.connect(config)
	} else {
		w.connectFakes()
	}

	w.Build("", nil)
	return w
}

// Build replaces the factory, and with it the informer, its store and its
// lister. It starts nothing. namespace is "" for all namespaces, and tweak may
// be nil.
func (w *World) Build(
	namespace string, tweak func(*metav1.ListOptions), options ...informers.SharedInformerOption,
) {
	options = append(options,
		informers.WithNamespace(namespace), informers.WithTweakListOptions(tweak))
	w.Factory = informers.NewSharedInformerFactoryWithOptions(w.Client, ResyncPeriod, options...)

	// A factory keeps the first informer that is registered for a type. If none is
	// registered here, it creates client-go's own below.
	if w.ClientType != "" {
		// The factory only configures and runs this informer.
		newInformer := func(_ kubernetes.Interface, resync time.Duration) cache.SharedIndexInformer {
			return w.newInformer(namespace, resync, tweak)
		}
		w.Factory.InformerFor(&corev1.ConfigMap{}, newInformer)
	} else if w.IsHark {
		rig.Must(w, clientgo.Use(w.Factory, w.Client.CoreV1().ConfigMaps(namespace), tweak))
	}

	w.Informer = w.Factory.Core().V1().ConfigMaps().Informer()
	w.Store = w.Informer.GetIndexer()
	w.Lister = w.Factory.Core().V1().ConfigMaps().Lister()
}

// Start runs the factory until stop is called or the test ends. It returns once
// all goroutines are blocked.
func (w *World) Start() (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	w.Factory.Start(ctx.Done())
	stop = func() {
		cancel()
		w.Factory.Shutdown()
	}
	w.Cleanup(stop)
	synctest.Wait()
	return stop
}

// Differs selects the expectation where Hark is meant to differ.
func (w *World) Differs(clientGo, hark string) string {
	if w.IsHark {
		return hark
	}
	return clientGo
}

// Object parses "[namespace/]name=value". The value is the label v.
func Object(text string) *corev1.ConfigMap {
	key, value, _ := strings.Cut(text, "=")
	o := rig.ConfigMap(key)
	if strings.Contains(key, "/") {
		o.Namespace, o.Name, _ = strings.Cut(key, "/")
	}
	o.Labels = map[string]string{"v": value}
	return o
}

// Cached returns the content of the store, as ShowAll does.
func (w *World) Cached() any { return ShowAll(w.Store.List(), nil) }

// Put creates or updates objects, by the program's own client.
func (w *World) Put(texts ...string) {
	for _, text := range texts {
		o := Object(text)
		if w.Versions != nil {
			o.ResourceVersion = w.Versions[w.writes%len(w.Versions)]
			w.writes++
		}
		w.PutObject(o)
	}
}

// PutObject is like Put for a whole object.
func (w *World) PutObject(o *corev1.ConfigMap) {
	// Any failure is taken to mean that the object exists. The test fails only if
	// the update fails too.
	if err := w.write("create", o); err != nil {
		rig.Must(w, w.write("update", o))
	}
}

// Handle adds a handler that records its events.
func (w *World) Handle() *Record {
	events := new(Record)
	w.Add(events)
	return events
}

// Add adds an event handler to the informer.
func (w *World) Add(h cache.ResourceEventHandler) cache.ResourceEventHandlerRegistration {
	registration, err := w.Informer.AddEventHandler(h)
	rig.Must(w, err)
	return registration
}

// FakeClientset is the fake clientset with only the core group, because the others
// take a minute to compile.
type FakeClientset struct {
	kubernetes.Interface
	clienttesting.Fake
}

func (c *FakeClientset) CoreV1() typedcorev1.CoreV1Interface { return &fake.FakeCoreV1{Fake: &c.Fake} }

// IsWatchListSemanticsUnSupported tells informers not to ask for a streaming
// list, which the fake cannot serve.
func (c *FakeClientset) IsWatchListSemanticsUnSupported() bool { return true }

// newFake returns an empty fake clientset that has only the core group.
func newFake() *FakeClientset {
	c := new(FakeClientset)
	tracker := clienttesting.NewObjectTracker(scheme.Scheme, scheme.Codecs.UniversalDecoder())
	c.AddReactor("*", "*", clienttesting.ObjectReaction(tracker))
	c.AddWatchReactor("*", func(a clienttesting.Action) (bool, watch.Interface, error) {
		w, err := tracker.Watch(
			a.GetResource(), a.GetNamespace(), a.(clienttesting.WatchActionImpl).ListOptions)
		return true, w, err
	})
	return c
}

// AppendT is a transform that appends "t" to the label v, in place, and drops
// the other labels. The value thus shows how often an object was transformed.
func AppendT(obj any) (any, error) {
	o := obj.(metav1.Object)
	o.SetLabels(map[string]string{"v": o.GetLabels()["v"] + "t"})
	return obj, nil
}
