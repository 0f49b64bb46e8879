package client

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/observe/dash"
)

// nodeIndex names the index of pods by their node.
const nodeIndex = "spec.nodeName"

// newManager returns a manager with the options of the job's side.
func (j *Job) newManager(config *rest.Config) (ctrl.Manager, error) {
	scheme.Scheme.AddKnownTypes(input.Apps.GVK.GroupVersion(), &App{}, &AppList{})
	metav1.AddToGroupVersion(scheme.Scheme, input.Apps.GVK.GroupVersion())

	var o ctrl.Options
	o.Metrics.BindAddress = "0"
	o.Controller.RecoverPanic = new(false)
	if j.has("+strip") {
		o.Cache.DefaultTransform = cache.TransformStripManagedFields()
	}
	if j.Set.Kind == input.Secrets && !j.has("+wrap") {
		o.Cache.DefaultTransform = stripSecret
	}
	if _, count, ok := strings.Cut(j.Side, "+namespaces="); ok {
		o.Cache.DefaultNamespaces = map[string]cache.Config{}
		for n := range input.Must(strconv.Atoi(count)) {
			o.Cache.DefaultNamespaces[input.Namespace(n)] = cache.Config{}
		}
	}

	if j.has("+dash") {
		return harkctrl.NewManager(config, o, dash.New(dash.Options{}))
	}
	if j.has("+hark") {
		return harkctrl.NewManager(config, o)
	}
	return ctrl.NewManager(config, o)
}

func stripSecret(object any) (any, error) {
	if secret, ok := object.(*corev1.Secret); ok {
		secret.ManagedFields = nil
		secret.Data = nil
	}
	return object, nil
}

// startManager starts an operator with a predicate, whose Reconcile gets its object. Pods have a field index.
func startManager(f *callRecorder, config *rest.Config) error {
	ctx := context.Background()
	manager := input.Must(f.job.newManager(config))
	api := manager.GetClient()
	newObject := func() client.Object { return input.Must(scheme.Scheme.New(f.job.Set.Kind.GVK)).(client.Object) }
	if f.job.Set.Kind == input.Pods {
		byNode := func(o client.Object) []string { return []string{o.(*corev1.Pod).Spec.NodeName} }
		if err := manager.GetFieldIndexer().IndexField(ctx, &corev1.Pod{}, nodeIndex, byNode); err != nil {
			return err
		}
	}

	f.reads = f.job.managerReads(api)
	if f.job.Set.Kind == input.ConfigMaps {
		f.heldHeap = func() float64 { return heapWithHeldConfigMaps(api) }
	}
	if f.job.has("+namespaces") {
		informer := input.Must(manager.GetCache().GetInformer(ctx, newObject()))

		// Without a handler that keeps the objects, the row would measure which
		// side happens to collect its garbage, and so to decode them again.
		var kept sync.Map
		input.Must(informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
			AddFunc: func(object any) { kept.Store(object, nil) },
		}))
		f.reads = []read{{EventsCPU, func() error { return f.job.handleAll(informer) }}}
	}

	var reconciler reconcile.Reconciler = reconcile.Func(func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		if r.Name == listsSecrets {
			return ctrl.Result{}, f.job.listSecrets(ctx, api)
		}
		object := newObject()
		input.Must(r, api.Get(ctx, r.NamespacedName, object))
		if f.job.has("+siblings") {
			input.Must(r, listSome(api, &corev1.PodList{}, client.MatchingFields{nodeIndex: object.(*corev1.Pod).Spec.NodeName}))
		}
		f.recordWorkerCall(r.NamespacedName == client.ObjectKey(f.job.Last))
		return ctrl.Result{}, nil
	})
	builder := ctrl.NewControllerManagedBy(manager).For(newObject()).WithEventFilter(predicate.ResourceVersionChangedPredicate{})
	if f.job.has("+wrap") {
		wrapper := input.Must(harkctrl.Wrap(manager, reconciler, harkctrl.WrapOptions{For: newObject(), Reads: []client.Object{&corev1.Secret{}}}))
		builder.WatchesRawSource(wrapper.Source())
		reconciler = wrapper.Reconciler()
		f.reads = []read{{ReconcileCPU, func() error {
			_, _ = reconciler.Reconcile(ctx, ctrl.Request{NamespacedName: client.ObjectKey{Name: listsSecrets}}) // it fails only on purpose
			return nil
		}}}
	}
	err := builder.Complete(reconciler)
	go func() { panic(manager.Start(ctx)) }() // it ends with the process
	return err
}

// handleAll adds a handler, and removes it when it has had each object.
func (j *Job) handleAll(informer cache.Informer) error {
	var events sync.WaitGroup
	events.Add(j.Set.Count)
	handler := toolscache.ResourceEventHandlerFuncs{AddFunc: func(any) { events.Done() }}
	registration, err := informer.AddEventHandler(handler)
	if err != nil {
		return err
	}

	events.Wait()
	return informer.RemoveEventHandler(registration)
}

// listsSecrets names the request that listSecrets handles.
const listsSecrets = "lists-secrets"

func (j *Job) listSecrets(ctx context.Context, api client.Reader) error {
	input.Must(j, api.List(ctx, &corev1.SecretList{}))
	if j.has("+fail") {
		return errors.New("the database refuses the connection")
	}
	return nil
}

// managerReads returns the reads for the job's set. Those without a copy come last, because Hark keeps their objects decoded.
func (j *Job) managerReads(api client.Reader) []read {
	pods := func(o ...client.ListOption) func() error {
		return func() error { return listSome(api, &corev1.PodList{}, o...) }
	}
	apps := func(o ...client.ListOption) func() error {
		return func() error { return listSome(api, &AppList{}, o...) }
	}
	inNamespace := client.InNamespace(input.FirstNamespace)
	onNode := client.MatchingFields{nodeIndex: input.FirstNode}
	switch {
	case j.Set.Kind == input.ConfigMaps:
		return []read{{GetCPU, func() error {
			return api.Get(context.Background(), client.ObjectKey(j.Last), &corev1.ConfigMap{})
		}}}
	case j.Set.Kind == input.Apps:
		return []read{{IndexCPU, apps(inNamespace)}, {NoCopyCPU, apps(inNamespace, client.UnsafeDisableDeepCopy)}}
	case j.Set.Namespaces > 0:
		return []read{{IndexCPU, pods(inNamespace, onNode)}}
	}
	return []read{
		{LimitCPU, pods(client.Limit(1))},
		{LabelCPU, pods(client.MatchingLabels(j.FewPods))},
		{ListCPU, pods()},
		{NoCopyCPU, pods(onNode, client.UnsafeDisableDeepCopy)},
		{"no copy of all", pods(client.UnsafeDisableDeepCopy)}, // for ReadHeap
	}
}

func listSome(api client.Reader, list client.ObjectList, options ...client.ListOption) error {
	err := api.List(context.Background(), list, options...)
	if err == nil && meta.LenList(list) == 0 {
		return errEmptyList
	}
	return err
}
