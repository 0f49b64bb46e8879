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
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// Options configures Run.
type Options struct {
	// ContentType is the rest.Config.ContentType of the typed client.
	ContentType string
	// Namespace is where Run writes. Run creates and deletes it, so it must not
	// exist yet.
	Namespace string
	// Eviction adds the steps that evict pods. Set it if the server has the
	// subresource pods/eviction.
	Eviction bool
}

// process stands for the program under test. It has informers, and clients
// whose writes the informers must show.
type process struct {
	t         *testing.T
	ctx       context.Context
	namespace string
	network   *network
	factory   *informer.Factory
	caches    []cache // one for each informer; added before the factory runs

	// The informers see the responses that these clients receive.
	typed    kubernetes.Interface
	dynamic  dynamic.Interface
	metadata metadata.Interface

	// foreign is a client whose writes the informers get only by their watches.
	foreign dynamic.Interface
}

// cache wraps an informer and hides its Go type, so that compare can treat all
// informers alike. Objects are compared as lines of text.
type cache struct {
	name string // for the messages of failures

	// resource and options say which of the server's objects the informer must have.
	resource schema.GroupVersionResource
	options  informer.SelectOptions

	// list returns a line for each object in the informer.
	list func() ([]string, error)
	// describe returns the line that list must have for an object from the server.
	// It may modify the object.
	describe func(*unstructured.Unstructured) string
}

// Run starts informers on the server of config, makes the writes in steps.go,
// and compares all informers with the server after each write. It installs the
// CRD gadgets.writes.example.com, and leaves that behind.
func Run(t *testing.T, config *rest.Config, o Options) {
	p := newProcess(t, config, o)
	p.createGadgetCRD()
	addInformers[corev1.ConfigMap](p, configMaps, "ConfigMap", "")
	addInformers[corev1.Pod](p, pods, "Pod", "spec.nodeName=node")
	addInformers[appsv1.Deployment](p, deployments, "Deployment", "metadata.name=a")
	addInformers[corev1.Namespace](p, namespaces, "Namespace", "status.phase=Active")
	addInformers[unstructured.Unstructured](p, gadgets, "Gadget", "metadata.name=a")

	ctx, stop := context.WithCancel(p.ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = p.factory.Run(ctx) }) // it returns nil
	defer running.Wait()
	defer stop()
	rig.Must(p.t, p.factory.WaitSync(ctx))

	p.runSteps(p.steps(o))
}

// runSteps runs the steps while the watches are frozen. It then thaws the
// watches, and checks that their late events do no harm.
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
		if lists := p.network.lists.Load(); s.needs != needsList && lists > 0 {
			t.Errorf("%s has caused %d lists", s.name, lists)
		}
	}

	// The late events must not bring back an older state. Such a state would last
	// only until the next event, so look repeatedly while they arrive.
	thaw()
	for range 20 {
		if difference := p.compare(p.read(needsResponse)); difference != "" {
			t.Fatalf("while the watches catch up: %s", difference)
		}
		time.Sleep(time.Millisecond)
	}
}

// newProcess returns a process with its clients, and a factory that has no
// informers yet.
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

	// The CRD of gadgets is new, so the client may have to repeat discovery to find
	// it. The short interval keeps the test from waiting for that.
	client, err := kube.New(config, kube.Options{RediscoverInterval: time.Millisecond})
	rig.Must(p.t, err)
	t.Cleanup(client.CloseIdle)
	logger := slog.New(slog.NewTextHandler(t.Output(), nil))
	p.factory = informer.NewFactory(client, informer.Options{Logger: logger})

	// The informers see the writes of clients that are made from client.Config.
	typedConfig := client.Config()
	typedConfig.ContentType = o.ContentType
	p.typed = kubernetes.NewForConfigOrDie(typedConfig)
	p.dynamic = dynamic.NewForConfigOrDie(client.Config())
	p.metadata, err = metadata.NewForConfigAndClient(client.Config(), client.HTTP())
	rig.Must(p.t, err)
	return p
}

