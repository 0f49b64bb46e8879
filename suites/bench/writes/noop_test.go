//go:build unix

package writes

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	goruntime "runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/suites/real/cluster"
)

// A noOp is one way to write an object that is right already.
type noOp struct {
	name    string
	objects int // how many there are, which makes the first calls last long enough to measure
	watch   hark.Watch

	// create is set if onHark cannot create the object.
	create func(name string) client.Object

	// onHark prepares the call for one object, and onPeer returns the arguments of
	// CreateOrPatch.
	onHark func(ctx context.Context, c *hark.Cache, key hark.Key) func() error
	onPeer func() (object client.Object, mutate func())
}

// repetitions is the number of calls for each object after the first one.
const repetitions = 50

// cost is the CPU time of the first calls of a process, and of their repetitions.
type cost struct{ first, repeated time.Duration }

// measure makes each call, and repeats it.
func (c *cost) measure(b *testing.B, calls []func() error) {
	timeRounds := func(rounds int) time.Duration {
		goruntime.GC()
		before := ownCPU(b)
		for range rounds {
			for _, call := range calls {
				if err := call(); err != nil {
					b.Error(err)
				}
			}
		}
		return (ownCPU(b) - before) / time.Duration(rounds*len(calls))
	}
	c.first += timeRounds(1)
	c.repeated += timeRounds(repetitions)
}

// BenchmarkNoOp compares the CPU time of single calls that change nothing.
func BenchmarkNoOp(b *testing.B) {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	ctrl.SetLogger(logr.Discard())
	c := cluster.Start(b, cluster.Options{Servers: os.Getenv("KUBEBUILDER_ASSETS")})

	var writes atomic.Int64
	config := c.Config()
	config.QPS = -1
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return writeCounter{next, &writes} })
	types := runtime.NewScheme()
	rig.Must(b, scheme.AddToScheme(types))
	admin, err := client.New(config, client.Options{Scheme: addReport(types)})
	rig.Must(b, err)
	defineReport(b, admin)

	for _, n := range noOps {
		b.Run(n.name, func(b *testing.B) {
			owner := n.createObjects(b, admin)
			n.runOnHark(b, config, owner, func(calls []func() error) {
				for _, call := range calls {
					if err := call(); err != nil {
						b.Error(err)
					}
				}
			})

			writes.Store(0)
			var own, peer cost
			for b.Loop() {
				n.runOnHark(b, config, owner, func(calls []func() error) { own.measure(b, calls) })
				n.runOnPeer(b, config, owner, types, &peer)
			}
			if writes.Load() > 0 {
				b.Errorf("%d writes were sent", writes.Load())
			}

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(own.first)/float64(peer.first), "first/peer")
			b.ReportMetric(float64(own.repeated)/float64(peer.repeated), "repeated/peer")
			b.ReportMetric(float64(own.repeated.Nanoseconds())/1000/float64(b.N), "repeated-µs")
		})
	}
}

func nameOf(i int) string { return fmt.Sprint("object-", i) }

// createObjects returns the owner, which is in a new namespace.
func (n noOp) createObjects(b *testing.B, admin client.Client) *corev1.ServiceAccount {
	namespace := &corev1.Namespace{GenerateName: "no-op-"}
	rig.Must(b, admin.Create(b.Context(), namespace))
	admin = client.NewNamespacedClient(admin, namespace.Name)

	owner := &corev1.ServiceAccount{Name: "owner"}
	rig.Must(b, admin.Create(b.Context(), owner))
	for i := 0; n.create != nil && i < n.objects; i++ {
		object := n.create(nameOf(i))
		rig.Must(b, controllerutil.SetControllerReference(owner, withNamespace(object, owner), admin.Scheme()))
		rig.Must(b, admin.Create(b.Context(), object))
	}
	return owner
}

func withNamespace(object, of client.Object) client.Object {
	object.SetNamespace(of.GetNamespace())
	return object
}

// runOnHark starts a controller, and passes the calls to use in its first reconcile.
func (n noOp) runOnHark(b *testing.B, config *rest.Config, owner client.Object, use func([]func() error)) {
	c, err := kube.New(config, kube.Options{})
	rig.Must(b, err)
	ctx, stop := context.WithCancel(b.Context())
	defer stop()

	manager := hark.NewManager(c, hark.ManagerOptions{Namespaces: informer.NamedNamespaces(owner.GetNamespace())})
	hark.New(manager, hark.Options[corev1.ServiceAccount]{
		Watches: []hark.Watch{n.watch},
		Reconcile: func(ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ServiceAccount) (hark.Result, error) {
			var calls []func() error
			for i := range n.objects {
				calls = append(calls, n.onHark(ctx, c, hark.Key{Namespace: owner.GetNamespace(), Name: nameOf(i)}))
			}
			use(calls)
			stop()
			return hark.Result{}, nil
		},
	})
	rig.Must(b, manager.Run(ctx))
}

func (n noOp) runOnPeer(b *testing.B, config *rest.Config, owner client.Object, types *runtime.Scheme, total *cost) {
	objects, err := cache.New(config, cache.Options{
		Scheme:            types,
		DefaultNamespaces: map[string]cache.Config{owner.GetNamespace(): {}},
	})
	rig.Must(b, err)
	c, err := client.New(config, client.Options{Scheme: types, Cache: &client.CacheOptions{Reader: objects}})
	rig.Must(b, err)

	ctx, stop := context.WithCancel(b.Context())
	example, _ := n.onPeer()
	rig.Must(b, rig.ErrorOf(objects.GetInformer(ctx, example)))
	stopped := make(chan error)
	go func() { stopped <- objects.Start(ctx) }()
	objects.WaitForCacheSync(ctx)

	var calls []func() error
	for i := range n.objects {
		name := nameOf(i)
		calls = append(calls, func() error {
			object, mutate := n.onPeer()
			object.SetName(name)
			return rig.ErrorOf(controllerutil.CreateOrPatch(ctx, c, withNamespace(object, owner), func() error {
				mutate()
				return controllerutil.SetControllerReference(owner, object, types)
			}))
		})
	}
	total.measure(b, calls)

	stop()
	rig.Must(b, <-stopped)
}

// textOf returns lines like those of a configuration file.
func textOf(size int) string {
	var text strings.Builder
	for i := 0; text.Len() < size; i++ {
		fmt.Fprintf(&text, "setting_%d = \"%d\"\n", i, i*7919%10007)
	}
	return text.String()
}
