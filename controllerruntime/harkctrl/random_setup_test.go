package harkctrl_test

// This file sets up a random run: its kind, forms, options, network and managers.

import (
	"cmp"
	"errors"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	extensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
)

var (
	configMapKind = corev1.SchemeGroupVersion.WithKind("ConfigMap")
	nodeKind      = corev1.SchemeGroupVersion.WithKind("Node")
	missingKind   = corev1.SchemeGroupVersion.WithKind("Missing")
	crateKind     = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Crate"}
)

// Crate is a custom resource with the shape of a ConfigMap.
type Crate struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Data              map[string]string `json:"data,omitempty"`
}

func (c *Crate) DeepCopyObject() runtime.Object {
	return &Crate{c.TypeMeta, *c.DeepCopy(), maps.Clone(c.Data)}
}

type CrateList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Crate `json:"items"`
}

func (l *CrateList) DeepCopyObject() runtime.Object {
	copied := &CrateList{TypeMeta: l.TypeMeta, ListMeta: *l.DeepCopy()}
	for _, item := range l.Items {
		copied.Items = append(copied.Items, *item.DeepCopyObject().(*Crate))
	}
	return copied
}

func crateCRD() *extensionsv1.CustomResourceDefinition {
	anything := &extensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: new(true)}
	return &extensionsv1.CustomResourceDefinition{
		Name: "crates." + crateKind.Group,
		Spec: extensionsv1.CustomResourceDefinitionSpec{
			Group: crateKind.Group,
			Scope: extensionsv1.NamespaceScoped,
			Names: extensionsv1.CustomResourceDefinitionNames{Kind: crateKind.Kind, Plural: "crates"},
			Versions: []extensionsv1.CustomResourceDefinitionVersion{{
				Name: crateKind.Version, Served: true, Storage: true,
				Schema: &extensionsv1.CustomResourceValidation{OpenAPIV3Schema: anything},
			}},
		},
	}
}

var randomScheme = func() *runtime.Scheme {
	s := runtime.NewScheme()
	s.AddKnownTypes(crateKind.GroupVersion(), &Crate{}, &CrateList{})
	metav1.AddToGroupVersion(s, crateKind.GroupVersion())
	return must.Get(s, corev1.AddToScheme(s))
}()

// form is one of the ways to represent a kind in Go. Each has its own watches.
type form string

const (
	asTyped        form = "typed"
	asUnstructured form = "unstructured"
	asMetadata     form = "metadata"
)

func (f form) object(kind schema.GroupVersionKind) client.Object {
	if f == asTyped && randomScheme.Recognizes(kind) {
		return must.Get(randomScheme.New(kind)).(client.Object)
	}

	var o client.Object = &unstructured.Unstructured{}
	if f == asMetadata {
		o = &metav1.PartialObjectMetadata{}
	}
	o.GetObjectKind().SetGroupVersionKind(kind)
	return o
}

func (f form) list(kind schema.GroupVersionKind) client.ObjectList {
	kind.Kind += "List"
	if f == asTyped && randomScheme.Recognizes(kind) {
		return must.Get(randomScheme.New(kind)).(client.ObjectList)
	}

	var l client.ObjectList = &unstructured.UnstructuredList{}
	if f == asMetadata {
		l = &metav1.PartialObjectMetadataList{}
	}
	l.GetObjectKind().SetGroupVersionKind(kind)
	return l
}