// addInformers adds several informers for a resource, which differ in their Go
// types and selectors. T is the resource's own Go type. Two of the informers use
// fieldSelector. For ConfigMaps those two are left out, and it is ignored.
func addInformers[T any](
	p *process, resource schema.GroupVersionResource, kind, fieldSelector string,
) {
	gvk := resource.GroupVersion().WithKind(kind)

	// Select only the objects of this test, because a real server has others too.
	// A Namespace is in no namespace, so it is selected by its name.
	all := informer.SelectOptions{Namespace: p.namespace}
	if resource == namespaces {
		all = informer.SelectOptions{FieldSelector: "metadata.name=" + p.namespace}
		fieldSelector += "," + all.FieldSelector
	}
	addInformer[T](p, resource, gvk, all)

	byLabel := all
	byLabel.LabelSelector = "color=red"
	byLabel.DropManagedFields = true
	addInformer[T](p, resource, gvk, byLabel)
	addInformer[metav1.PartialObjectMetadata](p, resource, gvk, byLabel)

	// The steps for ConfigMaps check that the usual writes cause no list, but the
	// informers below may need one. So ConfigMaps get an informer for another
	// namespace instead, in which the writes must not appear.
	if resource == configMaps {
		addInformer[T](p, resource, gvk, informer.SelectOptions{Namespace: "kube-node-lease"})
		return
	}

	addInformer[unstructured.Unstructured](p, resource, gvk, all)

	byField := all
	byField.FieldSelector = fieldSelector
	addInformer[T](p, resource, gvk, byField)
	addInformer[metav1.PartialObjectMetadata](p, resource, gvk, byField)
}

// addInformer adds one informer of the type T to p.caches.
func addInformer[T any](
	p *process,
	resource schema.GroupVersionResource,
	gvk schema.GroupVersionKind,
	o informer.SelectOptions,
) {
	inf, err := informer.Select[T](p.ctx, p.factory, gvk, o)
	rig.Must(p.t, err)

	// describe is used for the objects of both the informer and the server. It can
	// read the apiVersion and spec only from an unstructured object. The server's
	// objects are always unstructured, so it must skip these fields unless the
	// informer's objects are too.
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

// read lists all informers concurrently, and returns their lines in the order of
// p.caches. Unless needs is needsResponse, the watches must be frozen, and read
// thaws them for a while if an informer blocks.
func (p *process) read(needs need) [][]string {
	lines := make([][]string, len(p.caches))
	errs := make([]error, len(p.caches))
	var reading sync.WaitGroup
	for i, c := range p.caches {
		reading.Go(func() { lines[i], errs[i] = c.list() })
	}

	if needs != needsResponse {
		p.network.thawIfBlocked(reading.Wait)
	}
	reading.Wait()
	rig.Must(p.t, errors.Join(errs...))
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
		rig.Must(p.t, err)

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

// network lies between the process and the server. It can freeze the watches,
// which holds their events back, and it counts list requests.
type network struct {
	// frozen is write-locked for as long as the watches are frozen. Each read of a
	// watch passes through waitForThaw.
	frozen sync.RWMutex
	// lists counts the list requests since runSteps began the current step.
	lists atomic.Int32
}

// intercept is the flaky.Interceptor of the network.
func (n *network) intercept(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	response, err := next.RoundTrip(r)
	switch {
	case err != nil:
		// There is no response to hold back or to count.
	case r.Method != http.MethodGet:
		// Writes pass unchanged.
	case r.URL.Query().Has("watch"):
		flaky.OnRead(response, n.waitForThaw)
	case strings.HasSuffix(r.URL.Path, "s"):
		// The path of a list ends in a plural, such as "pods". The path of a single
		// object does not, because the steps get none whose name ends in "s".
		n.lists.Add(1)
	}
	return response, err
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
