package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/report"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/workqueue"
)

// Names of the values that a job with Reads measures.
const (
	ReadsHeap     = "reads heap"      // live, with the large Secrets, without that of the empty process
	ReadRequests  = "read requests"   // for reading each hundredth large Secret ten times
	TrackedCPU    = "tracked cpu"     // of a reconcile with five reads under Reads
	UntrackedCPU  = "untracked cpu"   // the same under Watches
	GetRecordHeap = "get record heap" // of a dependency on an object that no other key reads, with its share of the key
	// ListRecordHeap is the same for a list by a label.
	ListRecordHeap = "list record heap"
)

// The namespaces have Secrets of 32 KB and of 1 KB, and ConfigMaps that read them.
const (
	largeSecrets = "default"
	smallSecrets = "kube-public"
	readsOfAKey  = 5
)

// LoadReads stores the objects for a job with this value of Reads.
func LoadReads(server *harktest.Server, count int) error {
	var failures []error
	for namespace, size := range map[string]int{largeSecrets: 32_000, smallSecrets: 1000} {
		for n := range count {
			secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: secretName(n)}, Data: map[string][]byte{"key": make([]byte, size)}}
			_, _ = rand.Read(secret.Data["key"]) // it never fails
			failures = append(failures, server.Preload(secret))
		}
	}
	for namespace, keys := range map[string]int{largeSecrets: count / 100, smallSecrets: count / readsOfAKey} {
		for n := range keys {
			reader := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint("site-", n)}, Data: map[string]string{}}
			for i := range readsOfAKey {
				reader.Data[fmt.Sprint(i)] = secretName(n*readsOfAKey + i)
			}
			failures = append(failures, server.Preload(reader))
		}
	}
	return errors.Join(failures...)
}

func secretName(n int) string { return fmt.Sprint("secret-", n) }

func (j *Job) measureReads(config *rest.Config) (Result, error) {
	if j.Side == "manager" {
		return j.measureStockSecrets(config)
	}
	if j.Side == "manager+tuned" {
		return j.measureUncachedSecrets(config)
	}
	result := j.measureOnDemand(config)
	j.measureTracking(config, result)
	return result, nil
}

// measureStockSecrets measures controller-runtime's cache of the large Secrets.
func (j *Job) measureStockSecrets(config *rest.Config) (Result, error) {
	ctx, empty := context.Background(), liveHeap()
	secrets := input.Must(cache.New(config, cache.Options{DefaultNamespaces: map[string]cache.Config{largeSecrets: {}}}))
	go func() { _ = secrets.Start(ctx) }() // it ends with the process
	secrets.WaitForCacheSync(ctx)
	for n := range j.Reads / 100 {
		if err := secrets.Get(ctx, client.ObjectKey{Namespace: largeSecrets, Name: secretName(n * readsOfAKey)}, &corev1.Secret{}); err != nil {
			return nil, err
		}
	}
	return Result{ReadsHeap: liveHeap() - empty}, nil
}

// measureUncachedSecrets measures controller-runtime with DisableFor and WatchesMetadata: it caches only the metadata
// of the large Secrets, and each read asks the server.
func (j *Job) measureUncachedSecrets(config *rest.Config) (Result, error) {
	config, requests := withRequestCounter(config)
	ctx, empty := context.Background(), liveHeap()
	metadata := input.Must(cache.New(config, cache.Options{
		DefaultNamespaces: map[string]cache.Config{largeSecrets: {}}, DefaultTransform: cache.TransformStripManagedFields(),
	}))
	input.Must(metadata.GetInformer(ctx, &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}}))
	go func() { _ = metadata.Start(ctx) }() // it ends with the process
	metadata.WaitForCacheSync(ctx)
	api := input.Must(client.New(config, client.Options{Cache: &client.CacheOptions{Reader: metadata, DisableFor: []client.Object{&corev1.Secret{}}}}))
	input.Must(api.IsObjectNamespaced(&corev1.Secret{})) // so that discovery is not counted
	requests.Store(0)
	for range 10 {
		for n := range j.Reads / 100 {
			if err := api.Get(ctx, client.ObjectKey{Namespace: largeSecrets, Name: secretName(n * readsOfAKey)}, &corev1.Secret{}); err != nil {
				return nil, err
			}
		}
	}
	return Result{ReadsHeap: liveHeap() - empty, ReadRequests: float64(requests.Load())}, nil
}

// readers is a running controller of the ConfigMaps in a namespace.
type readers struct {
	*hark.Controller[corev1.ConfigMap]
	keys    []hark.Key
	read    readFunc // it changes only while no reconcile is pending
	pending sync.WaitGroup
	stop    func()
}

type readFunc func(context.Context, *hark.Cache, *corev1.ConfigMap)

func readNothing(context.Context, *hark.Cache, *corev1.ConfigMap) {}

