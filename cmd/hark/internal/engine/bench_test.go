package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/support/podgen"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// encodingProgram encodes its request, as a real one does, and signals each run.
type encodingProgram chan struct{}

func (p encodingProgram) Run(_ context.Context, r *hook.Request) (hook.Result, error) {
	err := json.NewEncoder(io.Discard).Encode(r)
	p <- struct{}{}
	return hook.Result{}, err
}

// startForBenchmark runs an engine in real time for the ConfigMaps of a server,
// and returns after their first runs.
func startForBenchmark(
	b *testing.B, server *harktest.Server, configMaps int, related kube.Kind, relations ...Relation,
) (runs <-chan struct{}) {
	program := make(encodingProgram, configMaps)
	o := settings{Workers: 2, Relations: relations}.options()
	o.Program = program
	o.AfterEnd = func(*controller.Reconcile) {}
	e := New(o)

	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	client := must.Get(kube.New(server.Config(), kube.Options{}))
	follow := func(k kube.Kind) (*listwatch.Source, *informer.Informer) {
		source := listwatch.New(client, k, listwatch.Options{JSON: true})
		i := informer.New(source, informer.Options{})
		running.Go(func() { _ = i.Run(b.Context()) })
		return source, i
	}

	feed := func(ctx context.Context) error {
		for _, r := range relations {
			source, i := follow(related)
			must.Get(0, e.AddRelated(r, source, i))
		}
		must.Get(0, e.AddPrimary(follow(kind("", "ConfigMap", "configmaps"))))
		must.Get(0, e.Sync(ctx))
		<-ctx.Done()
		return nil
	}
	running.Go(func() { _, _ = e.Run(b.Context(), feed) })

	for range configMaps {
		<-program
	}
	return program
}

// preloadPairs stores ConfigMaps, each of which owns and names one Secret.
func preloadPairs(b *testing.B, server *harktest.Server, count int) {
	for n := range count {
		m := selectedMap(fmt.Sprint("map-", n))
		m.UID = types.UID(m.Name)
		secret := &corev1.Secret{ObjectMeta: selectedMap(fmt.Sprint("secret-", n)).ObjectMeta}
		secret.OwnerReferences = []metav1.OwnerReference{
			{APIVersion: "v1", Kind: "ConfigMap", Name: m.Name, UID: m.UID, Controller: new(true)},
		}
		m.Data = map[string]string{"secret": secret.Name}
		rig.Must(b, server.Preload(m, secret))
	}
}

// changeAndWait changes an object, and waits for the run that follows.
func changeAndWait(b *testing.B, server *harktest.Server, o harktest.Object, runs <-chan struct{}) {
	rig.Must(b, server.Change(b.Context(), o, func() {
		o.SetAnnotations(map[string]string{"after": o.GetResourceVersion()})
	}))
	<-runs
}

// BenchmarkRelated_change changes one related object, and includes the work of
// the server. Both sizes should cost the same, also for each object at the start.
func BenchmarkRelated_change(b *testing.B) {
	for _, relation := range []Relation{Referenced, Owned} {
		for _, count := range []int{1000, 10_000} {
			b.Run(fmt.Sprint(relation, "/", count), func(b *testing.B) {
				server := harktest.StartWith(b, harktest.Options{InMemory: true})
				preloadPairs(b, server, count)

				began := time.Now()
				runs := startForBenchmark(b, server, count, kind("", "Secret", "secrets"), relation)
				start := time.Since(began)

				secret := &corev1.Secret{ObjectMeta: selectedMap("secret-7").ObjectMeta}
				changeAndWait(b, server, secret, runs)

				b.ReportAllocs()
				for b.Loop() {
					// Changes come one by one.
					b.StopTimer()
					time.Sleep(300 * time.Millisecond)
					b.StartTimer()
					changeAndWait(b, server, secret, runs)
				}
				b.ReportMetric(float64(start)/float64(count), "start-ns/object")
			})
		}
	}
}

// BenchmarkRelated_quiet changes one primary object every 3 s, while no related object
// changes. The allocations include those of the server and of the pauses, and should be
// the same for both sizes.
func BenchmarkRelated_quiet(b *testing.B) {
	for _, count := range []int{1000, 10_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			server := harktest.StartWith(b, harktest.Options{InMemory: true})
			preloadPairs(b, server, count)
			runs := startForBenchmark(b, server, count, kind("", "Secret", "secrets"), Owned)

			change := func() {
				changeAndWait(b, server, selectedMap("map-7"), runs)
				time.Sleep(3 * time.Second)
			}
			change()

			b.ReportAllocs()
			for b.Loop() {
				change()
			}
		})
	}
}

// BenchmarkRelated_all times the first runs of 500 objects, without related
// objects and with 100 pods.
func BenchmarkRelated_all(b *testing.B) {
	const configMaps = 500
	for name, relations := range map[string][]Relation{"plain": nil, "pods": {All}} {
		b.Run(name, func(b *testing.B) {
			server := harktest.StartWith(b, harktest.Options{InMemory: true})
			preloadPairs(b, server, configMaps)
			for n := range 100 {
				rig.Must(b, server.Preload(podgen.Pod(n, podgen.Options{})))
			}

			b.ReportAllocs()
			for b.Loop() {
				startForBenchmark(b, server, configMaps, pods, relations...)
			}
		})
	}
}
