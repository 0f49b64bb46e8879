package contract

// This file lets the contract run on the informers of ListWatch.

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
	"k8s.io/client-go/metadata"
	metadatafake "k8s.io/client-go/metadata/fake"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/rig"
)

// These are the types of client that ListWatch accepts.
const (
	TypedClient    = "typed"
	DynamicClient  = "dynamic"
	MetadataClient = "metadata"
)

var (
	// ClientTypes lists all types of client.
	ClientTypes = []string{TypedClient, DynamicClient, MetadataClient}
	ConfigMaps  = corev1.SchemeGroupVersion.WithResource("configmaps")
)

// OnEachClient is like OnBoth, but also runs a test with ListWatch and each type
// of client. With -short, these get only the usual server and the usual fake.
func OnEachClient(t *testing.T, backends []Backend, test func(*World)) {
	OnBoth(t, backends, test)
	for _, b := range backends {
		isUsual := b.Title == Wrapped[0].Title || b.Title == Fakes[0].Title
		if testing.Short() && !isUsual {
			continue
		}
		for _, clientType := range ClientTypes {
			b.ClientType = clientType
			t.Run(clientType, func(t *testing.T) { OnBoth(t, []Backend{b}, test) })
		}
	}
}

// connect replaces the clients with those of config.
func (w *World) connect(config *rest.Config) {
	w.Config = config
	w.Client = kubernetes.NewForConfigOrDie(config)
	w.Dynamic = dynamic.NewForConfigOrDie(config)
	w.Metadata = metadata.NewForConfigOrDie(config)
}

// connectFakes replaces the clients with fakes. Each fake has its own objects,
// so w.Fake must be that of the client which the informer uses.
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

// write creates an object if verb is "create", and updates it otherwise. It
// uses the informer's type of client, so that the informer can show the write
// at once. The metadata client has neither verb, so on a server the typed
// client stands in for it.
func (w *World) write(verb string, o *corev1.ConfigMap) (err error) {
	ctx := w.Context()
	converted := w.Convert(o)
	tree, isDynamic := converted.(*unstructured.Unstructured)
	isCreate := verb == "create"

	switch {
	case w.Fake != nil && isCreate:
		_, err = w.Fake.Invokes(clienttesting.NewCreateAction(ConfigMaps, o.Namespace, converted), nil)
	case w.Fake != nil:
		_, err = w.Fake.Invokes(clienttesting.NewUpdateAction(ConfigMaps, o.Namespace, converted), nil)
	case isDynamic && isCreate:
		_, err = w.Dynamic.Resource(ConfigMaps).Namespace(o.Namespace).
			Create(ctx, tree, metav1.CreateOptions{})
	case isDynamic:
		_, err = w.Dynamic.Resource(ConfigMaps).Namespace(o.Namespace).
			Update(ctx, tree, metav1.UpdateOptions{})
	case isCreate:
		_, err = w.Client.CoreV1().ConfigMaps(o.Namespace).Create(ctx, o, metav1.CreateOptions{})
	default:
		_, err = w.Client.CoreV1().ConfigMaps(o.Namespace).Update(ctx, o, metav1.UpdateOptions{})
	}
	return err
}

// Delete deletes a ConfigMap in the namespace default, by the program's own
// client.
func (w *World) Delete(name string) {
	var o metav1.DeleteOptions
	switch w.ClientType {
	case DynamicClient:
		rig.Must(w, w.Dynamic.Resource(ConfigMaps).Namespace("default").Delete(w.Context(), name, o))
	case MetadataClient:
		rig.Must(w, w.Metadata.Resource(ConfigMaps).Namespace("default").Delete(w.Context(), name, o))
	default:
		rig.Must(w, w.Client.CoreV1().ConfigMaps("default").Delete(w.Context(), name, o))
	}
}

// Convert returns an object in the Go type of the world's client.
func (w *World) Convert(o *corev1.ConfigMap) runtime.Object {
	switch w.ClientType {
	case DynamicClient:
		content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
		rig.Must(w, err)
		tree := &unstructured.Unstructured{Object: content}
		tree.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
		return tree
	case MetadataClient:
		return meta.AsPartialObjectMetadata(o)
	}
	return o
}

// newInformer returns an informer for ConfigMaps that needs no factory.
func (w *World) newInformer(
	namespace string, resync time.Duration, tweak func(*metav1.ListOptions),
) cache.SharedIndexInformer {
	indexers := cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	switch {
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

// GenericLister reads the namespace "default", whatever the type of the objects.
func (w *World) GenericLister() cache.GenericNamespaceLister {
	return cache.NewGenericLister(w.Store, ConfigMaps.GroupResource()).ByNamespace("default")
}
