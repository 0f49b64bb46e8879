package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/e2e/bench/internal/report"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// WriteThenRead is the median time of an update, and of a read from the cache that shows it.
const WriteThenRead = "write then read"

// configMapGetter reads a ConfigMap from a cache.
type configMapGetter func(context.Context, watch.Key) (*corev1.ConfigMap, error)

// measureWriteThenRead updates and reads one ConfigMap again and again. Both sides write with controller-runtime's client.
func (j *Job) measureWriteThenRead(config *rest.Config) (Result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	start := startHarkReader
	if j.has("manager") {
		start = startConsistentManager
	}
	api, read, err := start(ctx, config)
	if err != nil {
		return nil, err
	}
	object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "default", GenerateName: "bench-"}}
	if err := api.Create(ctx, object); err != nil {
		return nil, err
	}
	var times []float64
	for i := range j.WriteThenRead {
		value := strconv.Itoa(i)
		object.Data = map[string]string{"n": value}
		began := time.Now()
		if err := api.Update(ctx, object); err != nil {
			return nil, err
		}
		object, err = read(ctx, watch.Key{Namespace: object.Namespace, Name: object.Name})
		if err != nil {
			return nil, err
		}
		times = append(times, time.Since(began).Seconds())
		if object.Data["n"] != value {
			return nil, fmt.Errorf("client: the read after write %d shows %v", i, object.Data)
		}
	}
	return Result{WriteThenRead: report.Median(times)}, api.Delete(ctx, object)
}

func startHarkReader(ctx context.Context, config *rest.Config) (client.Writer, configMapGetter, error) {
	c, err := kube.New(config, kube.Options{})
	if err != nil {
		return nil, nil, err
	}
	factory := informer.NewFactory(c, informer.Options{})
	configMaps, err := informer.For[corev1.ConfigMap](ctx, factory)
	if err != nil {
		return nil, nil, err
	}
	go func() { _ = factory.Run(ctx) }() // it ends only with ctx
	if err := factory.WaitSync(ctx); err != nil {
		return nil, nil, err
	}
	api, err := client.New(c.Config(), client.Options{})
	return api, configMaps.Get, err
}

func startConsistentManager(ctx context.Context, config *rest.Config) (client.Writer, configMapGetter, error) {
	var o ctrl.Options
	o.Metrics.BindAddress = "0"
	o.Client.Cache = &client.CacheOptions{EnableReadYourWritesConsistency: new(true)}
	manager, err := ctrl.NewManager(config, o)
	if err != nil {
		return nil, nil, err
	}
	if _, err := manager.GetCache().GetInformer(ctx, &corev1.ConfigMap{}); err != nil {
		return nil, nil, err
	}
	go func() { _ = manager.Start(ctx) }() // if it fails, the cache does not sync
	if !manager.GetCache().WaitForCacheSync(ctx) {
		return nil, nil, errors.New("client: the manager's cache has not synced")
	}
	api := manager.GetClient()
	return api, func(ctx context.Context, k watch.Key) (*corev1.ConfigMap, error) {
		var object corev1.ConfigMap
		return &object, api.Get(ctx, client.ObjectKey(k), &object)
	}, nil
}
