package harkctrl_test

// These tests show what clientgo.ReadYourWrites changes for an operator, how changes
// to cached objects are lost, and that each remedy in the guides works. They also
// compare Hark with "the option", controller-runtime's EnableReadYourWritesConsistency.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
)

// outcomes has the result of a scenario for each way to create a manager. By
// default, harkctrl.NewManager and harkctrl.NewCache must give those of the stock one.
type outcomes struct {
	stock           string // ctrl.NewManager
	stockOption     string // ctrl.NewManager with the option
	ownWrites       string // harkctrl.NewManager with clientgo.ReadYourWrites
	ownWritesOption string // the same with the option
}

// watchLag is how late the watches are in these scenarios.
const watchLag = 3 * time.Second

// Seeing your write does not mean that the cache has earlier changes of other
// objects. The option is a remedy.
func TestOrder_aMarkerOvertakesEarlierChanges(t *testing.T) {
	outcomes{
		stock:           "earlier marker",
		stockOption:     "earlier marker",
		ownWrites:       "marker",
		ownWritesOption: "earlier marker",
	}.check(t, cache.Options{}, func(o operator) string {
		o.createConfigMap("earlier")
		return o.listAfterMarker(o.client)
	})
}

// The option knows only the manager's own client. Hark also shows the writes of
// further clients, so those still overtake.
func TestOrder_theOptionDoesNotCoverFurtherClients(t *testing.T) {
	outcomes{
		stock:           "earlier marker",
		stockOption:     "earlier marker",
		ownWrites:       "marker",
		ownWritesOption: "marker",
	}.check(t, cache.Options{}, func(o operator) string {
		o.createConfigMap("earlier")
		return o.listAfterMarker(o.furtherClient())
	})
}

// The response to a patch brings a child that names a new parent, while that
// parent is still on its way. Asking the API server before the deletion is a
// third remedy.
func TestOrder_aLivingChildLooksLikeAnOrphan(t *testing.T) {
	t.Run("parent from the cache", func(t *testing.T) {
		outcomes{
			stock: "kept", stockOption: "kept", ownWrites: "deleted", ownWritesOption: "kept",
		}.check(t, cache.Options{}, func(o operator) string { return o.moveChild(o.client) })
	})
	t.Run("parent from the server", func(t *testing.T) {
		outcomes{
			stock: "kept", stockOption: "kept", ownWrites: "kept", ownWritesOption: "kept",
		}.check(t, cache.Options{}, func(o operator) string { return o.moveChild(o.mgr.GetAPIReader()) })
	})
}

// moveChild gives a child a new parent while a controller deletes orphans, and
// returns what has become of the child.
func (o operator) moveChild(parents client.Reader) string {
	o.build(o.mgr, setup{}, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		var child, parent corev1.ConfigMap
		err := o.client.Get(ctx, r.NamespacedName, &child)
		if err != nil || child.Labels["parent"] == "" {
			return ctrl.Result{}, client.IgnoreNotFound(err)
		}

		// The precondition does not help, because the cached child is up to date.
		if apierrors.IsNotFound(parents.Get(ctx, keyOf(child.Labels["parent"]), &parent)) {
			ifUnchanged := client.Preconditions{ResourceVersion: &child.ResourceVersion}
			return ctrl.Result{}, o.client.Delete(ctx, &child, ifUnchanged)
		}

		patch := client.RawPatch(types.MergePatchType, []byte(`{"data":{"checked":"yes"}}`))
		return ctrl.Result{RequeueAfter: time.Second}, o.client.Patch(ctx, &child, patch)
	})

	child := o.createConfigMap("child")
	for _, parent := range []string{"old", "new"} {
		o.createConfigMap(parent)
		o.label(child, "parent", parent)
		o.pass(4 * watchLag)
	}

	if apierrors.IsNotFound(o.server.Get(o.Context(), child)) {
		return "deleted"
	}
	return "kept"
}