// startReaders returns when each of count keys has been reconciled, without a read.
func startReaders(config *rest.Config, namespace string, count int, secrets hark.Watch) *readers {
	r := &readers{read: readNothing}
	for n := range count {
		r.keys = append(r.keys, hark.Key{Namespace: namespace, Name: fmt.Sprint("site-", n)})
	}
	manager := hark.NewManager(input.Must(kube.New(config, kube.Options{})), hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(namespace), Logger: slog.New(slog.DiscardHandler),
	})
	r.Controller = hark.New(manager, hark.Options[corev1.ConfigMap]{
		Watches: []hark.Watch{secrets}, Queue: hark.QueueOptions{Pace: &workqueue.Pace{}},
		Reconcile: func(ctx context.Context, c *hark.Cache, _ hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
			r.read(ctx, c, m)
			r.pending.Done()
			return hark.Result{}, nil
		},
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	r.stop = func() {
		cancel()
		running.Wait()
	}
	r.pending.Add(count)
	running.Go(func() { input.Must(r, r.Run(ctx)) })
	<-r.Synced()
	r.pending.Wait()
	return r
}

// reconcileAll reconciles each key once, and returns the CPU time of one reconcile in seconds.
func (r *readers) reconcileAll(read readFunc) float64 {
	r.read = read
	began := processCPUTime()
	r.pending.Add(len(r.keys))
	for _, k := range r.keys {
		input.Must(k, r.Enqueue(k, 0))
	}
	r.pending.Wait()
	return (processCPUTime() - began).Seconds() / float64(len(r.keys))
}

// mustRead ends the process after an error. A panic would only fail the reconcile.
func mustRead[T any](_ T, err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// countingTransport counts requests.
type countingTransport struct {
	next  http.RoundTripper
	count *atomic.Int64
}

func (t countingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.count.Add(1)
	return t.next.RoundTrip(r)
}

// withRequestCounter returns a copy of a configuration, and the number of requests that are sent with it.
func withRequestCounter(config *rest.Config) (*rest.Config, *atomic.Int64) {
	requests := new(atomic.Int64)
	config = rest.CopyConfig(config)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return countingTransport{next, requests} })
	return config, requests
}

func (j *Job) measureOnDemand(config *rest.Config) Result {
	config, requests := withRequestCounter(config)
	empty := liveHeap()
	r := startReaders(config, largeSecrets, j.Reads/100, hark.Reads[corev1.Secret]().OnDemand())
	defer r.stop()
	requests.Store(0)
	for range 10 {
		r.reconcileAll(func(ctx context.Context, c *hark.Cache, m *corev1.ConfigMap) {
			mustRead(hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: m.Namespace, Name: m.Data["0"]}))
		})
	}
	return Result{ReadsHeap: liveHeap() - empty, ReadRequests: float64(requests.Load())}
}

// measureTracking runs two controllers in turn, because CPU times vary more between processes than they differ.
func (j *Job) measureTracking(config *rest.Config, result Result) {
	get := func(ctx context.Context, c *hark.Cache, m *corev1.ConfigMap) {
		for _, name := range m.Data {
			mustRead(hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: m.Namespace, Name: name}))
		}
	}
	list := func(ctx context.Context, c *hark.Cache, m *corev1.ConfigMap) {
		for _, name := range m.Data { // the namespace is empty, so that the lists take no time
			mustRead(hark.List[corev1.Secret](ctx, c, hark.InNamespace("kube-system"), hark.MatchingLabels(map[string]string{"site": name})))
		}
	}
	keys := j.Reads / readsOfAKey
	heapOfADependency := func(r *readers, read readFunc) float64 {
		r.reconcileAll(readNothing)
		time.Sleep(2 * time.Second) // the controller remembers reconciled keys for a second
		before := liveHeap()
		r.reconcileAll(read)
		time.Sleep(2 * time.Second)
		return (liveHeap() - before) / float64(keys*readsOfAKey)
	}

	empty := hark.Reads[corev1.Secret]().InNamespaces("kube-system")
	listing := startReaders(config, smallSecrets, keys, empty)
	result[ListRecordHeap] = heapOfADependency(listing, list)
	listing.stop()

	tracked := startReaders(config, smallSecrets, keys, hark.Reads[corev1.Secret]())
	defer tracked.stop()
	result[GetRecordHeap] = heapOfADependency(tracked, get)
	untracked := startReaders(config, smallSecrets, keys, hark.Watches(func(context.Context, *hark.Cache, *corev1.Secret) ([]hark.Key, error) { return nil, nil }))
	defer untracked.stop()
	var with, without []float64
	for range 40 {
		runtime.GC()
		with = append(with, tracked.reconcileAll(get))
		runtime.GC()
		without = append(without, untracked.reconcileAll(get))
	}
	result[TrackedCPU] = report.Median(with)
	result[UntrackedCPU] = report.Median(without)
}
