// Package writetest checks read-your-writes: informers must show every sort of
// write that their own process makes, even while their watches are late. It
// freezes the watches, makes one write after another, and compares the
// informers with the server after each. It runs on harktest and on a real
// server.
package writetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/kube"
)

// Options configures Run.
type Options struct {
	// ContentType of the typed client.
	ContentType string
	// Namespace is created, and must not exist.
	Namespace string
	// Eviction says that the server has this subresource.
	Eviction bool
}

// process stands for the program under test. It has informers, and clients
// whose writes those must show.
type process struct {
	t         *testing.T
	ctx       context.Context
	namespace string
	network   *network
	factory   *informer.Factory
	caches    []cache

	// The informers see the responses that these clients receive.
	typed    kubernetes.Interface
	dynamic  dynamic.Interface
	metadata metadata.Interface

	// foreign is a client whose writes the informers get only by their watches.
	foreign dynamic.Interface
}

// cache is an informer of any type.
type cache struct {
	name     string
	resource schema.GroupVersionResource
	options  informer.SelectOptions
	// list returns a line for each object.
	list func() ([]string, error)
	// describe returns the line for an object of the server.
	describe func(*unstructured.Unstructured) string
}

// Run makes writes, and compares all informers with the server after each.
func Run(t *testing.T, config *rest.Config, o Options) {
	p := newProcess(t, config, o)
	p.createDefinition()
	watchInAllWays[corev1.ConfigMap](p, configMaps, "ConfigMap", "metadata.name!=other")
	watchInAllWays[corev1.Pod](p, pods, "Pod", "spec.nodeName=node")
	watchInAllWays[appsv1.Deployment](p, deployments, "Deployment", "metadata.name=a")
	watchInAllWays[corev1.Namespace](p, namespaces, "Namespace", "status.phase=Active")
	watchInAllWays[unstructured.Unstructured](p, gadgets, "Gadget", "metadata.name=a")

	ctx, stop := context.WithCancel(p.ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = p.factory.Run(ctx) }) // it returns nil
	defer running.Wait()
	defer stop()
	p.must(p.factory.WaitSync(ctx))

	p.runSteps(p.steps(o))
}

// runSteps runs the steps with frozen watches, and then lets those catch up.
func (p *process) runSteps(steps []step) {
	t := p.t
	p.network.frozen.Lock()
	thaw := sync.OnceFunc(p.network.frozen.Unlock)
	defer thaw()

	for _, s := range steps {
		p.network.lists.Store(0)
		if err := s.write(); err != nil {
			t.Fatalf("%s: %v", s.name, err)
		}
		if difference := p.compare(p.read(s.needs)); difference != "" {
			t.Fatalf("after %s: %s", s.name, difference)
		}
		if lists := p.network.lists.Load(); s.needs != request && lists > 0 {
			t.Errorf("%s has caused %d lists", s.name, lists)
		}
	}

	// The late events must not bring back an older state. Such a state would last
	// only until the next event, so look repeatedly while they arrive.
	thaw()
	for range 20 {
		if difference := p.compare(p.read(response)); difference != "" {
			t.Fatalf("while the watches catch up: %s", difference)
		}
		time.Sleep(time.Millisecond)
	}
}

func newProcess(t *testing.T, config *rest.Config, o Options) *process {
	config = rest.CopyConfig(config)
	config.QPS = -1 // no rate limit
	p := &process{
		t:         t,
		ctx:       t.Context(),
		namespace: o.Namespace,
		network:   &network{},
		foreign:   dynamic.NewForConfigOrDie(config), // bypasses the network below
	}

	flaky.Install(config, flaky.Intercept(p.network.intercept))
	client, err := kube.New(config, kube.Options{RediscoverInterval: time.Millisecond})
	p.must(err)
	t.Cleanup(client.CloseIdle)
	logger := slog.New(slog.NewTextHandler(t.Output(), nil))
	p.factory = informer.NewFactory(client, informer.Options{Logger: logger})

	typedConfig := client.Config()
	typedConfig.ContentType = o.ContentType
	p.typed = kubernetes.NewForConfigOrDie(typedConfig)
	p.dynamic = dynamic.NewForConfigOrDie(client.Config())
	p.metadata, err = metadata.NewForConfigAndClient(client.Config(), client.HTTP())
	p.must(err)
	return p
}

