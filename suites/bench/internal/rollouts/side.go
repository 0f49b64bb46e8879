// Package rollouts measures Kubernetes' own controllers while they roll out
// Deployments, with client-go's informers or with Hark's.
//
// The caller supplies the controllers. They are in suites/bench/controllers, which
// is a separate module because it requires k8s.io/kubernetes. This package must
// not import controller-runtime, which would add to the measured memory of that
// program.
package rollouts

import (
	"context"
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
	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/internal/testing/flaky"
)

// The ways to run the controllers.
const (
	ClientGo = "client-go"
	Hark     = "hark"      // with clientgo.Use and clientgo.ReadYourWrites
	HarkList = "hark-list" // also with clientgo.List behind the lister of pods
	HarkWrap = "hark-wrap" // with harkinformers.Wrap, and no other change
)

// resync is the default of kube-controller-manager's --min-resync-period.
const resync = 12 * time.Hour

// Side is one side of the comparison: a set of the controllers with their
// client and informers. It caches all pods, because their cost is what the
// benchmark measures. Its Factory caches only the objects that are labelled
// with its Name, so that several sides can share a server without managing each
// other's Deployments.
type Side struct {
	// Name is the name of the side's own Deployments and Services, and the
	// value of their label "app". It has a random suffix, so it differs in each
	// run.
	Name string

	// The controllers must use this client and these informers.
	Client  kubernetes.Interface
	Pods    coreinformers.PodInformer
	Factory informers.SharedInformerFactory // for all kinds but pods

	// Conflicts counts the requests of Client that have failed with status 409.
	Conflicts atomic.Int64
	// CreatedPods counts the pods that Client has created.
	CreatedPods atomic.Int64
}

// StartFunc creates the controllers of a side, and runs them in the background
// until ctx ends. It must not wait for the informers, which are started after
// it has returned.
type StartFunc func(ctx context.Context, s *Side) error

// Start starts a side, and waits until its caches have synced. way is one of the
// ways above.
func Start(ctx context.Context, config *rest.Config, way string, start StartFunc) (*Side, error) {
	s := &Side{Name: way + "-" + rand.String(5)}
	if err := s.connect(config, way); err != nil {
		return nil, err
	}
	podFactory := s.setUpInformers(way)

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

// connect sets s.Client. For Hark and HarkList, the client is made from a config of
// clientgo.ReadYourWrites, so that the informers see its writes without waiting for
// the watch.
func (s *Side) connect(config *rest.Config, way string) error {
	config = rest.CopyConfig(config)
	config.ContentType = runtime.ContentTypeProtobuf
	config.Wrap(flaky.Intercept(s.countResponse))
	if way == Hark || way == HarkList {
		config = clientgo.ReadYourWrites(config)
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
func (s *Side) setUpInformers(way string) informers.SharedInformerFactory {
	client := s.Client
	selectOwn := func(o *metav1.ListOptions) { o.LabelSelector = "app=" + s.Name }
	strip := informers.WithTransform(stripManagedFields)
	podFactory := informers.NewSharedInformerFactoryWithOptions(client, resync, strip)
	s.Factory = informers.NewSharedInformerFactoryWithOptions(client, resync, strip,
		informers.WithTweakListOptions(selectOwn))

	switch way {
	case HarkWrap:
		podFactory = harkinformers.Wrap(podFactory)
		s.Factory = harkinformers.Wrap(s.Factory)
	case Hark, HarkList:
		clientgo.Use(podFactory.Core().V1().Pods(), client.CoreV1().Pods)
		clientgo.Use(s.Factory.Apps().V1().Deployments(), client.AppsV1().Deployments)
		clientgo.Use(s.Factory.Apps().V1().ReplicaSets(), client.AppsV1().ReplicaSets)
		clientgo.Use(s.Factory.Core().V1().Services(), client.CoreV1().Services)
		clientgo.Use(s.Factory.Discovery().V1().EndpointSlices(), client.DiscoveryV1().EndpointSlices)
	}

	s.Pods = podFactory.Core().V1().Pods()
	if way == HarkList {
		s.Pods = podInformer{s.Pods}
	}
	return podFactory
}

// stripManagedFields is the transform of all informers, on every side.
func stripManagedFields(object any) (any, error) {
	object.(metav1.Object).SetManagedFields(nil)
	return object, nil
}

// countResponse sends a request, and updates s.Conflicts and s.CreatedPods from
// the response.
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

// podInformer is the pod informer for HarkList. Together with podLister and
// podNamespaceLister, it turns each Lister().Pods(namespace).List(selector)
// into a call of clientgo.List. The authors of a controller would edit those
// calls instead, but the benchmark imports the controllers unchanged.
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
