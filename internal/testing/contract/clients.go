package contract

// clientgo.ListWatch builds an informer on a typed, a dynamic or a metadata
// client. This file has the code of a World that depends on that choice (see
// Backend.ClientType), so that one test can run with all three.

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	dynamicfake "k8s.io/client-go/dynamic/fake"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/metadata"
	metadatafake "k8s.io/client-go/metadata/fake"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/internal/testing/rig"
)

// These are the types of client that clientgo.ListWatch accepts.
const (
	TypedClient    = "typed"
	DynamicClient  = "dynamic"
	MetadataClient = "metadata"
)

var (
	// ClientTypes lists all types of client.
	ClientTypes = []string{TypedClient, DynamicClient, MetadataClient}
	// ConfigMaps is the resource that the informer of a World watches.
	ConfigMaps = corev1.SchemeGroupVersion.WithResource("configmaps")
)

// OnEachClient runs a test as OnBoth does, and then again with each of
// ClientTypes. With -short, the additional runs are limited to the backends
// Plain[0] and Fakes[0].
func OnEachClient(t *testing.T, backends []Backend, test func(*World)) {
	OnBoth(t, backends, test)
	for _, b := range backends {
		isUsual := b.Title == Plain[0].Title || b.Title == Fakes[0].Title
		if b.HasWrapperType || (testing.Short() && !isUsual) {
			continue
		}
		for _, clientType := range ClientTypes {
			b.ClientType = clientType
			t.Run(clientType, func(t *testing.T) { OnBoth(t, []Backend{b}, test) })
		}
	}
}

// Connect sets the clients to ones that are made from config.
func (w *World) Connect(config *rest.Config) {
	w.Config = config
	w.Client = kubernetes.NewForConfigOrDie(config)
	w.Dynamic = dynamic.NewForConfigOrDie(config)
	w.Metadata = metadata.NewForConfigOrDie(config)
	if w.HasWrapperType {
		w.Client = wrappingClientset{w.Client}
	}
}

// wrappingClientset hides the generated client of ConfigMaps: see Backend.HasWrapperType.
type (
	wrappingClientset struct{ kubernetes.Interface }
	wrappingGroup     struct{ typedcorev1.CoreV1Interface }
)

func (c wrappingClientset) CoreV1() typedcorev1.CoreV1Interface {
	return wrappingGroup{c.Interface.CoreV1()}
}

func (g wrappingGroup) ConfigMaps(namespace string) typedcorev1.ConfigMapInterface {
	return &struct{ typedcorev1.ConfigMapInterface }{g.CoreV1Interface.ConfigMaps(namespace)}
}

// connectFakes sets the clients to fakes. Fake clients do not share their
// objects, so w.Fake must belong to the client that the informer uses. The
// typed client is set in any case, because the informer factory needs one.
func (w *World) connectFakes() {
	typed := newFake()
	w.Client = typed
	w.Fake = &typed.Fake

	switch w.ClientType {
	case DynamicClient:
		listKinds := map[schema.GroupVersionResource]string{ConfigMaps: "ConfigMapList"}
		client := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), listKinds)
		w.Dynamic = client
		w.Fake = &client.Fake
	case MetadataClient:
		client := metadatafake.NewSimpleMetadataClient(runtime.NewScheme())
		w.Metadata = client
		w.Fake = &client.Fake
	}
}

// create creates an object. It uses the informer's type of client, so that
// Hark's informer can show the write at once. The metadata client can neither
// create nor update, so on a server the typed client stands in for it.
func (w *World) create(o *corev1.ConfigMap) error {
	ctx := w.Context()
	var options metav1.CreateOptions

	switch {
	case w.isFake():
		action := clienttesting.NewCreateAction(ConfigMaps, o.Namespace, w.Convert(o))
		return rig.ErrorOf(w.Fake.Invokes(action, nil))
	case w.ClientType == DynamicClient:
		api := w.Dynamic.Resource(ConfigMaps).Namespace(o.Namespace)
		return rig.ErrorOf(api.Create(ctx, w.toUnstructured(o), options))
	default:
		return rig.ErrorOf(w.Client.CoreV1().ConfigMaps(o.Namespace).Create(ctx, o, options))
	}
}

