package client

import (
	"context"
	"runtime"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/bench/internal/process"
)

// Hark's cache is small because it stores objects in a compact form. A program
// that holds on to decoded objects gives that advantage up. This file has the
// code with which the benchmark's programs do so, to measure what it costs.

// newKeeper returns a handler that keeps the latest version of each pod in a map.
func newKeeper() cache.ResourceEventHandler {
	kept := map[cache.ObjectName]any{}
	keep := func(pod any) { kept[must.Get(cache.ObjectToName(pod))] = pod }
	return cache.ResourceEventHandlerFuncs{
		AddFunc:    keep,
		UpdateFunc: func(_, pod any) { keep(pod) },
	}
}

// heapWithHeldPods measures HeldHeap for a program on client-go: the heap while
// three new handlers keep all pods, and a lister's list of them is in use. It
// shows whether the holders share the objects or each pay for a copy. The
// handlers stay registered afterwards.
func heapWithHeldPods(pods cache.SharedIndexInformer) float64 {
	for range 3 {
		handler := must.Get(pods.AddEventHandler(newKeeper()))
		cache.WaitForCacheSync(context.Background().Done(), handler.HasSynced)
	}

	list := must.Get(corelisters.NewPodLister(pods.GetIndexer()).List(labels.Everything()))
	defer runtime.KeepAlive(list) // or LiveHeap would collect it
	return process.LiveHeap()
}

// heapWithHeldConfigMaps measures HeldHeap for a program on controller-runtime:
// the heap while eight lists of all ConfigMaps are in use, as they would be
// with eight workers.
func heapWithHeldConfigMaps(api client.Reader) float64 {
	lists := make([]corev1.ConfigMapList, 8)
	for i := range lists {
		utilruntime.Must(listSome(api, &lists[i]))
	}

	defer runtime.KeepAlive(lists)
	return process.LiveHeap()
}
