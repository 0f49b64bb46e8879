package harkctrl_test

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// form returns an empty object and an empty list of a core kind.
type form func(kind string) (client.Object, client.ObjectList)

func withKind[T runtime.Object](object T, kind string) T {
	object.GetObjectKind().SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind))
	return object
}

var forms = []form{
	func(kind string) (client.Object, client.ObjectList) {
		if kind == "Node" {
			return &corev1.Node{}, &corev1.NodeList{}
		}
		return &corev1.ConfigMap{}, &corev1.ConfigMapList{}
	},
	func(kind string) (client.Object, client.ObjectList) {
		return withKind(&unstructured.Unstructured{}, kind), withKind(&unstructured.UnstructuredList{}, kind+"List")
	},
	func(kind string) (client.Object, client.ObjectList) {
		return withKind(&metav1.PartialObjectMetadata{}, kind), withKind(&metav1.PartialObjectMetadataList{}, kind+"List")
	},
}

func cacheOptions() map[string]cache.Options {
	isRed := labels.SelectorFromSet(labels.Set{"color": "red"})
	return map[string]cache.Options{
		"default":    {},
		"namespaces": {DefaultNamespaces: map[string]cache.Config{"a": {}, "b": {}}},
		"one, with a selector and without managed fields": {
			DefaultNamespaces: map[string]cache.Config{"a": {}}, DefaultLabelSelector: isRed, DefaultTransform: cache.TransformStripManagedFields(),
		},
		"a name": {ByObject: ofConfigMaps(cache.ByObject{Field: fields.OneTermEqualSelector("metadata.name", "x")})},
		"options for each namespace": {
			DefaultNamespaces: map[string]cache.Config{"c": {LabelSelector: labels.Everything()}},
			ByObject: ofConfigMaps(cache.ByObject{Label: isRed, Namespaces: map[string]cache.Config{
				"a": {LabelSelector: labels.Everything(), Transform: mark("transformed")}, cache.AllNamespaces: {},
			}}),
		},
	}
}

// describeRead describes the result of a read. The items of a list are sorted, because the stock cache has no order.
func describeRead(result runtime.Object, err error) string {
	if err != nil {
		return err.Error()
	}
	objects := []runtime.Object{result}
	if meta.IsListType(result) {
		objects = must(meta.ExtractList(result))
	}
	var texts []string
	for _, object := range objects {
		texts = append(texts, string(must(json.Marshal(object))))
	}
	slices.Sort(texts)
	return strings.Join(texts, " ")
}

// Hark's cache has a bad network. Its reads must still equal those of a stock cache with a good one, as long as only this
// process writes. Each state that a read has shown must reach the handler, in that order.
func TestCache_followsTheStockCacheUnderRandomFaults(t *testing.T) {
	randtest.Run(t, 60, func(t *testing.T, seed uint64) {
		inWorld(t, func(w *world) {
			r := newRandomRun(w, seed)
			for range 8 {
				r.playRound()
			}
		})
	})
}

type randomRun struct {
	*world
	random         *rand.Rand
	options        cache.Options
	form           form
	network        *flaky.Network
	isDown         atomic.Bool // Hark's lists and watches fail
	stock, hark    ctrl.Manager
	stopHark       func()
	shown, handled *states // by Hark's current informers
}

// states has the resourceVersions of each key in their order, with "" for an absence. A key begins as absent.
type states struct {
	mu    sync.Mutex
	byKey map[string][]string
}

// add returns the state before.
func (s *states) add(key, version string) (before string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if all := s.byKey[key]; len(all) > 0 {
		before = all[len(all)-1]
	}
	if version != before {
		s.byKey[key] = append(s.byKey[key], version)
	}
	return before
}

func (s *states) of(key string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byKey[key]
}

var randomKeys = []client.ObjectKey{{Namespace: "a", Name: "x"}, {Namespace: "a", Name: "y"}, {Namespace: "b", Name: "x"}, {Namespace: "c", Name: "y"}}

func pick[T any](r *randomRun, values ...T) T { return values[r.random.IntN(len(values))] }