func (p *process) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// watchInAllWays adds informers for a resource, with various types and
// selectors. T is the resource's Go type. Some of the informers use
// fieldSelector, except for ConfigMaps.
func watchInAllWays[T any](
	p *process, resource schema.GroupVersionResource, kind, fieldSelector string,
) {
	gvk := resource.GroupVersion().WithKind(kind)
	own := informer.SelectOptions{Namespace: p.namespace}
	if resource == namespaces {
		own = informer.SelectOptions{FieldSelector: "metadata.name=" + p.namespace}
		fieldSelector += "," + own.FieldSelector
	}

	selected := own
	selected.LabelSelector = "color=red"
	selected.DropManagedFields = true
	watchAs[T](p, resource, gvk, own)
	watchAs[T](p, resource, gvk, selected)
	watchAs[metav1.PartialObjectMetadata](p, resource, gvk, selected)

	// ConfigMaps show that the usual writes cause no list, so they do without
	// the informers below. They get one for another namespace instead.
	if resource == configMaps {
		watchAs[T](p, resource, gvk, informer.SelectOptions{Namespace: "kube-node-lease"})
		return
	}

	watchAs[unstructured.Unstructured](p, resource, gvk, own)
	own.FieldSelector = fieldSelector
	watchAs[T](p, resource, gvk, own)
	watchAs[metav1.PartialObjectMetadata](p, resource, gvk, own)
}

// watchAs adds one informer of the type T to p.caches.
func watchAs[T any](
	p *process,
	resource schema.GroupVersionResource,
	gvk schema.GroupVersionKind,
	o informer.SelectOptions,
) {
	inf, err := informer.Select[T](p.ctx, p.factory, gvk, o)
	p.must(err)

	// The server's objects are always unstructured. Their version and spec are
	// compared only if the informer's are too.
	_, isUnstructured := any(new(T)).(*unstructured.Unstructured)
	describe := func(object metav1.Object) string {
		line := fmt.Sprintf("%s@%s %v managed=%t", object.GetName(), object.GetResourceVersion(),
			object.GetLabels(), len(object.GetManagedFields()) > 0)
		if whole, ok := object.(*unstructured.Unstructured); ok && isUnstructured {
			line += fmt.Sprint(" ", whole.GetAPIVersion(), " ", whole.Object["spec"])
		}
		return line
	}

	c := cache{
		name:     fmt.Sprintf("%s as %T with %+v", resource.Resource, *new(T), o),
		resource: resource,
		options:  o,
	}
	c.list = func() (lines []string, err error) {
		objects, err := inf.List(p.ctx, "", nil)
		for _, object := range objects {
			lines = append(lines, describe(any(object).(metav1.Object)))
		}
		return lines, err
	}
	c.describe = func(object *unstructured.Unstructured) string {
		if o.DropManagedFields {
			object.SetManagedFields(nil)
		}
		return describe(object)
	}
	p.caches = append(p.caches, c)
}

// read lists all informers at once, and returns the lines of each. If they need
// more than the response to the last write, it may thaw the watches meanwhile.
func (p *process) read(needs need) [][]string {
	lines := make([][]string, len(p.caches))
	errs := make([]error, len(p.caches))
	var reading sync.WaitGroup
	for i, c := range p.caches {
		reading.Go(func() { lines[i], errs[i] = c.list() })
	}

	if needs != response {
		p.network.thawIfBlocked(reading.Wait)
	}
	reading.Wait()
	p.must(errors.Join(errs...))
	return lines
}

// compare returns the first difference between the result of read and the
// server, or "".
func (p *process) compare(lines [][]string) string {
	for i, c := range p.caches {
		got := lines[i]
		api := p.foreign.Resource(c.resource).Namespace(c.options.Namespace)
		list, err := api.List(p.ctx, metav1.ListOptions{
			LabelSelector: c.options.LabelSelector,
			FieldSelector: c.options.FieldSelector,
		})
		p.must(err)

		var want []string
		for _, object := range list.Items {
			want = append(want, c.describe(&object))
		}

		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			return fmt.Sprintf("the informer of %s has\n%q; the server has\n%q", c.name, got, want)
		}
	}
	return ""
}

// network holds the events of watches back while frozen is locked, and counts
// lists.
type network struct {
	frozen sync.RWMutex
	lists  atomic.Int32
}

func (n *network) intercept(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	answer, err := next.RoundTrip(r)
	switch {
	case err != nil, r.Method != http.MethodGet:
	case r.URL.Query().Has("watch"):
		flaky.OnRead(answer, n.waitForThaw)
	case strings.HasSuffix(r.URL.Path, "s"):
		// This is a list, because the steps get no object whose name ends in "s".
		n.lists.Add(1)
	}
	return answer, err
}

// thawIfBlocked calls wait, and lets the watches run if it does not return
// promptly. The pause exposes a read that returns stale data instead of
// waiting. The network is frozen before and after the call.
func (n *network) thawIfBlocked(wait func()) {
	thawed := make(chan struct{})
	timer := time.AfterFunc(50*time.Millisecond, func() {
		n.frozen.Unlock()
		close(thawed)
	})

	wait()

	// If the timer has fired, let it finish thawing, and freeze the network again.
	if !timer.Stop() {
		<-thawed
		n.frozen.Lock()
	}
}

// waitForThaw blocks while the network is frozen. The read lock guards no data:
// acquiring it is the wait.
func (n *network) waitForThaw(int) {
	n.frozen.RLock()
	defer n.frozen.RUnlock()
}