// newRandomRun chooses a setup, and starts both managers. Only Hark's gets the
// faulty network.
func newRandomRun(w *world, seed uint64) *randomRun {
	r := &randomRun{
		world:      w,
		id:         strconv.FormatUint(seed, 36),
		random:     rand.New(rand.NewPCG(seed, 0)),
		network:    flaky.New(flaky.Options{}),
		wakeReader: make(chan struct{}),
		round:      new(round),
	}
	r.kind = pick(r, configMapKind, crateKind)
	r.forms = slices.Compact([]form{
		pick(r, asTyped, asTyped, asUnstructured, asMetadata),
		pick(r, asTyped, asUnstructured, asMetadata),
	})
	r.readsOwnWrites = r.random.IntN(3) > 0
	r.isCacheOnly = !r.readsOwnWrites && r.random.IntN(3) == 0
	r.Logf("%s as %v; own writes: %t; only the cache: %t", r.kind.Kind, r.forms, r.readsOwnWrites, r.isCacheOnly)

	w.config.Wrap(flaky.Intercept(r.hideOtherRuns))
	r.other = must.Get(client.NewWithWatch(w.config, client.Options{Scheme: randomScheme}))
	r.createFixtures()
	r.chooseSelection()
	r.chooseTransform()
	r.options.SyncPeriod = new(r.scaled(time.Minute))
	r.recordHistory()

	w.isStock = true
	r.stock = w.newManager(ctrl.Options{Scheme: randomScheme, Cache: r.options})
	for _, f := range r.forms {
		r.addIndexes(r.stock, f, func() {})
	}
	w.start(r.stock)
	r.stock.GetCache().WaitForCacheSync(r.Context())

	w.isStock = false
	w.config = rest.CopyConfig(w.config)
	w.config.Wrap(r.network.Wrap)
	w.config.Wrap(flaky.Intercept(r.injectFaults))
	r.startManager()
	return r
}

// isOfKind reports whether a request lists or watches the run's kind.
func (r *randomRun) isOfKind(q *http.Request) bool {
	resource := strings.ToLower(r.kind.Kind) + "s"
	return q.Method == http.MethodGet && strings.HasSuffix(q.URL.Path, "/"+resource)
}

// hideOtherRuns lets runs share a real server, although they watch all namespaces.
func (r *randomRun) hideOtherRuns(next http.RoundTripper, q *http.Request) (*http.Response, error) {
	if !r.isOfKind(q) {
		return next.RoundTrip(q)
	}

	query := q.URL.Query()
	query.Set("labelSelector", strings.TrimPrefix(query.Get("labelSelector")+",run="+r.id, ","))
	q = q.Clone(q.Context())
	q.URL.RawQuery = query.Encode()
	return next.RoundTrip(q)
}

func (r *randomRun) createFixtures() {
	a, b, c := "a-"+r.id, "b-"+r.id, "c-"+r.id
	r.namespaces = []string{a, b, c}
	r.keys = []client.ObjectKey{
		{Namespace: a, Name: "x"}, {Namespace: a, Name: "y"}, {Namespace: a, Name: "z"},
		{Namespace: b, Name: "x"}, {Namespace: c, Name: "y"},
	}

	for _, name := range r.namespaces {
		r.check(r.other.Create(r.Context(), &corev1.Namespace{Name: name}))
	}
	node := &corev1.Node{Name: "x"}
	r.check(client.IgnoreAlreadyExists(r.other.Create(r.Context(), node)))
}