func newRandomRun(w *world, seed uint64) *randomRun {
	r := &randomRun{world: w, random: rand.New(rand.NewPCG(seed, 0)), network: flaky.New(flaky.Options{})}
	name := pick(r, slices.Sorted(maps.Keys(cacheOptions()))...)
	r.options = cacheOptions()[name]
	r.form = pick(r, forms...)
	w.Logf("%s, as %T", name, r.newObject())
	w.createNamespaces("a", "b", "c")
	w.check(w.server.Put(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "x"}}))
	w.isStock = true
	r.stock = w.newManager(ctrl.Options{Cache: r.options})
	r.addIndexes(r.stock)
	w.start(r.stock)

	w.isStock = false
	w.config = w.server.Config()
	w.config.Wrap(r.network.Wrap)
	w.config.Wrap(flaky.Intercept(func(next http.RoundTripper, request *http.Request) (*http.Response, error) {
		if request.Method == http.MethodGet && r.isDown.Load() {
			return flaky.Refuse(request, http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable), nil
		}
		return next.RoundTrip(request)
	}))
	r.startManager()
	return r
}

func (r *randomRun) newObject() client.Object {
	object, _ := r.form("ConfigMap")
	return object
}

func (r *randomRun) addIndexes(mgr ctrl.Manager) {
	for _, label := range []string{"color", "size"} {
		r.check(mgr.GetCache().IndexField(r.Context(), r.newObject(), label, func(o client.Object) []string { return []string{o.GetLabels()[label], "any"} }))
	}
}

func (r *randomRun) startManager() {
	r.hark = r.newManager(ctrl.Options{Cache: r.options})
	r.addInformer()
	r.stopHark = r.start(r.hark)
}

// addInformer also adds a handler, which checks that each event continues the one before.
func (r *randomRun) addInformer() {
	handled := &states{byKey: map[string][]string{}}
	r.handled = handled
	r.shown = &states{byKey: map[string][]string{}}
	version := func(o any) string { return o.(client.Object).GetResourceVersion() }
	add := func(o any, version string) string {
		return handled.add(must(toolscache.DeletionHandlingMetaNamespaceKeyFunc(o)), version)
	}
	change := func(o any, from string) {
		if before := add(o, version(o)); before != from || from == version(o) {
			r.Errorf("the handler has %q, and gets a change from %q to %q", before, from, version(o))
		}
	}
	r.addIndexes(r.hark)
	must(must(r.hark.GetCache().GetInformer(r.Context(), r.newObject())).AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { change(o, "") },
		UpdateFunc: func(old, o any) { change(o, version(old)) },
		DeleteFunc: func(o any) {
			if add(o, "") == "" {
				r.Errorf("the handler gets the deletion of an object that it lacks: %v", o)
			}
		},
	}))
}

func (r *randomRun) playRound() {
	fault := pick(r, "none", "held watch", "outage", "long outage")
	end := pick(r, "resume", "resume", "relist", "relist", "relist", "new informer", "new manager")
	r.Logf("fault: %s; then: %s", fault, end)
	r.beginFault(fault)
	r.playWrites()
	r.isDown.Store(false)
	switch end {
	case "relist":
		r.server.Compact()
		r.breakWatches()
	case "new informer":
		r.check(r.hark.GetCache().RemoveInformer(r.Context(), r.newObject()))
		r.addInformer()
	case "new manager":
		r.stopHark()
		r.startManager()
	}
	r.pass(90 * time.Second)
	for _, key := range randomKeys {
		r.expectEqual(key, r.show(key), r.get(r.stock, "ConfigMap", key))
		r.expectHandled(key.String())
		r.compareReads(pick(r, "ConfigMap", "ConfigMap", "Node", "Missing"))
	}
}

func (r *randomRun) beginFault(fault string) {
	switch fault {
	case "held watch":
		for _, s := range r.network.Streams() {
			s.Freeze(20 * time.Second)
		}
	case "outage", "long outage":
		r.isDown.Store(true)
		r.breakWatches()
	}
	if fault == "long outage" {
		r.pass(3 * time.Minute)
	}
}

func (r *randomRun) breakWatches() {
	for _, s := range r.network.Streams() {
		s.Break()
	}
}

func (r *randomRun) playWrites() {
	isBehind := map[client.ObjectKey]bool{} // Hark need not know the last write
	for range 10 {
		key := pick(r, randomKeys...)
		writer := pick(r, r.hark, r.hark, r.hark, r.stock)
		if !r.write(writer, key) || writer == r.stock {
			isBehind[key] = true
		}
		atOnce := r.show(key)
		r.pass(time.Second)
		if !isBehind[key] {
			r.expectEqual(key, atOnce, r.get(r.stock, "ConfigMap", key))
		}
		if len(isBehind) == 0 {
			r.compareReads("ConfigMap")
		}
	}
}

