package testbed

import (
	"context"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/must"
)

// Scheme has only the groups that the programs use, because a large one would
// cost more CPU than a whole run.
var Scheme = newScheme()

func newScheme() *runtime.Scheme {
	s := runtime.NewScheme()
	groups := runtime.NewSchemeBuilder(appsv1.AddToScheme, autoscalingv1.AddToScheme,
		batchv1.AddToScheme, corev1.AddToScheme, policyv1.AddToScheme)
	utilruntime.Must(groups.AddToScheme(s))
	s.AddKnownTypes(TaskKind.GroupVersion(), &Task{}, &TaskList{})
	metav1.AddToGroupVersion(s, TaskKind.GroupVersion())
	return s
}

// mapper needs no discovery. That of controller-runtime costs much CPU, and its
// bytes would hide those that Hark wastes.
var mapper = newMapper(
	&Task{}, &corev1.ConfigMap{}, &corev1.Pod{}, &corev1.Secret{}, &appsv1.Deployment{}, &batchv1.Job{},
)

func newMapper(objects ...client.Object) meta.RESTMapper {
	m := meta.NewDefaultRESTMapper(nil)
	for _, object := range objects {
		kind := must.Get(apiutil.GVKForObject(object, Scheme))
		m.Add(kind, meta.RESTScopeNamespace)

		// A cache of several namespaces also asks for the kind of a list.
		m.Add(kind.GroupVersion().WithKind(kind.Kind+"List"), meta.RESTScopeNamespace)
	}
	return m
}

// NewClient returns a client that sends all requests to the server, including
// reads.
func NewClient(config *rest.Config) (client.Client, error) {
	return client.New(config, client.Options{Scheme: Scheme, Mapper: mapper})
}

// CachedClient reads from the cache of one reconcile on hark.Manager, as the
// client of controller-runtime's manager does from its own. Of all the options of
// a read, it supports only the namespace and the label selector.
type CachedClient struct {
	client.Client
	Cache *hark.Cache
}

func (c CachedClient) Get(
	ctx context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption,
) error {
	return c.Cache.Get(ctx, hark.Key{Namespace: key.Namespace, Name: key.Name}, into)
}

func (c CachedClient) List(
	ctx context.Context, into client.ObjectList, options ...client.ListOption,
) error {
	o := new(client.ListOptions).ApplyOptions(options)
	terms := []hark.ListOption{hark.InNamespace(o.Namespace)}
	if o.LabelSelector != nil {
		terms = append(terms, hark.MatchingLabelsSelector(o.LabelSelector))
	}
	return c.Cache.List(ctx, into, terms...)
}