// The config that was passed to ReadYourWrites counts as another one. The remedy is
// to make all clients from the result, or from the manager's GetConfig.
func TestOrder_aClientFromAnotherConfigIsOvertaken(t *testing.T) {
	outcomes{
		stock:           "marker other same",
		stockOption:     "marker other same",
		ownWrites:       "marker same",
		ownWritesOption: "marker other same",
	}.check(t, cache.Options{}, func(o operator) string {
		o.create(must.Get(client.New(o.config, client.Options{})), "other")
		o.create(o.furtherClient(), "same")
		return o.listAfterMarker(o.client)
	})
}

// Deleting the objects one by one works everywhere.
func TestOrder_deleteAllOfIsOvertaken(t *testing.T) {
	const refused = "DeleteAllOf is not supported by consistentClient, " +
		"please use List and Delete instead"
	outcomes{
		stock:           "marker",
		stockOption:     refused,
		ownWrites:       "collective marker",
		ownWritesOption: refused,
	}.check(t, cache.Options{}, func(o operator) string {
		single := o.createConfigMap("single")
		o.createConfigMap("collective")
		o.pass(watchLag)

		o.check(o.client.Delete(o.Context(), single))
		err := o.client.DeleteAllOf(o.Context(), &corev1.ConfigMap{}, client.InNamespace("default"))
		if err != nil {
			return err.Error()
		}
		return o.listAfterMarker(o.client)
	})
}

func TestNewCache_inAStockManagerHasMetricsAndTheQueue(t *testing.T) {
	inWorld(t, func(w *world) {
		mgr := w.newCacheOnlyManager(ctrl.Options{})
		var s setup
		s.options.NewQueue = harkctrl.NewQueue
		w.build(mgr, s, w.note)
		w.createConfigMap("a")
		w.start(mgr)

		w.expect("a")
		if len(gaugeValues("hark_informer_stale")) == 0 {
			w.Error("the informer has no metrics")
		}
	})
}

func TestNewCache_inAStockManagerDoesNotSupportWrap(t *testing.T) {
	inWorld(t, func(w *world) {
		mgr := w.newCacheOnlyManager(ctrl.Options{})
		options := harkctrl.WrapOptions{For: &corev1.ConfigMap{}}
		wrapper := must.Get(harkctrl.Wrap(mgr, reconcile.Func(w.note), options))
		w.check(ctrl.NewControllerManagedBy(mgr).For(&corev1.ConfigMap{}).
			WatchesRawSource(wrapper.Source()).Complete(wrapper.Reconciler()))

		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		if err := mgr.Start(ctx); !strings.Contains(fmt.Sprint(err), "NewManager") {
			w.Errorf("Start returned %v; want the advice to use NewManager", err)
		}
	})
}

func TestOption_waitsForTheWatch(t *testing.T) {
	outcomes{
		stock:           "[] after 0s",
		stockOption:     "[a] after 3s",
		ownWrites:       "[a] after 0s",
		ownWritesOption: "[a] after 3s",
	}.check(t, cache.Options{}, func(o operator) string {
		o.create(o.client, "a")
		return o.timedList()
	})
}

func TestOption_missesTheWritesOfFurtherClients(t *testing.T) {
	outcomes{
		stock:           "[] after 0s",
		stockOption:     "[] after 0s",
		ownWrites:       "[a] after 0s",
		ownWritesOption: "[a] after 0s",
	}.check(t, cache.Options{}, func(o operator) string {
		o.create(o.furtherClient(), "a")
		return o.timedList()
	})
}

