// Package lists_test compares all ways to list by label selector: their results with
// a naive scan, and their cost with that of controller-runtime.
package lists_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	ctrlcache "sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

func TestMain(m *testing.M) {
	klog.SetLogger(logr.Discard())
	ctrl.SetLogger(logr.Discard())
	m.Run()
}

// query is a List of Secrets. The namespace "" means all.
type query struct {
	namespace string
	selector  labels.Selector
}

// lister is one way to list, with a cache that has synced.
type lister struct {
	name string
	list func(context.Context, query) ([]*corev1.Secret, error)
	// writer is a client whose writes the cache shows before their watch events.
	writer writer
}

// writer is the part of controller-runtime's client that the tests write with.
type writer interface {
	Create(context.Context, client.Object, ...client.CreateOption) error
	Update(context.Context, client.Object, ...client.UpdateOption) error
	Delete(context.Context, client.Object, ...client.DeleteOption) error
}

// world is a server, and the caches that a test or benchmark starts on it.
type world struct {
	testing.TB
	server *harktest.Server
	config *rest.Config

	// watched names the namespaces that each get a watch of their own. If it is
	// empty, one watch serves all. clientgo always has one watch.
	watched []string
}

// newWorld starts a server with count namespaces: see namespaceNumber.
func newWorld(t testing.TB, count int, watchesEach bool) *world {
	server := harktest.StartWith(t, harktest.Options{InMemory: true})
	w := &world{TB: t, server: server, config: server.Config()}
	w.config.QPS = -1

	for n := range count {
		w.put(&corev1.Namespace{Name: namespaceNumber(n)})
		if watchesEach {
			w.watched = append(w.watched, namespaceNumber(n))
		}
	}
	return w
}

func namespaceNumber(n int) string { return fmt.Sprint("n", n) }

func (w *world) put(object client.Object) { rig.Must(w, w.server.Put(object)) }

// run calls a function in the background, until the test ends.
func (w *world) run(f func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() { _ = f(w.Context()) })
	w.Cleanup(running.Wait)
}

// newClient returns a client for Hark's own API, and a writer that uses it.
func (w *world) newClient() (*kube.Client, writer) {
	c := must.Get(kube.New(w.config, kube.Options{}))
	w.Cleanup(c.CloseIdle)
	return c, must.Get(client.New(c.Config(), client.Options{HTTPClient: c.HTTP()}))
}

// managerOptions returns the options for a manager of controller-runtime or harkctrl.
func (w *world) managerOptions() (o ctrl.Options) {
	o.Metrics.BindAddress = "0"
	o.Controller.SkipNameValidation = new(true)
	if len(w.watched) > 0 {
		o.Cache.DefaultNamespaces = map[string]ctrlcache.Config{}
	}
	for _, namespace := range w.watched {
		o.Cache.DefaultNamespaces[namespace] = ctrlcache.Config{}
	}
	return o
}

// startManager starts a manager, and returns the lister of its client.
func (w *world) startManager(name string, mgr ctrl.Manager) lister {
	must.Get(mgr.GetCache().GetInformer(w.Context(), &corev1.Secret{}))
	w.run(mgr.Start)
	mgr.GetCache().WaitForCacheSync(w.Context())

	list := func(ctx context.Context, q query) (found []*corev1.Secret, err error) {
		var secrets corev1.SecretList
		selector := client.MatchingLabelsSelector{Selector: q.selector}
		err = mgr.GetClient().List(ctx, &secrets, client.InNamespace(q.namespace), selector)
		for at := range secrets.Items {
			found = append(found, &secrets.Items[at])
		}
		return found, err
	}
	return lister{name: name, list: list, writer: mgr.GetClient()}
}

func (w *world) startPeer() lister {
	return w.startManager("peer", must.Get(ctrl.NewManager(w.config, w.managerOptions())))
}

