package client

import (
	"context"
	"errors"
	"sync/atomic"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/e2e/bench/internal/input"
)

// Widget is the manager's own custom resource.
type Widget struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              corev1.Container `json:"spec"`
}

// WidgetList is a list of them.
type WidgetList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Widget `json:"items"`
}

// DeepCopyObject implements runtime.Object.
func (w *Widget) DeepCopyObject() runtime.Object {
	return &Widget{TypeMeta: w.TypeMeta, ObjectMeta: *w.ObjectMeta.DeepCopy(), Spec: *w.Spec.DeepCopy()}
}

// DeepCopyObject implements runtime.Object.
func (l *WidgetList) DeepCopyObject() runtime.Object {
	c := &WidgetList{TypeMeta: l.TypeMeta, ListMeta: *l.ListMeta.DeepCopy()}
	for _, w := range l.Items {
		c.Items = append(c.Items, *w.DeepCopyObject().(*Widget))
	}
	return c
}

// newManager returns a manager with the options of the job's side.
func (j *Job) newManager(config *rest.Config) ctrl.Manager {
	var o ctrl.Options
	o.Metrics.BindAddress = "0"
	o.Controller.RecoverPanic = new(false)
	if j.has("+tuned") {
		o.Cache.DefaultTransform = cache.TransformStripManagedFields()
		o.Cache.DefaultUnsafeDisableDeepCopy = new(true)
	}
	if j.has("+hark") {
		return input.Must(harkctrl.NewManager(config, o))
	}
	return input.Must(ctrl.NewManager(config, o))
}

// appIndex names the index of pods by their label app.
const appIndex = "app"

// selectorOfApps returns how the job's side selects the pods of an application: by a field index, which it adds to the
// manager, or by the label.
func (j *Job) selectorOfApps(manager ctrl.Manager) func(app string) client.ListOption {
	if !j.has("+index") && !j.has("+tuned") {
		return func(app string) client.ListOption { return client.MatchingLabels{"app": app} }
	}
	byApp := func(o client.Object) []string { return []string{o.GetLabels()["app"]} }
	input.Must(manager, manager.GetFieldIndexer().IndexField(context.Background(), &corev1.Pod{}, appIndex, byApp))
	return func(app string) client.ListOption { return client.MatchingFields{appIndex: app} }
}

// startManager starts an operator for Widgets. It owns Deployments, and watches pods, Secrets and
// unstructured Gadgets. Pods have a field index, and a predicate that reads both versions.
func startManager(f *callRecorder, config *rest.Config) error {
	if f.job.Siblings {
		return startSiblingsManager(f, config)
	}
	scheme.Scheme.AddKnownTypes(input.Widgets.GVK.GroupVersion(), &Widget{}, &WidgetList{})
	metav1.AddToGroupVersion(scheme.Scheme, input.Widgets.GVK.GroupVersion())
	ctx, manager := context.Background(), f.job.newManager(config)
	ofApp := f.job.selectorOfApps(manager)
	api := manager.GetClient()
	listPods := func(options ...client.ListOption) error {
		var pods corev1.PodList
		err := api.List(ctx, &pods, options...)
		return expectSome(pods.Items, err)
	}
	f.reads = map[string]func() error{
		LabelCPU: func() error { return listPods(ofApp(input.FewPods["app"])) },
		ListCPU:  func() error { return listPods() },
	}
	readinessChanged := builder.WithPredicates(predicate.Funcs{
		CreateFunc: func(event.CreateEvent) bool {
			f.initial--
			return true
		},
		UpdateFunc: func(e event.UpdateEvent) bool {
			f.recordWorkerCall(client.ObjectKeyFromObject(e.ObjectNew) == client.ObjectKey(f.job.Last))
			return e.ObjectOld.(*corev1.Pod).Status.ContainerStatuses[0].Ready != e.ObjectNew.(*corev1.Pod).Status.ContainerStatuses[0].Ready
		},
	})
	byApp := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []ctrl.Request {
		return []ctrl.Request{{NamespacedName: client.ObjectKey{Namespace: o.GetNamespace(), Name: o.GetLabels()["app"]}}}
	})
	var reconciled atomic.Int64
	reconciler := reconcile.AsReconciler(api, widgetReconciler(func(w *Widget) {
		key := client.ObjectKeyFromObject(w)
		input.Must(key, errors.Join(api.Get(ctx, key, &appsv1.Deployment{}), listPods(client.InNamespace(w.Namespace), ofApp(w.Name))))
		if reconciled.Add(1) == int64(f.job.Sets[1].Count) {
			close(f.synced)
		}
	}))
	err := errors.Join(
		manager.GetFieldIndexer().IndexField(ctx, &corev1.Pod{}, "spec.nodeName", func(o client.Object) []string { return []string{o.(*corev1.Pod).Spec.NodeName} }),
		ctrl.NewControllerManagedBy(manager).For(&Widget{}).Owns(&appsv1.Deployment{}).Watches(&corev1.Pod{}, byApp, readinessChanged).
			Watches(&corev1.Secret{}, byApp).Watches(input.New(input.Gadgets), byApp).Complete(reconciler))
	go func() { panic(manager.Start(ctx)) }() // it ends with the process
	return err
}

type widgetReconciler func(*Widget)

func (r widgetReconciler) Reconcile(_ context.Context, w *Widget) (ctrl.Result, error) {
	r(w)
	return ctrl.Result{}, nil
}