// The option waits for an event that never comes. Only a later event of the same
// kind ends the wait.
func TestOption_blocksAfterAWriteOutsideTheSelector(t *testing.T) {
	selected := cache.Options{DefaultLabelSelector: must.Get(labels.Parse("app"))}
	outcomes{
		stock:           "[] after 0s, [] after 0s",
		stockOption:     "timeout after 4m0s, [inside] after 3s",
		ownWrites:       "[] after 0s, [] after 0s",
		ownWritesOption: "timeout after 4m0s, [inside] after 3s",
	}.check(t, selected, func(o operator) string {
		o.create(o.client, "outside")
		first := o.timedList()

		o.label(o.createConfigMap("inside"), "app", "web")
		return first + ", " + o.timedList()
	})
}

// Each namespace has its own watch, and an event of the faster one ends the
// option's wait too early. Its documentation names this limit.
func TestOption_missesAWriteWithSeveralNamespaces(t *testing.T) {
	namespaces := map[string]cache.Config{"default": {}, "kube-system": {}}
	outcomes{
		stock:           "[] after 0s",
		stockOption:     "[b] after 3s",
		ownWrites:       "[a] after 0s",
		ownWritesOption: "[a b] after 3s",
	}.check(t, cache.Options{DefaultNamespaces: namespaces}, func(o operator) string {
		o.server.Inject(harktest.Fault{Verb: "watch", Namespace: "default", EventDelay: 2 * watchLag})
		o.create(o.client, "a")
		b := &corev1.ConfigMap{Namespace: "kube-system", Name: "b"}
		o.check(o.server.Create(o.Context(), b))
		return o.timedList()
	})
}

// The response is a Scale, so Hark leaves this write to the watch. The option
// takes its resourceVersion from the Deployment, which the call does not update.
func TestOption_missesScalingAsHarkDoes(t *testing.T) {
	outcomes{
		stock: "1", stockOption: "1", ownWrites: "1", ownWritesOption: "1",
	}.check(t, cache.Options{}, func(o operator) string {
		deployment := &appsv1.Deployment{ObjectMeta: named("web")}
		deployment.Spec.Replicas = new(int32(1))
		o.check(o.server.Put(deployment))
		o.check(o.client.Get(o.Context(), keyOf("web"), deployment))

		scale := client.WithSubResourceBody(
			&autoscalingv1.Scale{Spec: autoscalingv1.ScaleSpec{Replicas: 5}})
		o.check(o.client.SubResource("scale").Update(o.Context(), deployment, scale))
		o.check(o.client.Get(o.Context(), keyOf("web"), deployment))
		return fmt.Sprint(*deployment.Spec.Replicas)
	})
}

// With the option, a kind that is only written is cached too, and so needs the
// permissions list and watch.
func TestOption_startsAnInformerForAWrite(t *testing.T) {
	outcomes{
		stock: "0", stockOption: "1", ownWrites: "0", ownWritesOption: "1",
	}.check(t, cache.Options{}, func(o operator) string {
		o.check(o.client.Create(o.Context(), &corev1.Secret{ObjectMeta: named("a")}))
		return fmt.Sprint(o.requests("watch", "secrets"))
	})
}

// The option also waits for a write that another goroutine has only begun. Hark
// shows a write once it has returned.
func TestOption_waitsForAWriteInFlight(t *testing.T) {
	outcomes{
		stock:           "[] after 0s",
		stockOption:     "[a] after 4s",
		ownWrites:       "[] after 0s",
		ownWritesOption: "[a] after 4s",
	}.check(t, cache.Options{}, func(o operator) string {
		o.server.Inject(harktest.Fault{Verb: "create", Delay: 2 * time.Second})
		created := make(chan error)
		go func() { created <- o.client.Create(o.Context(), &corev1.ConfigMap{ObjectMeta: named("a")}) }()
		o.pass(time.Second)

		result := o.timedList()
		o.check(<-created)
		return result
	})
}

// defaultings are the places where an operator might set a default. The first
// two change a cached object, and the others are the remedies.
var defaultings = []struct {
	place     string
	isMistake bool
}{
	{"predicate", true},
	{"uncopied read", true},
	{"transform", false},
	{"copy", false},
}

