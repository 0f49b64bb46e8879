// Package rollouts rolls out Deployments with Kubernetes' own controllers, on
// client-go or on Hark.
//
// The controllers come from e2e/bench/controllers, which is a separate module
// because it requires k8s.io/kubernetes. This package avoids controller-runtime,
// which would count for the memory of that program.
package rollouts

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/informers"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/flaky"
)

// The ways to run the controllers.
const (
	ClientGo = "client-go"
	Hark     = "hark"      // with clientgo.Use
	HarkList = "hark-list" // also with clientgo.List behind the lister of pods
)

// resync is the default of kube-controller-manager's --min-resync-period.
const resync = 12 * time.Hour

// Side is one side of the comparison: a set of the controllers with their
// client and informers. It caches all pods, but only its own objects of the
// other kinds, so that several sides can share a server.
type Side struct {
	// Name is the name of its own objects, and the value of their label "app".
	Name string

	Client  kubernetes.Interface
	Pods    coreinformers.PodInformer
	Factory informers.SharedInformerFactory // for the other kinds

	// These count the responses that Client has received.
	Conflicts, CreatedPods atomic.Int64
}

// StartFunc starts the controllers of a side, which run until ctx ends.
type StartFunc func(ctx context.Context, s *Side) error

// Start starts a side, and waits until its caches have synced. way is ClientGo,
// Hark or HarkList.
func Start(ctx context.Context, config *rest.Config, way string, start StartFunc) (*Side, error) {
	s := &Side{Name: way + "-" + rand.String(5)}
	if err := s.connect(config, way); err != nil {
		return nil, err
	}
	podFactory, err := s.setUpInformers(way)
	if err != nil {
		return nil, err
	}

	// The controllers come first, because a factory starts only the informers
	// that have been requested.
	if err := start(ctx, s); err != nil {
		return nil, err
	}
	for _, factory := range []informers.SharedInformerFactory{podFactory, s.Factory} {
		factory.Start(ctx.Done())
		factory.WaitForCacheSync(ctx.Done())
	}
	return s, ctx.Err()
}

// connect sets s.Client.
func (s *Side) connect(config *rest.Config, way string) error {
	config = rest.CopyConfig(config)
	config.ContentType = runtime.ContentTypeProtobuf
	config.Wrap(flaky.Intercept(s.countResponse))
	if way != ClientGo {
		config = clientgo.WrapConfig(config)
	}

	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	s.Client = client
	return nil
}

// setUpInformers sets s.Pods and s.Factory. It returns the factory of s.Pods,
// which is separate because it has no label selector.
func (s *Side) setUpInformers(way string) (informers.SharedInformerFactory, error) {
	client := s.Client
	own := func(o *metav1.ListOptions) { o.LabelSelector = "app=" + s.Name }
	strip := informers.WithTransform(stripManagedFields)
	podFactory := informers.NewSharedInformerFactoryWithOptions(client, resync, strip)
	s.Factory = informers.NewSharedInformerFactoryWithOptions(client, resync, strip,
		informers.WithTweakListOptions(own))

	if way != ClientGo {
		err := errors.Join(
			clientgo.Use(podFactory, client.CoreV1().Pods(""), nil),
			clientgo.Use(s.Factory, client.AppsV1().Deployments(""), own),
			clientgo.Use(s.Factory, client.AppsV1().ReplicaSets(""), own),
			clientgo.Use(s.Factory, client.CoreV1().Services(""), own),
			clientgo.Use(s.Factory, client.DiscoveryV1().EndpointSlices(""), own),
		)
		if err != nil {
			return nil, err
		}
	}

	s.Pods = podFactory.Core().V1().Pods()
	if way == HarkList {
		s.Pods = podInformer{s.Pods}
	}
	return podFactory, nil
}

func stripManagedFields(object any) (any, error) {
	object.(metav1.Object).SetManagedFields(nil)
	return object, nil
}

func (s *Side) countResponse(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	response, err := next.RoundTrip(r)
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode == http.StatusConflict:
		s.Conflicts.Add(1)
	case response.StatusCode == http.StatusCreated && strings.HasSuffix(r.URL.Path, "/pods"):
		s.CreatedPods.Add(1)
	}
	return response, nil
}

// podInformer turns each Lister().Pods(namespace).List(selector) into a call of
// clientgo.List. The authors of a controller would edit those calls instead.
type podInformer struct{ coreinformers.PodInformer }

func (i podInformer) Lister() corelisters.PodLister {
	return podLister{PodLister: i.PodInformer.Lister(), indexer: i.Informer().GetIndexer()}
}

type podLister struct {
	corelisters.PodLister
	indexer cache.Indexer
}

func (l podLister) Pods(namespace string) corelisters.PodNamespaceLister {
	return podNamespaceLister{
		PodNamespaceLister: l.PodLister.Pods(namespace),
		indexer:            l.indexer,
		namespace:          namespace,
	}
}

type podNamespaceLister struct {
	corelisters.PodNamespaceLister
	indexer   cache.Indexer
	namespace string
}

func (l podNamespaceLister) List(selector labels.Selector) ([]*corev1.Pod, error) {
	return clientgo.List[corev1.Pod](l.indexer, l.namespace, selector)
}
