package growth

import (
	"context"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	runtimecache "sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
)

// program watches all pods through one of Hark's APIs.
type program interface {
	run(context.Context) error
	// addHandler adds a handler with resyncs, which counts all of its events.
	addHandler(*counter) (remove func())
	// addIndex adds an index by node, and waits until it can be used.
	addIndex(context.Context)
	countByLabel(context.Context, labels.Set) int
}

// constructor returns a program that counts each change of a pod in changes.
// resync is the period for addHandler.
type constructor func(config *rest.Config, changes *counter, resync time.Duration) program

var apis = []struct {
	name string
	new  constructor
}{{"clientgo", newListers}, {"harkctrl", newOperator}, {"manager", newManager}}

// dropIn is what the programs on both drop-ins have in common.
type dropIn struct {
	informer runtimecache.Informer
	resync   time.Duration
}

func newDropIn(informer runtimecache.Informer, changes *counter, resync time.Duration) dropIn {
	must.Get(informer.AddEventHandlerWithResyncPeriod(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(any) { changes.Add(1) },
		DeleteFunc: func(any) { changes.Add(1) },
		UpdateFunc: func(old, new any) {
			if old.(*corev1.Pod).ResourceVersion != new.(*corev1.Pod).ResourceVersion {
				changes.Add(1)
			}
		},
	}, 0))
	return dropIn{informer: informer, resync: resync}
}

func (d dropIn) addHandler(events *counter) (remove func()) {
	registration := must.Get(d.informer.AddEventHandlerWithResyncPeriod(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(any) { events.Add(1) },
		UpdateFunc: func(_, _ any) { events.Add(1) },
	}, d.resync))
	return func() { utilruntime.Must(d.informer.RemoveEventHandler(registration)) }
}

type listers struct {
	dropIn
	pods cache.SharedIndexInformer
}

func newListers(config *rest.Config, changes *counter, resync time.Duration) program {
	api := kubernetes.NewForConfigOrDie(config)
	factory := informers.NewSharedInformerFactoryWithOptions(api, time.Second,
		informers.WithTransform(runtimecache.TransformStripManagedFields()))
	clientgo.Use(factory.Core().V1().Pods(), api.CoreV1().Pods)

	pods := factory.Core().V1().Pods().Informer()
	return listers{dropIn: newDropIn(pods, changes, resync), pods: pods}
}

func (l listers) run(ctx context.Context) error {
	l.pods.RunWithContext(ctx)
	return nil
}

func (l listers) addIndex(context.Context) {
	byNode := func(pod any) ([]string, error) { return nodeOf(pod.(*corev1.Pod)), nil }
	utilruntime.Must(l.pods.AddIndexers(cache.Indexers{"node": byNode}))
}

func (l listers) countByLabel(_ context.Context, set labels.Set) int {
	return len(must.Get(clientgo.List[corev1.Pod](l.pods.GetIndexer(), "", set.AsSelector())))
}

type operator struct {
	dropIn
	manager ctrl.Manager
}

func newOperator(config *rest.Config, changes *counter, resync time.Duration) program {
	var o ctrl.Options
	o.Metrics.BindAddress = "0"
	o.Cache.SyncPeriod = new(time.Second) // no handler can ask for less
	o.Cache.DefaultTransform = runtimecache.TransformStripManagedFields()
	m := must.Get(harkctrl.NewManager(config, o))

	pods := must.Get(m.GetCache().GetInformer(context.Background(), &corev1.Pod{}))
	return operator{dropIn: newDropIn(pods, changes, resync), manager: m}
}

func (o operator) run(ctx context.Context) error { return o.manager.Start(ctx) }

func (o operator) addIndex(ctx context.Context) {
	byNode := func(pod client.Object) []string { return nodeOf(pod.(*corev1.Pod)) }
	utilruntime.Must(o.manager.GetFieldIndexer().IndexField(ctx, &corev1.Pod{}, "node", byNode))
}

func (o operator) countByLabel(ctx context.Context, set labels.Set) int {
	var list corev1.PodList
	utilruntime.Must(o.manager.GetClient().List(ctx, &list, client.MatchingLabels(set)))
	return len(list.Items)
}

// manager gets its late handler and its late index from further controllers,
// which share the informer of the first.
type manager struct {
	*hark.Manager
	first  *hark.Controller[corev1.Pod]
	resync time.Duration
}

func newManager(config *rest.Config, changes *counter, resync time.Duration) program {
	api := must.Get(kube.New(config, kube.Options{}))
	m := hark.NewManager(api, hark.ManagerOptions{Logger: slog.New(slog.DiscardHandler)})
	first := hark.New(m, hark.Options[corev1.Pod]{Reconcile: changes.reconcile})
	return manager{Manager: m, first: first, resync: resync}
}

func (c *counter) reconcile(context.Context, *hark.Cache, hark.Key, *corev1.Pod) (hark.Result, error) {
	c.Add(1)
	return hark.Result{}, nil
}

func (m manager) run(ctx context.Context) error { return m.first.Run(ctx) }

func (m manager) addHandler(events *counter) (remove func()) {
	late := hark.New(m.Manager, hark.Options[corev1.Pod]{Reconcile: events.reconcile, Resync: m.resync})
	return start(late.Run)
}

func (m manager) addIndex(context.Context) {
	late := hark.New(m.Manager, hark.Options[corev1.Pod]{
		Reconcile: new(counter).reconcile,
		Indexes:   []hark.Index{hark.IndexField("node", nodeOf)},
	})
	stop := start(late.Run)
	<-late.Synced()
	stop()
}

func (m manager) countByLabel(ctx context.Context, set labels.Set) int {
	return len(must.Get(hark.List[corev1.Pod](ctx, m.first.Cache(), hark.MatchingLabels(set))))
}

func nodeOf(pod *corev1.Pod) []string { return []string{pod.Spec.NodeName} }
