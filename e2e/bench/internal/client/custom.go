package client

import (
	"context"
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

	"github.com/gocampus/hark/e2e/bench/internal/input"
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

// startAppOperator starts an operator that reads each App, and nothing else.
func startAppOperator(f *callRecorder, config *rest.Config) error {
	scheme.Scheme.AddKnownTypes(input.Apps.GVK.GroupVersion(), &App{}, &AppList{})
	metav1.AddToGroupVersion(scheme.Scheme, input.Apps.GVK.GroupVersion())
	ctx := context.Background()
	manager := f.job.newManager(config)
	get := func(k client.ObjectKey) error { return manager.GetClient().Get(ctx, k, &App{}) }
	var keys []client.ObjectKey // of every fourth App; complete when all have been reconciled
	f.reads = map[string]func() error{GetCPU: func() error { return get(keys[rand.N(len(keys))]) }}
	err := ctrl.NewControllerManagedBy(manager).For(&App{}).Complete(reconcile.Func(func(_ context.Context, r ctrl.Request) (ctrl.Result, error) {
		input.Must(r, get(r.NamespacedName))
		if f.initial%4 == 1 {
			keys = append(keys, r.NamespacedName)
		}
		f.recordWorkerCall(false)
		return ctrl.Result{}, nil
	}))
	go func() { panic(manager.Start(ctx)) }() // it ends with the process
	return err
}
