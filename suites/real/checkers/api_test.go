//go:build unix

package checkers

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/kube"
)

// tree is a JSON object.
type tree = map[string]any

// resource is a resource of the API in one version.
type resource struct {
	schema.GroupVersionResource
	kind string
}

var (
	namespaces      = resource{corev1.SchemeGroupVersion.WithResource("namespaces"), "Namespace"}
	configMaps      = resource{corev1.SchemeGroupVersion.WithResource("configmaps"), "ConfigMap"}
	pods            = resource{corev1.SchemeGroupVersion.WithResource("pods"), "Pod"}
	secrets         = resource{corev1.SchemeGroupVersion.WithResource("secrets"), "Secret"}
	serviceAccounts = resource{
		corev1.SchemeGroupVersion.WithResource("serviceaccounts"), "ServiceAccount",
	}
	widgets     = newResource("example.com", "v1", "widgets", "Widget")
	widgetsV2   = newResource("example.com", "v2", "widgets", "Widget")
	definitions = newResource(
		"apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition",
	)
)

func newResource(group, version, plural, kind string) resource {
	return resource{schema.GroupVersionResource{Group: group, Version: version, Resource: plural}, kind}
}

func (r resource) gvk() schema.GroupVersionKind { return r.GroupVersion().WithKind(r.kind) }

// newObject returns an object of the resource. It uses fields for its content.
func (r resource) newObject(name string, fields tree) *unstructured.Unstructured {
	object := &unstructured.Unstructured{Object: fields}
	object.SetGroupVersionKind(r.gvk())
	object.SetName(name)
	return object
}

// api has client-go's clients for one configuration.
type api struct {
	typed    *kubernetes.Clientset
	dynamic  dynamic.Interface
	metadata metadata.Interface
}

func newAPI(config *rest.Config) *api {
	return &api{
		typed:    kubernetes.NewForConfigOrDie(config),
		dynamic:  dynamic.NewForConfigOrDie(config),
		metadata: metadata.NewForConfigOrDie(config),
	}
}

func (a *api) objects(r resource, namespace string) dynamic.ResourceInterface {
	return a.dynamic.Resource(r.GroupVersionResource).Namespace(namespace)
}

func (a *api) create(ctx context.Context, r resource, key hark.Key, fields tree) error {
	_, err := a.objects(r, key.Namespace).
		Create(ctx, r.newObject(key.Name, fields), metav1.CreateOptions{})
	return err
}

// patch sends a merge patch.
func (a *api) patch(
	ctx context.Context, r resource, key hark.Key, patch tree, subresource ...string,
) error {
	_, err := a.objects(r, key.Namespace).
		Patch(ctx, key.Name, types.MergePatchType, toJSON(patch), metav1.PatchOptions{}, subresource...)
	return err
}

// toJSON panics for a value that has no JSON, which is a mistake in a checker.
func toJSON(value any) []byte {
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return data
}

func withLabels(labels tree) tree { return tree{"metadata": tree{"labels": labels}} }

func withAnnotation(name, value string) tree {
	return tree{"metadata": tree{"annotations": tree{name: value}}}
}

func keyOf(object metav1.Object) hark.Key {
	return hark.Key{Namespace: object.GetNamespace(), Name: object.GetName()}
}

// connect returns a client for Hark, whose requests pass a new network.
func (c *checker) connect(config *rest.Config) (*kube.Client, *network) {
	n := newNetwork(c.random("requests"), c.amounts.increment)
	flaky.Install(config, flaky.Intercept(n.intercept))
	client, err := kube.New(config, kube.Options{})
	c.must(err)
	return client, n
}

// list returns what the server has.
func (c *checker) list(r resource, namespace string) []unstructured.Unstructured {
	var items []unstructured.Unstructured
	c.retry(func(ctx context.Context) error {
		list, err := c.admin.objects(r, namespace).List(ctx, metav1.ListOptions{})
		if err == nil {
			items = list.Items
		}
		return err
	})
	return items
}

// defineWidgets installs a custom resource with two versions, and with the
// subresources status and scale.
func (c *checker) defineWidgets() {
	var versions []any
	for _, r := range []resource{widgets, widgetsV2} {
		versions = append(versions, tree{
			"name":    r.Version,
			"served":  true,
			"storage": r == widgets,
			"schema": tree{"openAPIV3Schema": tree{
				"type": "object", "x-kubernetes-preserve-unknown-fields": true,
			}},
			"subresources": tree{
				"status": tree{},
				"scale": tree{
					"specReplicasPath":   ".spec.replicas",
					"statusReplicasPath": ".status.replicas",
				},
			},
		})
	}

	c.must(c.admin.create(c.t.Context(), definitions,
		hark.Key{Name: widgets.GroupResource().String()}, tree{"spec": tree{
			"group":    widgets.Group,
			"scope":    "Namespaced",
			"names":    tree{"kind": widgets.kind, "plural": widgets.Resource},
			"versions": versions,
		}}))

	// list retries, so these calls wait until both versions are served.
	c.list(widgets, "")
	c.list(widgetsV2, "")
}

// inScope is the selector of the namespaces in which the controllers work.
const inScope = "checked=yes"

// createNamespaces creates namespaces that match inScope, and returns their
// names.
func (c *checker) createNamespaces(count int) []string {
	var names []string
	for i := range count {
		name := fmt.Sprint("tenant-", i)
		c.must(c.admin.create(c.t.Context(), namespaces, hark.Key{Name: name},
			withLabels(tree{"checked": "yes"})))
		names = append(names, name)
	}
	return names
}

// whileOutOfScope calls meanwhile at a time when a namespace does not match
// inScope.
func (c *checker) whileOutOfScope(namespace string, meanwhile func()) {
	setLabel := func(value string) {
		c.retry(func(ctx context.Context) error {
			return c.admin.patch(ctx, namespaces, hark.Key{Name: namespace},
				withLabels(tree{"checked": value}))
		})
	}

	c.amounts.increment(faultPrefix + "namespaces that left and returned")
	setLabel("no")
	meanwhile()
	setLabel("yes")
}

// deletions records which objects a checker has deleted, and when. It is safe
// for concurrent use.
type deletions struct {
	mu    sync.Mutex
	began map[types.UID]time.Time // has each object whose deletion the server may have accepted
}

// deleteObject deletes an object, unless it has changed since it was read.
// Without that precondition the server can overlook a finalizer that was just
// added, and then Hark may lose the cleanup.
func (d *deletions) deleteObject(ctx context.Context, by *api, r resource, object metav1.Object) {
	if object.GetDeletionTimestamp() != nil {
		return
	}

	// The deletion is recorded first, because the cleanup may run before the
	// response arrives.
	uid := object.GetUID()
	isFirst := d.record(uid)
	preconditions := &metav1.Preconditions{UID: &uid, ResourceVersion: new(object.GetResourceVersion())}
	err := by.objects(r, object.GetNamespace()).
		Delete(ctx, object.GetName(), metav1.DeleteOptions{Preconditions: preconditions})

	// After a conflict the object is certainly not deleted, so a cleanup would be
	// wrong.
	if isFirst && apierrors.IsConflict(err) {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.began, uid)
	}
}

func (d *deletions) record(uid types.UID) (isFirst bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.began[uid]; ok {
		return false
	}

	if d.began == nil {
		d.began = map[types.UID]time.Time{}
	}
	d.began[uid] = time.Now()
	return true
}

// beganBefore reports whether the deletion of an object was requested before a
// time.
func (d *deletions) beganBefore(uid types.UID, limit time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	began, ok := d.began[uid]
	return ok && !began.After(limit)
}
