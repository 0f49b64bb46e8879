package client

import (
	"context"
	"errors"
	"net/http"
	"runtime"
	"runtime/pprof"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/cluster"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/bench/internal/apiserver"
	"github.com/gocampus/hark/suites/bench/internal/input"
	"github.com/gocampus/hark/suites/bench/internal/process"
)

// fleet is a side whose library is "fleet". It has a cluster.Cluster for each cluster of
// Job.Fleet, and one queue and one worker for them all.
type fleet struct {
	job    *Job
	server *rest.Config
	mapper meta.RESTMapper // nil without "+mapper"

	queue workqueue.TypedInterface[fleetKey]
}

// member is one cluster of a fleet.
type member struct {
	cluster.Cluster
	unhandled sync.WaitGroup // counts the objects that the worker has yet to get
}

// fleetKey names an object of a fleet.
type fleetKey struct {
	cluster *member
	set     *input.Set
	object  client.ObjectKey
}

// concurrentStarts is how many clusters start at the same time.
const concurrentStarts = 10

// measureFleet starts the clusters of j.Fleet, and leaves them idle for j.IdleFor.
func (j *Job) measureFleet() (Result, error) {
	server, err := clientcmd.RESTConfigFromKubeConfig(j.Kubeconfig)
	if err != nil {
		return nil, err
	}
	f := &fleet{job: j, server: server, queue: workqueue.NewTyped[fleetKey]()}

	began := process.CPUTime()
	if err := j.profiled("start", f.start); err != nil {
		return nil, err
	}
	result := Result{
		ClusterCPU: (process.CPUTime() - began).Seconds() / float64(j.Fleet.Clusters),
		PeakRSS:    process.PeakRSS(),
	}

	result[SyncedHeap] = process.LiveHeap()
	result[HeapAndStacks] = result[SyncedHeap] + process.Stacks()
	if j.IdleFor > 0 {
		process.WaitUntilIdle()
		err = j.profiled("idle", func() error {
			began := process.CPUTime()
			time.Sleep(j.IdleFor)
			result[IdleCPU] = (process.CPUTime() - began).Seconds()
			return nil
		})
	}

	err = errors.Join(err, j.writeProfile("heap"), j.writeProfile("goroutine"))
	runtime.KeepAlive(f)
	return result, err
}

// start starts all clusters, and waits until the worker has got each object.
func (f *fleet) start() error {
	if f.job.has("+mapper") {
		first := apiserver.ConfigOf(f.server, 0)
		f.mapper = must.Get(apiutil.NewDynamicRESTMapper(first, must.Get(rest.HTTPClientFor(first))))
	}
	go f.work() // it ends with the process

	errs := make([]error, concurrentStarts)
	var starting sync.WaitGroup
	for first := range concurrentStarts {
		starting.Go(func() {
			for n := first; n < f.job.Fleet.Clusters && errs[first] == nil; n += concurrentStarts {
				errs[first] = f.add(n)
			}
		})
	}
	starting.Wait()
	process.WaitUntilIdle()
	return errors.Join(errs...)
}

// setOptions is the cluster.Option of the side.
func (f *fleet) setOptions(o *cluster.Options) {
	o.Cache.DefaultTransform = cache.TransformStripManagedFields()
	if f.job.has("+hark") {
		o.NewCache = harkctrl.NewCache
	}
	if f.mapper != nil {
		o.MapperProvider = func(*rest.Config, *http.Client) (meta.RESTMapper, error) { return f.mapper, nil }
	}
}

// add starts the n-th cluster, and returns when the worker has got its objects.
func (f *fleet) add(n int) error {
	ctx := context.Background()
	c, err := cluster.New(apiserver.ConfigOf(f.server, n), f.setOptions)
	if err != nil {
		return err
	}
	m := &member{Cluster: c}

	sets := f.job.Fleet.Contents[f.job.Fleet.ContentOf(n)]
	informers := make([]cache.Informer, len(sets))
	for i, set := range sets {
		informers[i], err = m.GetCache().GetInformer(ctx, input.New(set.Kind))
		if err != nil {
			return err
		}
	}
	go func() { panic(m.Start(ctx)) }() // it ends with the process

	// The handlers come after the sync. An earlier Get would poll for it, and so hold up
	// the only worker.
	for i, informer := range informers {
		<-informer.HasSyncedChecker().Done()
		m.unhandled.Add(sets[i].Count)
		enqueue := func(object any) {
			f.queue.Add(fleetKey{m, &sets[i], client.ObjectKeyFromObject(object.(client.Object))})
		}
		if _, err := informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{AddFunc: enqueue}); err != nil {
			return err
		}
	}

	m.unhandled.Wait()
	return nil
}

// work gets the object of each key from its cluster's cache.
func (f *fleet) work() {
	for {
		k, _ := f.queue.Get() // the queue is never shut down
		utilruntime.Must(k.cluster.GetClient().Get(context.Background(), k.object, input.New(k.set.Kind)))
		f.queue.Done(k)
		k.cluster.unhandled.Done()
	}
}

// writeProfile saves one of the profiles of pprof.Lookup, if j.Profile is set.
func (j *Job) writeProfile(name string) error {
	if j.Profile == "" {
		return nil
	}

	file, err := j.createProfile(name)
	if err != nil {
		return err
	}
	return errors.Join(pprof.Lookup(name).WriteTo(file, 0), file.Close())
}
