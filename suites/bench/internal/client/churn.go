package client

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/suites/bench/internal/process"
)

// measureChurn shows whether a controller, or its dashboard, retains memory for
// objects that no longer exist. Over a virtual day it creates j.Churn pods with
// different names, and updates each twice. Once j.Set.Count pods exist, each
// new pod replaces the oldest.
//
// It returns the heap at the end of the day as UpdatedHeap. That includes the
// test server, which runs in this process.
func (j *Job) measureChurn(t *testing.T) Result {
	result := Result{}
	synctest.Test(t, func(t *testing.T) {
		// The server's records are kept short, because they count as heap.
		options := harktest.Options{InMemory: true, History: 10, RequestLimit: 10}
		server := harktest.StartWith(t, options)
		j.startWrapped(t, server)

		pods := slices.Collect(must.Get(j.Set.Objects()))
		for n := range j.Churn {
			// The generated pods are reused in turn, so from the second pass
			// on, pod still has the name of the oldest pod on the server.
			pod := pods[n%len(pods)].(*corev1.Pod)
			if n >= len(pods) {
				utilruntime.Must(server.Delete(t.Context(), pod))
			}

			pod.Namespace = "default"
			pod.Name = fmt.Sprint("pod-", n)
			pod.Finalizers = nil
			pod.Spec.NodeName = "" // or its deletion would wait for a kubelet

			const versions = 3
			for version := range versions {
				pod.Status.Message = fmt.Sprint("version ", version)
				utilruntime.Must(server.Put(pod.DeepCopy()))
				time.Sleep(24 * time.Hour / time.Duration(versions*j.Churn))
			}
		}

		result[UpdatedHeap] = process.LiveHeap()
	})
	return result
}

// startWrapped runs a controller-runtime controller of pods until the test
// ends. Its reconciler does nothing, and is wrapped with harkctrl.Wrap. If the
// side has the variant +dash, the manager gets a dashboard.
func (j *Job) startWrapped(t *testing.T, server *harktest.Server) {
	ctrl.SetLogger(logr.Discard())
	var observers []observe.Observer
	if j.has("+dash") {
		observers = append(observers, dash.New(dash.Options{}))
	}
	var options ctrl.Options
	options.Metrics.BindAddress = "0" // no metrics server
	manager := must.Get(harkctrl.NewManager(server.Config(), options, observers...))

	succeed := reconcile.Func(func(context.Context, ctrl.Request) (ctrl.Result, error) {
		return ctrl.Result{}, nil
	})
	wrapper := must.Get(harkctrl.Wrap(manager, succeed, harkctrl.WrapOptions{For: &corev1.Pod{}}))
	must.Get(ctrl.NewControllerManagedBy(manager).
		For(&corev1.Pod{}).
		WatchesRawSource(wrapper.Source()).
		Build(wrapper.Reconciler()))

	ended := make(chan error)
	go func() { ended <- manager.Start(t.Context()) }()
	t.Cleanup(func() { utilruntime.Must(<-ended) })
}
