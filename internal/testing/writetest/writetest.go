// Package writetest checks that informers show every sort of own write while their watches are late. It runs
// on harktest and on a real server.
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

// Options of Run.
type Options struct {
	// ContentType of the typed client.
	ContentType string
	// Namespace is created, and must not exist.
	Namespace string
	// Eviction says that the server has this subresource.
	Eviction bool
}

// process has informers, and clients that are made from their configuration.
type process struct {
	t         *testing.T
	ctx       context.Context
	namespace string
	network   *network
	factory   *informer.Factory
	caches    []cache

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
	options  kube.SourceOptions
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

	p.network.frozen.Lock()
	thaw := sync.OnceFunc(p.network.frozen.Unlock)
	defer thaw()
	for _, s := range p.steps(o) {
		p.network.lists.Store(0)
		if err := s.write(); err != nil {
			t.Fatalf("%s: %v", s.name, err)
		}
		if difference := p.compare(p.read(s.needs != response)); difference != "" {
			t.Fatalf("after %s: %s", s.name, difference)
		}
		if lists := p.network.lists.Load(); s.needs != request && lists > 0 {
			t.Errorf("%s has caused %d lists", s.name, lists)
		}
	}

	thaw()
	for range 20 { // the late events must not show an older state
		if difference := p.compare(p.read(false)); difference != "" {
			t.Fatalf("while the watches catch up: %s", difference)
		}
		time.Sleep(time.Millisecond)
	}
}

func newProcess(t *testing.T, config *rest.Config, o Options) *process {
	config = rest.CopyConfig(config)
	config.QPS = -1
	p := &process{t: t, ctx: t.Context(), namespace: o.Namespace, network: &network{}, foreign: dynamic.NewForConfigOrDie(config)}
	flaky.Install(config, flaky.Intercept(p.network.intercept))
	client, err := kube.New(config, kube.Options{RediscoverInterval: time.Millisecond})
	p.must(err)
	t.Cleanup(client.CloseIdle)
	p.factory = informer.NewFactory(client, informer.Options{Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})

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

// watchInAllWays adds informers for a resource. T is its Go type.
func watchInAllWays[T any](p *process, resource schema.GroupVersionResource, kind, fieldSelector string) {
	gvk := resource.GroupVersion().WithKind(kind)
	own := kube.SourceOptions{Namespace: p.namespace}
	if resource == namespaces {
		own = kube.SourceOptions{FieldSelector: "metadata.name=" + p.namespace}
		fieldSelector += "," + own.FieldSelector
	}
	selected := own
	selected.LabelSelector = "color=red"
	selected.DropManagedFields = true
	watchAs[T](p, resource, gvk, own)
	watchAs[T](p, resource, gvk, selected)
	watchAs[metav1.PartialObjectMetadata](p, resource, gvk, selected)
	if resource == configMaps { // the others show that the usual writes need no request
		watchAs[T](p, resource, gvk, kube.SourceOptions{Namespace: "kube-node-lease"})
		return
	}
	watchAs[unstructured.Unstructured](p, resource, gvk, own)
	own.FieldSelector = fieldSelector
	watchAs[T](p, resource, gvk, own)
	watchAs[metav1.PartialObjectMetadata](p, resource, gvk, own)
}

func watchAs[T any](p *process, resource schema.GroupVersionResource, gvk schema.GroupVersionKind, o kube.SourceOptions) {
	i, err := informer.Select[T](p.ctx, p.factory, gvk, o)
	p.must(err)
	_, isUnstructured := any(new(T)).(*unstructured.Unstructured)
	describe := func(object metav1.Object) string {
		line := fmt.Sprintf("%s@%s %v managed=%t", object.GetName(), object.GetResourceVersion(), object.GetLabels(), len(object.GetManagedFields()) > 0)
		if whole, ok := object.(*unstructured.Unstructured); ok && isUnstructured {
			line += fmt.Sprint(" ", whole.GetAPIVersion(), " ", whole.Object["spec"])
		}
		return line
	}
	c := cache{name: fmt.Sprintf("%s as %T with %+v", resource.Resource, *new(T), o), resource: resource, options: o}
	c.list = func() (lines []string, err error) {
		objects, err := i.List(p.ctx, "", nil)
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

// read lists all informers at once. With mayThaw, the frozen watches run after a moment, until all reads have returned.
func (p *process) read(mayThaw bool) [][]string {
	lines := make([][]string, len(p.caches))
	errs := make([]error, len(p.caches))
	var reading sync.WaitGroup
	for i, c := range p.caches {
		reading.Go(func() { lines[i], errs[i] = c.list() })
	}
	if mayThaw {
		thawed := make(chan struct{})
		timer := time.AfterFunc(50*time.Millisecond, func() {
			p.network.frozen.Unlock()
			close(thawed)
		})
		reading.Wait()
		if !timer.Stop() {
			<-thawed
			p.network.frozen.Lock()
		}
	}
	reading.Wait()
	p.must(errors.Join(errs...))
	return lines
}

// compare returns the first difference between the result of read and the server, or "".
func (p *process) compare(lines [][]string) string {
	for i, c := range p.caches {
		got := lines[i]
		options := metav1.ListOptions{LabelSelector: c.options.LabelSelector, FieldSelector: c.options.FieldSelector}
		list, err := p.foreign.Resource(c.resource).Namespace(c.options.Namespace).List(p.ctx, options)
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

// network holds the events of watches back while frozen is locked, and counts lists.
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
	case strings.HasSuffix(r.URL.Path, "s"): // the names of the objects do not end so
		n.lists.Add(1)
	}
	return answer, err
}

func (n *network) waitForThaw(int) {
	n.frozen.RLock()
	defer n.frozen.RUnlock()
}