func (w *world) startHarkctrl() lister {
	return w.startManager("harkctrl", must.Get(harkctrl.NewManager(clientgo.ReadYourWrites(w.config), w.managerOptions())))
}

// indexers has the indexes of clientgo's informer. That of "words" has the words in
// the annotation of that name.
var indexers = cache.Indexers{
	cache.NamespaceIndex: cache.MetaNamespaceIndexFunc,
	"words": func(object any) ([]string, error) {
		return strings.Fields(object.(*corev1.Secret).Annotations["words"]), nil
	},
}

func (w *world) startClientgo() (lister, cache.Indexer) {
	config := clientgo.ReadYourWrites(w.config)
	listWatch := clientgo.ListWatch(kubernetes.NewForConfigOrDie(config).CoreV1().Secrets(""), nil)
	i := clientgo.NewSharedIndexInformer(listWatch, &corev1.Secret{}, 0, indexers)
	w.run(func(ctx context.Context) error {
		i.RunWithContext(ctx)
		return nil
	})
	cache.WaitForCacheSync(w.Context().Done(), i.HasSynced)

	list := func(_ context.Context, q query) ([]*corev1.Secret, error) {
		return clientgo.List[corev1.Secret](i.GetIndexer(), q.namespace, q.selector)
	}
	writer := must.Get(client.New(config, client.Options{}))
	return lister{name: "clientgo", list: list, writer: writer}, i.GetIndexer()
}

func (w *world) startInformer() lister {
	c, writer := w.newClient()
	factory := informer.NewFactory(c, informer.Options{
		Logger: rig.Quiet, Namespaces: informer.NamedNamespaces(w.watched...),
	})
	i := must.Get(informer.For[corev1.Secret](w.Context(), factory))
	w.run(factory.Run)
	rig.Must(w, factory.WaitSync(w.Context()))

	list := func(ctx context.Context, q query) ([]*corev1.Secret, error) {
		return i.List(ctx, q.namespace, q.selector)
	}
	return lister{name: "informer", list: list, writer: writer}
}

// startController starts a controller of ConfigMaps that tracks its reads of Secrets.
// The lister reads outside of a reconcile.
func (w *world) startController(
	reconcile func(context.Context, *hark.Cache, hark.Key) error,
) (lister, *hark.Controller[corev1.ConfigMap]) {
	c, writer := w.newClient()
	manager := hark.NewManager(c, hark.ManagerOptions{
		Logger: rig.Quiet, Namespaces: informer.NamedNamespaces(w.watched...),
	})
	controller := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Watches:       []hark.Watch{hark.Reads[corev1.Secret]()},
		LabelSelector: "reader",
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			return hark.Result{}, reconcile(ctx, c, k)
		},
	})
	w.run(manager.Run)
	<-controller.Synced()

	list := func(ctx context.Context, q query) ([]*corev1.Secret, error) {
		return listIn(ctx, controller.Cache(), q)
	}
	return lister{name: "hark", list: list, writer: writer}, controller
}

func listIn(ctx context.Context, c *hark.Cache, q query) ([]*corev1.Secret, error) {
	return hark.List[corev1.Secret](ctx, c, hark.InNamespace(q.namespace), hark.MatchingLabelsSelector(q.selector))
}

// reader returns a ConfigMap that startController reconciles.
func reader(name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Namespace: namespaceNumber(0), Name: name, Labels: map[string]string{"reader": ""},
	}
}

// secret returns the Secret with a number, in one of some namespaces.
func secret(n, namespaces int, labels map[string]string) *corev1.Secret {
	return &corev1.Secret{
		Namespace: namespaceNumber(n % namespaces), Name: fmt.Sprint("s", n), Labels: labels,
	}
}

// words returns count different words with a prefix. They are not sorted.
func words(prefix string, count int) []string {
	all := make([]string, count)
	for n := range all {
		all[n] = fmt.Sprint(prefix, n*7919%count)
	}
	return all
}