// write sends a random write, which may be refused. It reports whether the response tells what has happened.
func (r *randomRun) write(mgr ctrl.Manager, key client.ObjectKey) (isTold bool) {
	c := mgr.GetClient()
	o, _ := pick(r, forms[:2]...)("ConfigMap")
	o.SetNamespace(key.Namespace)
	o.SetName(key.Name)
	o.SetLabels(map[string]string{"color": pick(r, "red", "red", "blue"), "size": pick(r, "s", "l")})
	o.SetFinalizers(pick(r, nil, nil, nil, []string{"example.com/held"}))
	verb := pick(r, "create", "create", "create", "update", "update", "patch", "patch", "dry run", "delete", "delete", "delete all")
	var err error
	switch verb {
	case "create":
		err = c.Create(r.Context(), o)
	case "update":
		err = c.Update(r.Context(), o)
	case "patch":
		err = c.Patch(r.Context(), o, client.Merge)
	case "dry run":
		err = c.Update(r.Context(), o, client.DryRunAll)
	case "delete":
		err = c.Delete(r.Context(), o)
	case "delete all":
		err = c.DeleteAllOf(r.Context(), o, client.InNamespace(key.Namespace), client.MatchingFields{"metadata.name": key.Name})
	}
	r.Logf("own %t: %s %s as %T, %v %v: version %d, %v", mgr == r.hark, verb, key, o, o.GetLabels(), o.GetFinalizers(), r.server.Version(), err)
	_, isProtobuf := o.(*corev1.ConfigMap)
	_, needsJSON := r.newObject().(runtime.Unstructured)
	isReadable := !isProtobuf || !needsJSON
	return isReadable && verb != "delete all"
}

func (r *randomRun) get(mgr ctrl.Manager, kind string, key client.ObjectKey) string {
	object, _ := r.form(kind)
	defer func() { clear(object.GetLabels()) }() // no later read may show that
	return describeRead(object, mgr.GetCache().Get(r.Context(), key, object))
}

// show reads a ConfigMap from Hark's cache, and notes its state.
func (r *randomRun) show(key client.ObjectKey) string {
	object := r.newObject()
	err := r.hark.GetCache().Get(r.Context(), key, object)
	r.shown.add(key.String(), object.GetResourceVersion())
	return describeRead(object, err)
}

func (r *randomRun) compareReads(kind string) {
	key := client.ObjectKey{Namespace: pick(r, "a", "b", "c", ""), Name: pick(r, "x", "y", "")}
	r.expectEqual(key, r.get(r.hark, kind, key), r.get(r.stock, kind, key))
	options := []client.ListOption{client.InNamespace(key.Namespace)}
	for _, option := range []client.ListOption{
		client.MatchingLabels{"color": "red"}, client.HasLabels{"none"}, client.MatchingFields{pick(r, "color", "unknown"): pick(r, "blue", "any")},
		client.MatchingFields{"color": "any", "size": "s"}, client.Limit(100),
	} {
		if r.random.IntN(5) == 0 {
			options = append(options, option)
		}
	}
	list := func(mgr ctrl.Manager) string {
		_, list := r.form(kind)
		err := mgr.GetCache().List(r.Context(), list, options...)
		if err != nil { // of two errors either may come
			return "an error"
		}
		return describeRead(list, nil)
	}
	r.expectEqual(options, list(r.hark), list(r.stock))
}

func (r *randomRun) expectEqual(read any, hark, stock string) {
	r.Helper()
	if hark != stock {
		r.Fatalf("%v:\nHark  %s\nstock %s", read, hark, stock)
	}
}

// expectHandled checks that the handler has had the shown states of a key in their order, and has ended with the last one.
func (r *randomRun) expectHandled(key string) {
	shown := append([]string{""}, r.shown.of(key)...)
	handled := append([]string{""}, r.handled.of(key)...)
	missed := shown
	for _, state := range handled {
		if len(missed) > 0 && missed[0] == state {
			missed = missed[1:]
		}
	}
	if len(missed) > 0 || shown[len(shown)-1] != handled[len(handled)-1] {
		r.Fatalf("%s: reads have shown %q, and the handler has had %q", key, shown, handled)
	}
}
