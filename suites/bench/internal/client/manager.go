package client

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// This file has the sides whose library is "manager": an operator on
// controller-runtime, with its own cache or with Hark's (harkctrl). The package
// comment explains sides and their variants, such as "+wrap".

// nodeIndex names the index of pods by their node.
const nodeIndex = "spec.nodeName"

// newManager returns a manager with the options of the job's side. It also
// registers App in client-go's global scheme, which the manager uses.
func (j *Job) newManager(config *rest.Config) (ctrl.Manager, error) {
	scheme.Scheme.AddKnownTypes(input.Apps.GVK.GroupVersion(), &App{}, &AppList{})
	metav1.AddToGroupVersion(scheme.Scheme, input.Apps.GVK.GroupVersion())

	var o ctrl.Options
	o.Metrics.BindAddress = "0"            // no metrics server
	o.Controller.RecoverPanic = new(false) // so that must can end the process

	// Many sides may start at once, on few cores.
	o.Controller.CacheSyncTimeout = 10 * time.Minute

	if j.has("+strip") {
		o.Cache.DefaultTransform = cache.TransformStripManagedFields()
	}
	if j.has("+slim") {
		o.Cache.DefaultTransform = slimPod
	}
	// Two groups of rows use Secrets. The one without the wrapper measures
	// whether the cache releases what a transform removes.
	if j.Set.Kind == input.Secrets && !j.has("+wrap") {
		o.Cache.DefaultTransform = stripSecret
	}
	if _, count, ok := strings.Cut(j.Side, "+namespaces="); ok {
		o.Cache.DefaultNamespaces = map[string]cache.Config{}
		for n := range must.Get(strconv.Atoi(count)) {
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

// stripSecret is a transform that drops the data and managedFields of a Secret.
func stripSecret(object any) (any, error) {
	if secret, ok := object.(*corev1.Secret); ok {
		secret.ManagedFields = nil
		secret.Data = nil
	}
	return object, nil
}

// startManager starts an operator with a predicate, whose Reconcile gets its
// object. Pods have a field index. It also chooses the reads that the session
// measures: those of managerReads, unless a variant replaces them with its own.
func startManager(s *session, config *rest.Config) error {
	ctx := context.Background()
	manager := must.Get(s.job.newManager(config))
	api := manager.GetClient()

	if s.job.Set.Kind == input.Pods {
		byNode := func(o client.Object) []string { return []string{o.(*corev1.Pod).Spec.NodeName} }
		err := manager.GetFieldIndexer().IndexField(ctx, &corev1.Pod{}, nodeIndex, byNode)
		if err != nil {
			return err
		}
	}

	s.getLast = func() error { return api.Get(ctx, client.ObjectKey(s.job.Last), s.job.newObject()) }
	s.reads = s.job.managerReads(api)
	if s.job.Set.Kind == input.ConfigMaps {
		s.heldHeap = func() float64 { return heapWithHeldConfigMaps(api) }
	}
	informer := must.Get(manager.GetCache().GetInformer(ctx, s.job.newObject()))
	s.synced = informer.HasSyncedChecker().Done()
	if s.job.has("+namespaces") {
		s.reads = []read{s.job.prepareEventsRead(informer)}
	}
	if indexed, ok := informer.(toolscache.SharedIndexInformer); ok {
		// These few pods then stay decoded, which must not help managerReads.
		s.reads = append(s.reads, s.job.indexerReads(indexed)...)
	}

	reconciler := s.newReconciler(api)
	builder := ctrl.NewControllerManagedBy(manager).
		For(s.job.newObject()).
		WithEventFilter(predicate.ResourceVersionChangedPredicate{})
	if s.job.has("+queue") {
		builder.WithOptions(controller.Options{NewQueue: harkctrl.NewQueue})
	}
	if s.job.has("+wrap") {
		wrapper := must.Get(harkctrl.Wrap(manager, reconciler, harkctrl.WrapOptions{
			For:   s.job.newObject(),
			Reads: []client.Object{&corev1.Secret{}},
		}))
		builder.WatchesRawSource(wrapper.Source())
		reconciler = wrapper.Reconciler()
		s.reads = []read{reconcileRead(ctx, reconciler)}
	}

	err := builder.Complete(reconciler)
	go func() { panic(manager.Start(ctx)) }() // it ends with the process
	return err
}

// newObject returns an empty object of the job's kind.
func (j *Job) newObject() client.Object {
	return must.Get(scheme.Scheme.New(j.Set.Kind.GVK)).(client.Object)
}

// newReconciler returns a reconciler that gets its object and records the call.
// With "+siblings" it also lists the pods of the same node.
func (s *session) newReconciler(api client.Reader) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		if r.Name == secretsRequestName {
			return ctrl.Result{}, s.job.listSecrets(ctx, api)
		}

		object := s.job.newObject()
		utilruntime.Must(api.Get(ctx, r.NamespacedName, object))
		if s.job.has("+siblings") {
			sameNode := client.MatchingFields{nodeIndex: object.(*corev1.Pod).Spec.NodeName}
			utilruntime.Must(listSome(api, &corev1.PodList{}, sameNode))
		}

		s.recordWorkerCall(r.NamespacedName == client.ObjectKey(s.job.Last))
		return ctrl.Result{}, nil
	})
}