// chooseSelection sets the options that select objects, and tells the oracle
// what they mean. Each watch selects its first key while that is red.
func (r *randomRun) chooseSelection() {
	a, b, c := r.namespaces[0], r.namespaces[1], r.namespaces[2]
	inA, inB, notInA := r.keys[:3], r.keys[3:4], r.keys[3:]
	red := labels.SelectorFromSet(labels.Set{"color": "red"})
	isRed := func(o client.Object) bool { return red.Matches(labels.Set(o.GetLabels())) }
	ofKind := func(o cache.ByObject) map[client.Object]cache.ByObject {
		return map[client.Object]cache.ByObject{asTyped.object(r.kind): o}
	}

	selection := pick(r, "all", "namespaces", "a label in one namespace", "a name", "mixed")
	r.Logf("selection: %s", selection)
	switch selection {
	case "all":
		r.oracle.watches = [][]client.ObjectKey{r.keys}
		r.selects = func(client.Object) bool { return true }
	case "namespaces":
		r.options.DefaultNamespaces = namespaces{a: {}, b: {}}
		r.oracle.watches = [][]client.ObjectKey{inA, inB}
		r.selects = func(o client.Object) bool { return o.GetNamespace() != c }
	case "a label in one namespace":
		r.options.DefaultNamespaces = namespaces{a: {}}
		r.options.DefaultLabelSelector = red
		r.oracle.watches = [][]client.ObjectKey{inA}
		r.selects = func(o client.Object) bool { return o.GetNamespace() == a && isRed(o) }
	case "a name":
		r.options.ByObject = ofKind(cache.ByObject{Field: fields.OneTermEqualSelector("metadata.name", "x")})
		r.oracle.watches = [][]client.ObjectKey{r.keys}
		r.selects = func(o client.Object) bool { return o.GetName() == "x" }
	case "mixed":
		r.options.DefaultNamespaces = namespaces{c: {LabelSelector: labels.Everything()}}
		r.options.ByObject = ofKind(cache.ByObject{Label: red, Namespaces: namespaces{
			a:                   {LabelSelector: labels.Everything(), Transform: mark("in a")},
			cache.AllNamespaces: {},
		}})
		r.oracle.watches = [][]client.ObjectKey{inA, notInA}
		r.selects = func(o client.Object) bool { return o.GetNamespace() == a || isRed(o) }
	}
}

func (r *randomRun) chooseTransform() {
	transforms := map[string]toolscache.TransformFunc{
		"none":           nil,
		"managed fields": cache.TransformStripManagedFields(),
		"in place":       mark("changed"),
		"on a copy": func(o any) (any, error) {
			return mark("copied")(o.(runtime.Object).DeepCopyObject())
		},
	}
	name := pick(r, slices.Sorted(maps.Keys(transforms))...)
	r.Logf("transform: %s", name)
	r.options.DefaultTransform = transforms[name]
}

// recordHistory gives the oracle each change, from a watch without faults.
func (r *randomRun) recordHistory() {
	r.oracle.history = map[client.ObjectKey][]period{}
	r.oracle.removals = map[types.UID]uint64{}
	for _, key := range r.keys {
		r.oracle.record(key, state{}, 0)
	}

	options := &client.ListOptions{Raw: &metav1.ListOptions{
		ResourceVersion: strconv.FormatUint(r.serverVersion(), 10),
		TimeoutSeconds:  new(int64(24 * 60 * 60)),
	}}
	changes := must.Get(r.other.Watch(r.Context(), asTyped.list(r.kind), options))
	r.Cleanup(changes.Stop)
	go func() {
		for e := range changes.ResultChan() {
			if o, isObject := e.Object.(client.Object); isObject {
				r.recordChange(e.Type, o)
			}
		}
	}()
}

func (r *randomRun) recordChange(change watch.EventType, o client.Object) {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := stateOf(o)
	var cached state
	if change == watch.Deleted {
		r.oracle.removals[s.uid] = s.version
	} else if r.selects(o) {
		cached = s
	}
	r.oracle.record(client.ObjectKeyFromObject(o), cached, s.version)
}

func (r *randomRun) serverVersion() uint64 {
	list := asTyped.list(r.kind)
	r.check(r.other.List(r.Context(), list))
	return must.Get(strconv.ParseUint(list.GetResourceVersion(), 10, 64))
}

// fateKey is the key of a context's value that says what happens to the
// response to a write.
type fateKey struct{}

