package planted

import (
	"context"
	"log/slog"
	"reflect"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

// An operator manages the one Cluster. Any event of a watched kind causes a reconcile.
type operator struct {
	fixed   bool
	outside *outside
	clients map[schema.GroupVersion]*rest.RESTClient
	// read copies an object from the cache, and list all objects of a kind.
	read func(ctx context.Context, name string, into harktest.Object) error
	list func(ctx context.Context, into runtime.Object) error
}

// A reconciler may change its Cluster, which is a copy.
type reconciler func(o *operator, ctx context.Context, c *Cluster) error

// A framework runs a reconciler until ctx ends.
type framework func(
	ctx context.Context, config *rest.Config, o *operator,
	watched []harktest.Object, reconcile reconciler,
) error

func onHark(
	ctx context.Context, config *rest.Config, o *operator,
	watched []harktest.Object, reconcile reconciler,
) error {
	client, err := kube.New(config, kube.Options{Scheme: scheme})
	if err != nil {
		return err
	}
	if err := o.connect(client.Config()); err != nil {
		return err
	}

	var watches []hark.Watch
	for _, example := range watched {
		watches = append(watches, hark.ReadsObject(example))
	}

	manager := hark.NewManager(client, hark.ManagerOptions{Logger: slog.New(slog.DiscardHandler)})
	hark.New(manager, hark.Options[Cluster]{
		Watches: watches,
		Reconcile: func(
			ctx context.Context, objects *hark.Cache, _ hark.Key, c *Cluster,
		) (hark.Result, error) {
			if c == nil {
				return hark.Result{}, nil
			}

			o.read = func(ctx context.Context, name string, into harktest.Object) error {
				return objects.Get(ctx, hark.Key{Namespace: namespace, Name: name}, into)
			}
			o.list = func(ctx context.Context, into runtime.Object) error { return objects.List(ctx, into) }
			return hark.Result{}, reconcile(o, ctx, c)
		},
	})
	return manager.Run(ctx)
}

func onClientGo(
	ctx context.Context, config *rest.Config, o *operator,
	watched []harktest.Object, reconcile reconciler,
) error {
	if err := o.connect(config); err != nil {
		return err
	}

	var running sync.WaitGroup
	defer running.Wait()
	queue := workqueue.NewTypedRateLimitingQueue(
		workqueue.NewTypedItemExponentialFailureRateLimiter[string](50*time.Millisecond, time.Minute))
	defer queue.ShutDown()
	context.AfterFunc(ctx, queue.ShutDown)
	enqueue := func(any) { queue.Add(clusterName) }

	stores := informerStores{}
	var synced []cache.InformerSynced
	for _, example := range append([]harktest.Object{&Cluster{}}, watched...) {
		resource := resourceOf(example)
		store, informer := cache.NewInformerWithOptions(cache.InformerOptions{
			ListerWatcher: cache.NewListWatchFromClient(
				o.clients[resource.GroupVersion()], resource.Resource, namespace, fields.Everything()),
			ObjectType: example,
			Handler: cache.ResourceEventHandlerFuncs{
				AddFunc:    enqueue,
				UpdateFunc: func(_, obj any) { enqueue(obj) },
				DeleteFunc: enqueue,
			},
		})
		stores[kindOf(example).Kind] = store
		synced = append(synced, informer.HasSynced)
		running.Go(func() { informer.RunWithContext(ctx) })
	}

	o.read = stores.read
	o.list = stores.list
	if !cache.WaitForCacheSync(ctx.Done(), synced...) {
		return nil
	}

	for {
		name, stopped := queue.Get()
		if stopped {
			return nil
		}

		c, err := get[Cluster](ctx, o, name)
		if c != nil {
			err = reconcile(o, ctx, c)
		}
		if err != nil {
			queue.AddRateLimited(name)
		} else {
			queue.Forget(name)
		}
		queue.Done(name)
	}
}

// informerStores are the stores of client-go's informers, by kind.
type informerStores map[string]cache.Store

func (s informerStores) read(_ context.Context, name string, into harktest.Object) error {
	obj, found, _ := s[kindOf(into).Kind].GetByKey(namespace + "/" + name)
	if !found {
		return apierrors.NewNotFound(resourceOf(into).GroupResource(), name)
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(obj.(runtime.Object).DeepCopyObject()).Elem())
	return nil
}

func (s informerStores) list(_ context.Context, into runtime.Object) error {
	kind := kindOf(into).Kind
	var items []runtime.Object
	for _, obj := range s[kind[:len(kind)-len("List")]].List() {
		items = append(items, obj.(runtime.Object).DeepCopyObject())
	}
	return meta.SetList(into, items)
}

func (o *operator) connect(config *rest.Config) error {
	o.clients = map[schema.GroupVersion]*rest.RESTClient{}
	paths := map[schema.GroupVersion]string{
		corev1.SchemeGroupVersion: "/api",
		appsv1.SchemeGroupVersion: "/apis",
		customVersion:             "/apis",
	}
	for version, path := range paths {
		own := rest.CopyConfig(config)
		own.GroupVersion = &version
		own.APIPath = path
		own.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
		own.ContentType = runtime.ContentTypeProtobuf
		if version == customVersion {
			own.ContentType = runtime.ContentTypeJSON
		}

		client, err := rest.RESTClientFor(own)
		if err != nil {
			return err
		}
		o.clients[version] = client
	}
	return nil
}

func kindOf(obj runtime.Object) schema.GroupVersionKind {
	kinds, _, err := scheme.ObjectKinds(obj)
	if err != nil {
		panic(err)
	}
	return kinds[0]
}

func resourceOf(obj runtime.Object) schema.GroupVersionResource {
	resource, _ := meta.UnsafeGuessKindToResource(kindOf(obj))
	return resource
}

// get returns an object from the cache, or nil if there is none.
func get[T any](ctx context.Context, o *operator, name string) (*T, error) {
	obj := new(T)
	if err := o.read(ctx, name, any(obj).(harktest.Object)); err != nil {
		return nil, ignoreNotFound(err)
	}
	return obj, nil
}

func ignoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

func (o *operator) request(verb string, obj runtime.Object) *rest.Request {
	resource := resourceOf(obj)
	return o.clients[resource.GroupVersion()].Verb(verb).Namespace(namespace).Resource(resource.Resource)
}

// create creates an object. It is not an error if the object already exists.
func (o *operator) create(ctx context.Context, obj harktest.Object) error {
	if err := o.request("POST", obj).Body(obj).Do(ctx).Error(); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil
}

// update writes an object or its subresource, and gives obj the new resourceVersion.
func (o *operator) update(ctx context.Context, obj harktest.Object, subresource ...string) error {
	stored, err := o.request("PUT", obj).Name(obj.GetName()).SubResource(subresource...).
		Body(obj).Do(ctx).Get()
	if err != nil {
		return err
	}
	if m, ok := stored.(metav1.Object); ok {
		obj.SetResourceVersion(m.GetResourceVersion())
	}
	return nil
}

// delete deletes an object. If obj has a UID, it spares a newer object with the
// same name. It is not an error if the object is already gone.
func (o *operator) delete(ctx context.Context, obj harktest.Object, policy metav1.DeletionPropagation) error {
	options := &metav1.DeleteOptions{PropagationPolicy: &policy}
	if obj.GetUID() != "" {
		options.Preconditions = metav1.NewUIDPreconditions(string(obj.GetUID()))
	}
	return ignoreNotFound(o.request("DELETE", obj).Name(obj.GetName()).Body(options).Do(ctx).Error())
}
