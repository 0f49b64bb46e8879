package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/harktest"
)

// buildHarkInformer is BuildInformer with one more line.
// buildHarkInformer 只比 BuildInformer 多一行。
func buildHarkInformer(client kubernetes.Interface, namespace string) (cache.SharedIndexInformer, error) {
	factory := informers.NewSharedInformerFactoryWithOptions(client, resyncPeriod, informers.WithNamespace(namespace))
	factory = harkinformers.Wrap(factory)
	return factory.Core().V1().Pods().Informer(), nil
}

func TestChapter_runsOnClientGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		pods, err := BuildInformer(kubernetes.NewForConfigOrDie(server.Config()), "default")
		must(t, err)
		runChapter(t, server, pods, workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]()))
	})
}

func TestChapter_runsOnHark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		pods, err := buildHarkInformer(kubernetes.NewForConfigOrDie(server.Config()), "default")
		must(t, err)
		runChapter(t, server, pods, clientgo.NewQueue("", workqueue.DefaultTypedControllerRateLimiter[string]()))
	})
}

func runChapter(t *testing.T, server *harktest.Server, pods cache.SharedIndexInformer, q workqueue.TypedRateLimitingInterface[string]) {
	var printed output
	_, err := pods.AddEventHandler(printingHandler(printed.print))
	must(t, err)
	_, err = pods.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(obj any) { // exercise 4 / 练习 4
		pod := obj.(*corev1.Pod)
		q.Add(pod.Namespace + "/" + pod.Name)
	}})
	must(t, err)
	start(t, func(ctx context.Context) { pods.Run(ctx.Done()) })

	runPodLifecycle(t, server)
	must(t, server.Create(t.Context(), pod("web")))
	time.Sleep(resyncPeriod)
	want := []string{
		"Added    default/tmp", "Modified default/tmp phase=Pending", "Modified default/tmp phase=Running", "Deleted  default/tmp",
		"Added    default/web", "Modified default/web phase=Pending (resync)",
	}
	if diff := cmp.Diff(want, withoutTime(printed.take())); diff != "" {
		t.Errorf("printed (-want +got):\n%s", diff)
	}
	q.ShutDown()
	for _, want := range []string{"default/tmp", "default/web", ""} {
		if key, _ := q.Get(); key != want {
			t.Errorf("the worker got %q; want %q", key, want)
		}
	}
}