// update updates an object, with the same client as create.
func (w *World) update(o *corev1.ConfigMap) error {
	ctx := w.Context()
	var options metav1.UpdateOptions

	switch {
	case w.isFake():
		action := clienttesting.NewUpdateAction(ConfigMaps, o.Namespace, w.Convert(o))
		return rig.ErrorOf(w.Fake.Invokes(action, nil))
	case w.ClientType == DynamicClient:
		api := w.Dynamic.Resource(ConfigMaps).Namespace(o.Namespace)
		return rig.ErrorOf(api.Update(ctx, w.toUnstructured(o), options))
	default:
		return rig.ErrorOf(w.Client.CoreV1().ConfigMaps(o.Namespace).Update(ctx, o, options))
	}
}

// Delete deletes a ConfigMap in the namespace default, with the informer's type
// of client. An error fails the test.
func (w *World) Delete(name string) {
	ctx := w.Context()
	var options metav1.DeleteOptions

	switch w.ClientType {
	case DynamicClient:
		rig.Must(w, w.Dynamic.Resource(ConfigMaps).Namespace("default").Delete(ctx, name, options))
	case MetadataClient:
		rig.Must(w, w.Metadata.Resource(ConfigMaps).Namespace("default").Delete(ctx, name, options))
	default:
		rig.Must(w, w.Client.CoreV1().ConfigMaps("default").Delete(ctx, name, options))
	}
}

// Convert returns an object in the Go type that the informer's client uses. For
// the typed client, that is o itself.
func (w *World) Convert(o *corev1.ConfigMap) runtime.Object {
	switch w.ClientType {
	case DynamicClient:
		return w.toUnstructured(o)
	case MetadataClient:
		return meta.AsPartialObjectMetadata(o)
	}
	return o
}

func (w *World) toUnstructured(o *corev1.ConfigMap) *unstructured.Unstructured {
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	rig.Must(w, err)

	// A typed object leaves its kind empty, but an unstructured one needs it.
	converted := &unstructured.Unstructured{Object: content}
	converted.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
	return converted
}

// newInformer returns an informer for ConfigMaps on the client that
// w.ClientType names. It is Hark's informer if w.IsHark is set, and otherwise
// the one that client-go provides for that client.
func (w *World) newInformer(
	namespace string, resync time.Duration, tweak func(*metav1.ListOptions),
) cache.SharedIndexInformer {
	indexers := cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	switch {
	case w.ClientType == DynamicClient && w.IsByWrap:
		factory := dynamicinformer.NewFilteredDynamicSharedInformerFactory(w.Dynamic, resync, namespace, tweak)
		return harkinformers.WrapDynamic(factory).ForResource(ConfigMaps).Informer()
	case w.ClientType == MetadataClient && w.IsByWrap:
		factory := metadatainformer.NewFilteredSharedInformerFactory(w.Metadata, resync, namespace, tweak)
		return harkinformers.WrapMetadata(factory).ForResource(ConfigMaps).Informer()
	case w.ClientType == DynamicClient && w.IsHark:
		lw := clientgo.ListWatch(w.Dynamic.Resource(ConfigMaps).Namespace(namespace), tweak)
		return clientgo.NewSharedIndexInformer(lw, &unstructured.Unstructured{}, resync, indexers)
	case w.ClientType == DynamicClient:
		return dynamicinformer.NewFilteredDynamicInformer(
			w.Dynamic, ConfigMaps, namespace, resync, indexers, tweak).Informer()
	case w.ClientType == MetadataClient && w.IsHark:
		lw := clientgo.ListWatch(w.Metadata.Resource(ConfigMaps).Namespace(namespace), tweak)
		return clientgo.NewSharedIndexInformer(lw, &metav1.PartialObjectMetadata{}, resync, indexers)
	case w.ClientType == MetadataClient:
		return metadatainformer.NewFilteredMetadataInformer(
			w.Metadata, ConfigMaps, namespace, resync, indexers, tweak).Informer()
	case w.IsHark:
		lw := clientgo.ListWatch(w.Client.CoreV1().ConfigMaps(namespace), tweak)
		return clientgo.NewSharedIndexInformer(lw, &corev1.ConfigMap{}, resync, indexers)
	}
	return coreinformers.NewFilteredConfigMapInformer(w.Client, namespace, resync, indexers, tweak)
}

// GenericLister returns a lister for the namespace default. Unlike w.Lister, it
// works with the objects of every type of client.
func (w *World) GenericLister() cache.GenericNamespaceLister {
	return cache.NewGenericLister(w.Store, ConfigMaps.GroupResource()).ByNamespace("default")
}