// A change lives only in the decoded object, so a garbage collection drops it.
func TestMutation_ofACachedObjectIsLost(t *testing.T) {
	for _, c := range defaultings {
		t.Run(c.place, func(t *testing.T) {
			onBoth(t, func(w *world) {
				w.startDefaulting(c.place)
				if c.isMistake && !w.isStock { // difference: mutation
					w.expect("unset")
				} else {
					w.expect("default")
				}
			})
		})
	}
}

// The detector finds the mistakes within a second, and accepts the remedies.
func TestMutation_isFoundByTheDetector(t *testing.T) {
	for _, c := range defaultings {
		t.Run(c.place, func(t *testing.T) {
			onBoth(t, func(w *world) {
				got := contract.DetectorPanics(w.T, func() { w.startDefaulting(c.place) })
				if got != c.isMistake {
					w.Errorf("the detector has panicked: %t; want %t", got, c.isMistake)
				}
			})
		})
	}
}

// startDefaulting runs a controller for a second. It sets a default in the given
// place, and adds the value that Reconcile ends up with to world.seen.
func (w *world) startDefaulting(place string) {
	setDefaultIn := func(here string, object any) {
		if here != place {
			return
		}

		// The detector reads the map each second, from when the transform has returned.
		if here != "transform" {
			time.Sleep(time.Millisecond)
		}
		object.(client.Object).GetLabels()["v"] = "default"
	}
	transform := func(object any) (any, error) {
		setDefaultIn("transform", object)
		return object, nil
	}
	filter := predicate.NewPredicateFuncs(func(object client.Object) bool {
		setDefaultIn("predicate", object)
		return true
	})

	w.label(w.createConfigMap("a"), "v", "unset")
	mgr := w.newManager(ctrl.Options{Cache: cache.Options{DefaultTransform: transform}})
	w.build(mgr, setup{filter: filter}, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		var uncopied, copied corev1.ConfigMap
		w.check(mgr.GetClient().Get(ctx, r.NamespacedName, &uncopied, client.UnsafeDisableDeepCopy))
		setDefaultIn("uncopied read", &uncopied)

		// Let the handler return, so that it no longer holds the object.
		time.Sleep(time.Millisecond)
		heaptest.Collect()

		w.check(mgr.GetClient().Get(ctx, r.NamespacedName, &copied))
		setDefaultIn("copy", &copied)
		w.seen.add("%s", copied.Labels["v"])
		return ctrl.Result{}, nil
	})
	w.start(mgr)
}

// That includes a handler that is added directly to an informer that has not synced.
func TestFirstList_isInvisibleUntilItIsComplete(t *testing.T) {
	onBoth(t, func(w *world) {
		w.createConfigMap("a")
		w.createConfigMap("b")
		lift := w.server.Inject(harktest.Fault{Verb: "watch", Silent: true, AfterEvents: 1})
		mgr := w.newManager(ctrl.Options{})
		w.build(mgr, setup{filter: predicate.NewPredicateFuncs(func(object client.Object) bool {
			w.seen.add("predicate %s", object.GetName())
			return true
		})}, w.note)
		w.start(mgr)

		go func() {
			var list corev1.ConfigMapList
			err := mgr.GetClient().List(w.Context(), &list)
			w.seen.add("list %d %v", len(list.Items), err)
		}()
		informer := must.Get(mgr.GetCache().
			GetInformer(w.Context(), &corev1.ConfigMap{}, cache.BlockUntilSynced(false)))
		direct := must.Get(informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
			AddFunc: func(object any) { w.seen.add("direct %s", object.(client.Object).GetName()) },
		}))
		w.expect()

		w.check(informer.RemoveEventHandler(direct))
		lift()
		w.pass(time.Minute)
		w.expect("a", "b", "list 2 <nil>", "predicate a", "predicate b")
	})
}

// operator is a running manager that caches ConfigMaps, with late watches.
type operator struct {
	*world
	mgr    ctrl.Manager
	client client.Client // the manager's own
}

