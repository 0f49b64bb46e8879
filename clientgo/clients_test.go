package clientgo_test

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

const (
	typedClient    = "typed"
	dynamicClient  = "dynamic"
	metadataClient = "metadata"
)

var (
	clientTypes = []string{typedClient, dynamicClient, metadataClient}
	configMaps  = corev1.SchemeGroupVersion.WithResource("configmaps")
)

// onEachClient is like onBoth, but also runs a test with ListWatch and each type of
// client. With -short, these get only the usual server and the usual fake.
func onEachClient(t *testing.T, backends []backend, test func(*world)) {
	onBoth(t, backends, test)
	for _, b := range backends {
		isUsual := b.name == wrapped[0].name || b.name == fakes[0].name
		if testing.Short() && !isUsual {
			continue
		}
		for _, clientType := range clientTypes {
			b.clientType = clientType
			t.Run(clientType, func(t *testing.T) { onBoth(t, []backend{b}, test) })
		}
	}
}

func (w *world) connect(config *rest.Config) {
	w.config = config
	w.client = kubernetes.NewForConfigOrDie(config)
	w.dynamic = dynamic.NewForConfigOrDie(config)
	w.metadata = metadata.NewForConfigOrDie(config)
}

func (w *world) connectFakes() {
	typed := newFake()
	w.client = typed
	w.fake = &typed.Fake

	switch w.clientType {
	case dynamicClient:
		listKinds := map[schema.GroupVersionResource]string{configMaps: "ConfigMapList"}
		client := dynamicfake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), listKinds)
		w.dynamic = client
		w.fake = &client.Fake
	case metadataClient:
		client := metadatafake.NewSimpleMetadataClient(runtime.NewScheme())
		w.metadata = client
		w.fake = &client.Fake
	}
}

// write creates or updates an object, so that the informer can show it at once.
func (w *world) write(verb string, o *corev1.ConfigMap) (err error) {
	ctx := w.Context()
	converted := w.convert(o)
	tree, isDynamic := converted.(*unstructured.Unstructured)
	isCreate := verb == "create"

	switch {
	case w.fake != nil && isCreate:
		_, err = w.fake.Invokes(clienttesting.NewCreateAction(configMaps, o.Namespace, converted), nil)
	case w.fake != nil:
		_, err = w.fake.Invokes(clienttesting.NewUpdateAction(configMaps, o.Namespace, converted), nil)
	case isDynamic && isCreate:
		_, err = w.dynamic.Resource(configMaps).Namespace(o.Namespace).Create(ctx, tree, metav1.CreateOptions{})
	case isDynamic:
		_, err = w.dynamic.Resource(configMaps).Namespace(o.Namespace).Update(ctx, tree, metav1.UpdateOptions{})
	case isCreate:
		_, err = w.client.CoreV1().ConfigMaps(o.Namespace).Create(ctx, o, metav1.CreateOptions{})
	default:
		_, err = w.client.CoreV1().ConfigMaps(o.Namespace).Update(ctx, o, metav1.UpdateOptions{})
	}
	return err
}

func (w *world) delete(name string) {
	var o metav1.DeleteOptions
	switch w.clientType {
	case dynamicClient:
		rig.Must(w, w.dynamic.Resource(configMaps).Namespace("default").Delete(w.Context(), name, o))
	case metadataClient:
		rig.Must(w, w.metadata.Resource(configMaps).Namespace("default").Delete(w.Context(), name, o))
	default:
		rig.Must(w, w.client.CoreV1().ConfigMaps("default").Delete(w.Context(), name, o))
	}
}

// convert returns an object in the Go type of the world's client.
func (w *world) convert(o *corev1.ConfigMap) runtime.Object {
	switch w.clientType {
	case dynamicClient:
		content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
		rig.Must(w, err)
		tree := &unstructured.Unstructured{Object: content}
		tree.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("ConfigMap"))
		return tree
	case metadataClient:
		return meta.AsPartialObjectMetadata(o)
	}
	return o
}

// newInformer returns an informer for ConfigMaps that needs no factory.
func (w *world) newInformer(
	namespace string, resync time.Duration, tweak func(*metav1.ListOptions),
) cache.SharedIndexInformer {
	indexers := cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	switch {
	case w.clientType == dynamicClient && w.isHark:
		lw := clientgo.ListWatch(w.dynamic.Resource(configMaps).Namespace(namespace), tweak)
		return clientgo.NewSharedIndexInformer(lw, &unstructured.Unstructured{}, resync, indexers)
	case w.clientType == dynamicClient:
		return dynamicinformer.NewFilteredDynamicInformer(
			w.dynamic, configMaps, namespace, resync, indexers, tweak).Informer()
	case w.clientType == metadataClient && w.isHark:
		lw := clientgo.ListWatch(w.metadata.Resource(configMaps).Namespace(namespace), tweak)
		return clientgo.NewSharedIndexInformer(lw, &metav1.PartialObjectMetadata{}, resync, indexers)
	case w.clientType == metadataClient:
		return metadatainformer.NewFilteredMetadataInformer(
			w.metadata, configMaps, namespace, resync, indexers, tweak).Informer()
	case w.isHark:
		lw := clientgo.ListWatch(w.client.CoreV1().ConfigMaps(namespace), tweak)
		return clientgo.NewSharedIndexInformer(lw, &corev1.ConfigMap{}, resync, indexers)
	}
	return coreinformers.NewFilteredConfigMapInformer(w.client, namespace, resync, indexers, tweak)
}

// genericLister reads the namespace "default", whatever the type of the objects.
func (w *world) genericLister() cache.GenericNamespaceLister {
	return cache.NewGenericLister(w.store, configMaps.GroupResource()).ByNamespace("default")
}