// injectFaults handles the requests of Hark's manager.
func (r *randomRun) injectFaults(next http.RoundTripper, q *http.Request) (*http.Response, error) {
	if q.Method == http.MethodGet && r.isDown.Load() {
		return flaky.Refuse(q, http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable), nil
	}
	if query := q.URL.Query(); query.Has("watch") && !query.Has("sendInitialEvents") {
		from := must.Get(strconv.ParseUint(cmp.Or(query.Get("resourceVersion"), "0"), 10, 64))
		if from < r.oldestVersion.Load() && r.isOfKind(q) {
			return flaky.Refuse(q, http.StatusGone, metav1.StatusReasonExpired), nil
		}
	}

	response, err := next.RoundTrip(q)
	if err != nil {
		return nil, err
	}

	if query := q.URL.Query(); r.isOfKind(q) && query.Has("watch") == query.Has("sendInitialEvents") {
		r.mu.Lock()
		r.oracle.lists++
		r.mu.Unlock()
	}

	switch q.Context().Value(fateKey{}) {
	case "late":
		time.Sleep(r.scaled(3 * time.Second))
	case "lost":
		_ = response.Body.Close()
		return nil, errors.New("the response is lost")
	case "false error":
		_ = response.Body.Close()
		return flaky.Refuse(q, http.StatusInternalServerError, metav1.StatusReasonInternalError), nil
	}
	return response, nil
}

func (r *randomRun) startManager() {
	o := ctrl.Options{Scheme: randomScheme, Cache: r.options}
	if r.isCacheOnly {
		o.Metrics.BindAddress = "0"
		o.NewCache = harkctrl.NewCache
		r.hark = must.Get(ctrl.NewManager(r.config, o))
	} else {
		r.hark = r.newManager(o)
	}

	r.addInformers()
	r.stopHark = r.start(r.hark)
	r.hark.GetCache().WaitForCacheSync(r.Context())
}

// addInformers gives Hark's cache new informers. Any earlier ones have stopped.
func (r *randomRun) addInformers() {
	for _, t := range r.running {
		t.stoppedIn = r.round
	}
	r.running = nil

	for _, f := range r.forms {
		t := &transcript{form: f, written: map[client.ObjectKey]uint64{}}
		r.running = append(r.running, t)
		r.transcripts = append(r.transcripts, t)
		r.addIndexes(r.hark, f, r.yieldToReader)
		r.addHandler(t, 0, 0)
	}
}

func (r *randomRun) addIndexes(mgr ctrl.Manager, f form, onCall func()) {
	for _, label := range []string{"color", "size"} {
		values := func(o client.Object) []string {
			onCall()
			return []string{o.GetLabels()[label], "any"}
		}
		r.check(mgr.GetCache().IndexField(r.Context(), f.object(r.kind), label, values))
	}
}

// addHandler adds a handler that records each event after a pause.
func (r *randomRun) addHandler(t *transcript, resync, pause time.Duration) {
	h := &handlerLog{added: time.Now(), resync: resync, last: map[client.ObjectKey]state{}}
	t.handlers = append(t.handlers, h)

	record := func(o any, e delivery) {
		time.Sleep(pause)

		r.mu.Lock()
		defer r.mu.Unlock()
		e.round = r.round
		e.key = client.ObjectKeyFromObject(o.(client.Object))
		e.known = h.last[e.key]
		h.events = append(h.events, e)
		h.last[e.key] = e.now
	}
	of := func(o any) state {
		r.hold(t, o)
		return stateOf(o.(client.Object))
	}
	kindOf := func(o any) string { return o.(client.Object).GetObjectKind().GroupVersionKind().Kind }

	informer := must.Get(r.hark.GetCache().GetInformer(r.Context(), t.form.object(r.kind)))
	must.Get(informer.AddEventHandlerWithResyncPeriod(toolscache.ResourceEventHandlerFuncs{
		AddFunc: func(o any) { record(o, delivery{now: of(o)}) },
		UpdateFunc: func(old, o any) {
			// As in client-go, a relist passes two pointers for an unchanged object.
			e := delivery{old: stateOf(old.(client.Object)), now: of(o), changesTypeMeta: kindOf(old) != kindOf(o)}
			if e.old != e.now {
				r.hold(t, old)
			}
			record(o, e)
		},
		DeleteFunc: func(o any) {
			if tombstone, ok := o.(toolscache.DeletedFinalStateUnknown); ok {
				o = tombstone.Obj
			}
			record(o, delivery{old: of(o)})
		},
	}, resync))
}