// check runs a scenario with each kind of manager, and compares the results.
func (want outcomes) check(t *testing.T, cached cache.Options, scenario func(operator) string) {
	for name, outcome := range map[string]string{
		"stock":           want.stock,
		"stockOption":     want.stockOption,
		"hark":            want.stock,
		"harkOption":      want.stockOption,
		"cacheOnly":       want.stock,
		"ownWrites":       want.ownWrites,
		"ownWritesOption": want.ownWritesOption,
	} {
		t.Run(name, func(t *testing.T) {
			options := ctrl.Options{Cache: cached}
			if strings.HasSuffix(name, "Option") {
				options.Client.Cache = &client.CacheOptions{EnableReadYourWritesConsistency: new(true)}
			}
			inWorld(t, func(w *world) {
				if got := scenario(w.startOperator(name, options)); got != outcome {
					w.Errorf("got %q, want %q", got, outcome)
				}
			})
		})
	}
}

// startOperator starts the kind of manager that a field of outcomes names.
func (w *world) startOperator(name string, options ctrl.Options) operator {
	w.isStock = strings.HasPrefix(name, "stock")
	w.readsOwnWrites = strings.HasPrefix(name, "ownWrites")
	var mgr ctrl.Manager
	if name == "cacheOnly" {
		mgr = w.newCacheOnlyManager(options)
	} else {
		mgr = w.newManager(options)
	}

	// The remedies must keep Hark's informer, which is what saves the memory. With
	// several namespaces, controller-runtime hides it in a wrapper.
	informer := must.Get(mgr.GetCache().GetInformer(w.Context(), &corev1.ConfigMap{}))
	_, isHarks := informer.(hasStatus)
	if options.Cache.DefaultNamespaces == nil && isHarks == w.isStock {
		w.Fatalf("the informer is a %T", informer)
	}

	w.start(mgr)
	w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: watchLag})
	return operator{world: w, mgr: mgr, client: mgr.GetClient()}
}

// newCacheOnlyManager returns controller-runtime's manager with Hark's cache.
func (w *world) newCacheOnlyManager(options ctrl.Options) ctrl.Manager {
	options.NewCache = harkctrl.NewCache
	options.Metrics.BindAddress = "0"
	options.Controller.SkipNameValidation = new(true)
	return must.Get(ctrl.NewManager(w.config, options))
}

// furtherClient returns a new client that is made from the manager's config.
func (o operator) furtherClient() client.Client {
	return must.Get(client.New(o.mgr.GetConfig(), client.Options{}))
}

func (o operator) create(writer client.Writer, name string) {
	o.check(writer.Create(o.Context(), &corev1.ConfigMap{ObjectMeta: named(name)}))
}

// listAfterMarker creates an object, waits until the cache has it, and lists.
func (o operator) listAfterMarker(writer client.Writer) string {
	o.create(writer, "marker")
	for range 10 {
		if o.client.Get(o.Context(), keyOf("marker"), &corev1.ConfigMap{}) == nil {
			break
		}
		o.pass(time.Second)
	}
	return must.Get(o.listNames(o.Context()))
}

// timedList says what a list returns, and how long it takes.
func (o operator) timedList() string {
	// A scenario must be over within five minutes. After that a watch may end at
	// any time, and the next one would delay the pending events once more.
	ctx, cancel := context.WithTimeout(o.Context(), 4*time.Minute)
	defer cancel()

	began := time.Now()
	names, err := o.listNames(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprint("timeout after ", time.Since(began))
	}
	o.check(err)
	return fmt.Sprintf("[%s] after %v", names, time.Since(began))
}

func (o operator) listNames(ctx context.Context) (string, error) {
	var list corev1.ConfigMapList
	err := o.client.List(ctx, &list)

	var names []string
	for _, item := range list.Items {
		names = append(names, item.Name)
	}
	return joinSorted(names), err
}
