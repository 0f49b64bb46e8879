package client

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
)

// App is a custom resource with a pod template.
type App struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Template corev1.PodTemplateSpec `json:"template"`
	} `json:"spec"`
	Status struct {
		ObservedGeneration int64              `json:"observedGeneration"`
		Conditions         []metav1.Condition `json:"conditions"`
	} `json:"status"`
}

// AppList is a list of them.
type AppList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []App `json:"items"`
}

// DeepCopyObject implements runtime.Object.
func (a *App) DeepCopyObject() runtime.Object {
	c := *a
	a.ObjectMeta.DeepCopyInto(&c.ObjectMeta)
	a.Spec.Template.DeepCopyInto(&c.Spec.Template)
	c.Status.Conditions = slices.Clone(a.Status.Conditions)
	return &c
}

// DeepCopyObject implements runtime.Object.
func (l *AppList) DeepCopyObject() runtime.Object {
	c := &AppList{TypeMeta: l.TypeMeta, ListMeta: *l.ListMeta.DeepCopy()}
	for _, a := range l.Items {
		c.Items = append(c.Items, *a.DeepCopyObject().(*App))
	}
	return c
}

// startAppOperator starts an operator that reads each App when it changes, and nothing else.
func startAppOperator(f *callRecorder, config *rest.Config) error {
	scheme.Scheme.AddKnownTypes(input.Apps.GVK.GroupVersion(), &App{}, &AppList{})
	metav1.AddToGroupVersion(scheme.Scheme, input.Apps.GVK.GroupVersion())
	var keys []hark.Key // of every fourth App; complete when all have been reconciled
	record := func(k hark.Key) {
		if f.initial%4 == 1 {
			keys = append(keys, k)
		}
		f.recordWorkerCall(k == f.job.Server.Last)
	}
	start := startAppManager
	if f.job.Side == "hark" {
		start = startAppController
	}
	get, err := start(f.job, config, record)
	f.reads = map[string]func() error{GetCPU: func() error { return get(keys[rand.N(len(keys))]) }}
	return err
}

func startAppManager(job *Job, config *rest.Config, record func(hark.Key)) (get func(hark.Key) error, err error) {
	ctx, manager := context.Background(), job.newManager(config)
	get = func(k hark.Key) error { return manager.GetClient().Get(ctx, client.ObjectKey(k), &App{}) }
	err = ctrl.NewControllerManagedBy(manager).For(&App{}).Complete(reconcile.Func(func(_ context.Context, r ctrl.Request) (ctrl.Result, error) {
		k := hark.Key(r.NamespacedName)
		record(input.Must(k, get(k)))
		return ctrl.Result{}, nil
	}))
	go func() { panic(manager.Start(ctx)) }() // it ends with the process
	return get, err
}

func startAppController(_ *Job, config *rest.Config, record func(hark.Key)) (get func(hark.Key) error, err error) {
	ctx, api, quiet := context.Background(), input.Must(kube.New(config, kube.Options{})), slog.New(slog.DiscardHandler)
	shared := informer.NewFactory(api, informer.Options{Logger: quiet})
	apps, err := informer.For[App](ctx, shared)
	manager := hark.NewManager(api, hark.ManagerOptions{Logger: quiet, Cache: hark.CacheOptions{Factory: shared}})
	controller := hark.New(manager, hark.Options[App]{
		Workers: 1,
		Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, _ *App) (hark.Result, error) {
			record(k)
			return hark.Result{}, nil
		},
	})
	go func() { panic(shared.Run(ctx)) }() // they end with the process
	go func() { panic(controller.Run(ctx)) }()
	return func(k hark.Key) error {
		_, err := apps.Get(ctx, k)
		return err
	}, err
}
