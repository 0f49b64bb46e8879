//go:build unix

package checkers

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/kube"
)

type readMethod string

const (
	getByName    readMethod = "get"
	listAll      readMethod = "list"
	listSelected readMethod = "list by label"
)

func randomReadMethod(r *random) readMethod {
	return pick(r, getByName, getByName, getByName, getByName, listAll, listSelected)
}

// reader is one cache, whatever its Go type is.
type reader struct {
	name     string
	resource resource
	options  informer.SelectOptions

	// read returns the objects that it has found, by name. A list takes only the
	// namespace of the key.
	read func(readMethod, hark.Key) (map[string]*state, error)

	// keptResponses returns the number of own writes that the cache keeps until
	// its watch has reached them.
	keptResponses func() int
}

// selects reports whether the selectors of the cache match a state of the
// server.
func (r *reader) selects(s *state) bool {
	labelsMatch := r.options.LabelSelector == "" || s.isSelected
	fieldsMatch := r.options.FieldSelector == "" || s.isBound
	return labelsMatch && fieldsMatch
}

// The views lack the resourceVersion, so some updates leave them equal.
type (
	viewMetadata struct {
		Name   string `json:"name"`
		UID    string `json:"uid"`
		Labels struct {
			Token string `json:"token"`
		} `json:"labels"`
	}
	configMapView struct {
		kube.View[corev1.ConfigMap]
		Metadata viewMetadata      `json:"metadata"`
		Data     map[string]string `json:"data"`
	}
	podView struct {
		kube.View[corev1.Pod]
		Metadata viewMetadata `json:"metadata"`
	}
)

// startReaders starts caches with different Go types, selectors and scopes, and
// waits until they are synced.
func (h *historyChecker) startReaders(client *kube.Client) {
	cluster := informer.NewFactory(client, informer.Options{Logger: h.logger})
	smallSet := informer.NewFactory(client, informer.Options{
		Logger:     h.logger,
		Namespaces: h.smallSet.Namespaces(),
	})
	largeSet := informer.NewFactory(client, informer.Options{
		Logger:     h.logger,
		Namespaces: h.largeSet.Namespaces(),
	})

	all := informer.SelectOptions{}
	byLabel := informer.SelectOptions{LabelSelector: selectedOnly}
	byField := informer.SelectOptions{FieldSelector: "spec.nodeName=" + nodeName}

	addInformer[corev1.ConfigMap](h, "typed", cluster, configMaps, all)
	addInformer[configMapView](h, "view, by label", cluster, configMaps, byLabel)
	addInformer[metav1.PartialObjectMetadata](h, "metadata", cluster, configMaps, all)
	addInformer[corev1.ConfigMap](h, "a watch for each namespace", smallSet, configMaps,
		informer.SelectOptions{DropManagedFields: true})
	addInformer[corev1.ConfigMap](h, "shared watch, by label", largeSet, configMaps, byLabel)
	addInformer[corev1.Pod](h, "typed, by field", cluster, pods, byField)
	addInformer[podView](h, "view, shared watch", largeSet, pods, all)
	addInformer[unstructured.Unstructured](h, "unstructured", cluster, pods, all)
	addInformer[unstructured.Unstructured](h, "v1", cluster, widgets, all)
	addInformer[unstructured.Unstructured](h, "v2, shared watch, by label",
		largeSet, widgetsV2, byLabel)

	ctx, cancel := context.WithTimeout(h.t.Context(), patience)
	defer cancel()
	for _, factory := range []*informer.Factory{cluster, smallSet, largeSet} {
		h.runUntilCleanup(factory.Run)
		h.must(factory.WaitSync(ctx))
	}
	h.startReaderOnDemand(client)
}

func addInformer[T any](
	h *historyChecker,
	name string,
	factory *informer.Factory,
	r resource,
	options informer.SelectOptions,
) {
	cache, err := informer.Select[T](h.t.Context(), factory, r.gvk(), options)
	h.must(err)
	h.readers = append(h.readers, &reader{
		name:          fmt.Sprintf("%s (%s)", r.Resource, name),
		resource:      r,
		options:       options,
		read:          readFunc(h.t.Context(), cache.Get, cache.List),
		keptResponses: func() int { return opaque.Unwrap(cache).Informer.Status().Assumed },
	})
}

// startReaderOnDemand adds a cache that reads on demand, which only a
// controller offers. There is no LimitRange, so this controller never
// reconciles.
func (h *historyChecker) startReaderOnDemand(client *kube.Client) {
	manager := hark.NewManager(client, hark.ManagerOptions{
		Namespaces: informer.LabeledNamespaces(inScope),
		Logger:     h.logger,
	})
	controller := hark.New(manager, hark.Options[corev1.LimitRange]{
		Watches: []hark.Watch{hark.Reads[corev1.ConfigMap]().OnDemand()},
		Reconcile: func(
			context.Context, *hark.Cache, hark.Key, *corev1.LimitRange,
		) (hark.Result, error) {
			return hark.Result{}, nil
		},
	})
	h.runUntilCleanup(controller.Run)
	h.awaitSync(controller.Synced())

	get := func(ctx context.Context, key hark.Key) (*corev1.ConfigMap, error) {
		return hark.Get[corev1.ConfigMap](ctx, controller.Cache(), key)
	}
	list := func(
		ctx context.Context, namespace string, selector labels.Selector,
	) ([]*corev1.ConfigMap, error) {
		return hark.List[corev1.ConfigMap](ctx, controller.Cache(),
			hark.InNamespace(namespace), hark.MatchingLabelsSelector(selector))
	}
	keptResponses := func() int {
		sum := 0
		for _, status := range opaque.Unwrap(controller).Status().Informers {
			sum += status.Assumed
		}
		return sum
	}

	h.readers = append(h.readers, &reader{
		name:          "configmaps (on demand)",
		resource:      configMaps,
		read:          readFunc(h.t.Context(), get, list),
		keptResponses: keptResponses,
	})
}

// readFunc returns reader.read for the functions of a cache.
func readFunc[T any](
	ctx context.Context,
	get func(context.Context, hark.Key) (*T, error),
	list func(context.Context, string, labels.Selector) ([]*T, error),
) func(readMethod, hark.Key) (map[string]*state, error) {
	return func(method readMethod, key hark.Key) (map[string]*state, error) {
		var objects []*T
		var err error
		switch method {
		case getByName:
			objects, err = getAsList(get(ctx, key))
		case listAll:
			objects, err = list(ctx, key.Namespace, labels.Everything())
		case listSelected:
			objects, err = list(ctx, key.Namespace,
				labels.SelectorFromSet(labels.Set{"selected": "true"}))
		}

		found := map[string]*state{}
		for _, object := range objects {
			s := stateOf(object)
			if found[s.name] != nil {
				return nil, fmt.Errorf("the list has %s twice", s.name)
			}
			found[s.name] = s
		}
		return found, err
	}
}

// getAsList turns the result of a Get into that of a List: an absent object is
// no error.
func getAsList[T any](object *T, err error) ([]*T, error) {
	switch {
	case apierrors.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return []*T{object}, nil
}