// reconcileRead returns the read for ReconcileCPU, which calls the reconciler
// directly, without the queue.
func reconcileRead(ctx context.Context, reconciler reconcile.Reconciler) read {
	return read{name: ReconcileCPU, do: func() error {
		request := ctrl.Request{Name: secretsRequestName}
		_, _ = reconciler.Reconcile(ctx, request) // it fails only on purpose
		return nil
	}}
}

// prepareEventsRead returns the read for EventsCPU. It first adds a handler
// that keeps all objects, so that they stay decoded. Otherwise Hark would have
// to decode them again after each garbage collection, and the result would
// depend on when one happens to run.
func (j *Job) prepareEventsRead(informer cache.Informer) read {
	var kept sync.Map
	must.Get(informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc: func(object any) { kept.Store(object, nil) },
	}))
	return read{name: EventsCPU, do: func() error { return j.handleAll(informer) }}
}

// handleAll adds a handler, and removes it once it has received every object.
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

// secretsRequestName is the name in the request of reconcileRead. No object has
// this name. For this request, the reconciler calls listSecrets.
const secretsRequestName = "lists-secrets"

// listSecrets is the reconcile whose cost ReconcileCPU measures. It lists all
// Secrets, and then returns an error if the side has the variant "+fail".
func (j *Job) listSecrets(ctx context.Context, api client.Reader) error {
	utilruntime.Must(api.List(ctx, &corev1.SecretList{}))
	if j.has("+fail") {
		return errors.New("the database refuses the connection")
	}
	return nil
}

// managerReads returns the reads for the job's set of objects. The reads
// without a deep copy come last, because Hark keeps the objects of such a read
// decoded, which would make the other reads cheaper.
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
		get := func() error {
			return api.Get(context.Background(), client.ObjectKey(j.Last), &corev1.ConfigMap{})
		}
		list := func() error { return listSome(api, &corev1.ConfigMapList{}) }
		return []read{{name: GetCPU, do: get}, {name: ListCPU, do: list}}
	case j.Set.Kind == input.Apps:
		return []read{
			{name: IndexCPU, do: apps(inNamespace)},
			{name: NoCopyCPU, do: apps(inNamespace, client.UnsafeDisableDeepCopy)},
		}
	case j.Set.Namespaces > 0:
		return []read{{name: IndexCPU, do: pods(inNamespace, onNode)}}
	}
	return []read{
		{name: LimitCPU, do: pods(client.Limit(1))},
		{name: LabelCPU, do: pods(client.MatchingLabels(j.FewPods))},
		{name: ListCPU, do: pods()},
		{name: NoCopyCPU, do: pods(onNode, client.UnsafeDisableDeepCopy)},
		{name: "no copy of all", do: pods(client.UnsafeDisableDeepCopy)}, // for ReadHeap
	}
}

// listSome fills list, and fails if it is empty.
func listSome(api client.Reader, list client.ObjectList, options ...client.ListOption) error {
	err := api.List(context.Background(), list, options...)
	if err == nil && meta.LenList(list) == 0 {
		return errEmptyList
	}
	return err
}
