package harkctrl_test

// In a random run, Hark's cache has a bad network while this process and another
// one write. The oracle judges its reads and events. Whenever it can know the
// server's state, its reads must also equal those of a stock cache with a good
// network.

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	goruntime "runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
)

var (
	seeds    = flag.Int("seeds", 60, "the number of the oracle's random runs on harktest")
	onlyRule = flag.String("rule", "", "check only this rule of the oracle, to see what it catches")
)

func isChecked(rule string) bool { return *onlyRule == "" || *onlyRule == rule }

func TestCache_satisfiesTheOracle(t *testing.T) {
	randtest.Run(t, *seeds, func(t *testing.T, seed uint64) {
		inWorld(t, func(w *world) {
			if seed%3 == 0 {
				w.withoutStreamingLists()
			}
			w.check(w.server.Register(harktest.Kind{GroupVersionKind: crateKind}))
			newRandomRun(w, seed).play()
		})
	})
}

func TestCache_satisfiesTheOracleOnARealServer(t *testing.T) {
	if os.Getenv("KUBEBUILDER_ASSETS") == "" || testing.Short() {
		t.Skip("needs kube-apiserver and etcd: run make oracle-real, or set KUBEBUILDER_ASSETS and omit -short")
	}

	env := &envtest.Environment{UseExistingCluster: new(false), ControlPlaneStartTimeout: patience}
	env.CRDs = append(env.CRDs, crateCRD())
	t.Cleanup(func() {
		if err := env.Stop(); err != nil {
			t.Error(err)
		}
	})
	config := must.Get(env.Start())

	randtest.Run(t, 20, func(t *testing.T, seed uint64) {
		t.Parallel()
		newRandomRun(&world{T: t, config: rest.CopyConfig(config)}, seed).play()
	})
}

// patience is how long a test waits for something on a real server.
const patience = 2 * time.Minute

type randomRun struct {
	*world
	id     string     // part of its namespaces, and a label of its objects
	random *rand.Rand // only for the test's own goroutine

	kind        schema.GroupVersionKind
	forms       []form
	namespaces  []string
	keys        []client.ObjectKey
	options     cache.Options
	selects     func(client.Object) bool // as the options do
	isCacheOnly bool                     // the manager is a stock one with harkctrl.NewCache

	other       client.WithWatch // of another process
	stock, hark ctrl.Manager
	stopHark    func()
	running     []*transcript // of Hark's current informers, one for each form
	transcripts []*transcript // also of those that have stopped

	network       *flaky.Network
	isDown        atomic.Bool   // Hark's lists and watches fail
	oldestVersion atomic.Uint64 // from which Hark can resume a watch

	wakeReader  chan struct{}
	readerTurns atomic.Int64 // that the background reader has finished

	mu     sync.Mutex // also guards the reads, events and writes in the transcripts
	round  *round     // only the test's own goroutine replaces it
	oracle oracle
}

func pick[T any](r *randomRun, values ...T) T { return values[r.random.IntN(len(values))] }

func (r *randomRun) play() {
	for range 8 {
		r.playRound()
		r.judge()

		for _, key := range r.keys {
			f := pick(r, r.forms...)
			r.expectStockGets(f, r.kind, key, r.get(r.hark, f, r.kind, key))
			r.compareReads(r.kind)
		}
	}

	r.compareReads(nodeKind)
	r.compareReads(missingKind)
}

// playRound begins a fault, writes during it, ends it in a random way, and
// waits until the cache has caught up.
func (r *randomRun) playRound() {
	fault := pick(r, "none", "held watch", "outage", "long outage")
	writes := pick(r, "foreign", "in turn", "in turn", "concurrent")
	end := pick(r, "resume", "resume", "relist", "relist", "relist", "new informer", "new manager")
	r.Logf("fault: %s; writes: %s; then: %s", fault, writes, end)
	r.mu.Lock()
	r.round = &round{hasOwnWrites: writes != "foreign" && r.readsOwnWrites, hasRelist: end == "relist"}
	r.mu.Unlock()

	r.beginFault(fault)
	var writers sync.WaitGroup
	defer writers.Wait()
	if writes == "concurrent" {
		r.writeConcurrently(&writers)
	} else {
		r.writeInTurn(writes != "foreign")
	}

	switch end {
	case "new informer":
		r.replaceInformers()
	case "new manager":
		r.replaceManager()
	}

	// A handler that comes late must fit in with the writes that are under way.
	if t := pick(r, r.running...); r.random.IntN(3) == 0 {
		r.addHandler(t, *r.options.SyncPeriod, r.scaled(pick(r, 0, time.Second/3)))
	}

	stopReader := r.readInBackground()
	defer stopReader()
	if end == "relist" {
		r.expireWatches()
	}
	r.isDown.Store(false)
	writers.Wait()
	r.settle()
}

func (r *randomRun) beginFault(fault string) {
	switch fault {
	case "held watch":
		for _, s := range r.network.Streams() {
			s.Freeze(r.scaled(20 * time.Second))
		}
	case "outage", "long outage":
		r.isDown.Store(true)
		r.breakWatches()
	}
	if fault == "long outage" {
		r.pass(3 * time.Minute)
	}
}

func (r *randomRun) replaceInformers() {
	r.isDown.Store(false)
	for _, f := range r.forms {
		r.check(r.hark.GetCache().RemoveInformer(r.Context(), f.object(r.kind)))
	}
	r.addInformers()
}

func (r *randomRun) replaceManager() {
	r.isDown.Store(false)
	r.stopHark()
	r.startManager()
}

// expireWatches makes each watch that is behind list again.
func (r *randomRun) expireWatches() {
	if r.isReal() {
		// A compaction would hit the other runs too.
		r.oldestVersion.Store(r.serverVersion())
	} else {
		r.server.Compact()
	}
	r.breakWatches()
}

func (r *randomRun) breakWatches() {
	for _, s := range r.network.Streams() {
		s.Break()
	}
}

// settle returns when the history and all handlers should have every change.
func (r *randomRun) settle() {
	if !r.isReal() {
		r.pass(90 * time.Second)
		return
	}

	// No pause is long enough on a busy machine, so a change is sent through
	// each watch. It takes two, because the first may come amid a relist.
	for range 2 {
		for _, keys := range r.oracle.watches {
			o := r.newObject(asTyped, keys[0], "red")
			o.SetAnnotations(map[string]string{"settled": time.Now().String()})
			err := r.other.Patch(r.Context(), o, client.Merge)
			if apierrors.IsNotFound(err) {
				err = r.other.Create(r.Context(), o)
			}
			r.check(err)

			if !r.eventually(func() bool { return r.hasArrived(keys[0], stateOf(o)) }) {
				r.Errorf("%v has not arrived as %v", keys[0], stateOf(o))
				return
			}
		}
	}
}

// hasArrived reports whether the history and all handlers end with a state.
func (r *randomRun) hasArrived(key client.ObjectKey, s state) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, t := range r.running {
		if slices.ContainsFunc(t.handlers, func(h *handlerLog) bool { return h.last[key] != s }) {
			return false
		}
	}
	return r.oracle.current(key).state == s
}

// eventually waits for a condition, and returns its last result. In virtual
// time there is nothing to wait for.
func (r *randomRun) eventually(holds func() bool) bool {
	for began := time.Now(); !holds(); time.Sleep(20 * time.Millisecond) {
		if !r.isReal() || time.Since(began) > patience {
			return false
		}
	}
	return true
}

// judge applies the oracle's rules to all that has happened so far.
func (r *randomRun) judge() {
	for _, t := range r.running {
		r.recordList(t, "the test", listings[0])
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.transcripts {
		for _, rule := range oracleRules {
			if err := rule.check(&r.oracle, t); err != nil && isChecked(rule.name) {
				r.Errorf("broken rule: %s\n%s: %v", rule.name, t.form, err)
			}
		}
	}
	if r.Failed() {
		r.Fatalf("history: %v", r.oracle.history)
	}
}

// writeInTurn sends one write at a time, and reads after each.
func (r *randomRun) writeInTurn(hasOwn bool) {
	isBehind := map[client.ObjectKey]bool{} // Hark need not know the last write
	for range 12 {
		w := r.planWrite(hasOwn && r.random.IntN(4) > 0)
		r.send(r.Context(), w)
		if slices.ContainsFunc(r.forms, func(f form) bool { return !r.mustShow(w, f) }) {
			isBehind[w.key] = true
		}

		atOnce := r.recordReads(w.key)
		r.pass(time.Second)

		if !isBehind[w.key] {
			for _, f := range r.forms {
				r.expectStockGets(f, r.kind, w.key, atOnce[f])
			}
		}
		if len(isBehind) == 0 {
			r.compareReads(r.kind)
		}
	}
}

// writeConcurrently starts writes whose responses may be late, lost or wrong.
// It returns before the last ones, so that these meet the end of the fault.
func (r *randomRun) writeConcurrently(writers *sync.WaitGroup) {
	for range 16 {
		w := r.planWrite(r.random.IntN(4) > 0)
		delay := r.scaled(time.Duration(r.random.IntN(8)) * time.Second)
		fate := pick(r, "", "", "", "", "late", "late", "lost", "false error")
		writers.Go(func() {
			time.Sleep(delay)
			r.send(context.WithValue(r.Context(), fateKey{}, fate), w)
		})
	}

	for range 6 {
		r.recordReads(pick(r, r.keys...))
		time.Sleep(r.scaled(time.Second))
	}
}

// plannedWrite is a random write, which the server may refuse.
type plannedWrite struct {
	verb        string
	key         client.ObjectKey
	form        form
	object      client.Object
	isOwn       bool
	client      client.Client
	transcripts []*transcript // of the informers that belong to the client
}

func (r *randomRun) planWrite(isOwn bool) plannedWrite {
	w := plannedWrite{key: pick(r, r.keys...), isOwn: isOwn, client: r.other}
	if isOwn {
		w.client = r.hark.GetClient()
		w.transcripts = r.running
	}

	w.verb = pick(r, "create", "create", "create", "create", "update", "update", "patch", "patch",
		"dry run", "delete", "delete", "delete", "delete all")
	w.form = pick(r, asTyped, asUnstructured)
	if w.verb == "patch" {
		w.form = pick(r, asTyped, asUnstructured, asMetadata)
	}
	w.object = r.newObject(w.form, w.key, pick(r, "red", "red", "blue"))
	w.object.SetFinalizers(pick(r, nil, nil, nil, []string{"example.com/held"}))
	return w
}

func (r *randomRun) newObject(f form, key client.ObjectKey, color string) client.Object {
	o := f.object(r.kind)
	o.SetNamespace(key.Namespace)
	o.SetName(key.Name)
	o.SetLabels(map[string]string{"run": r.id, "color": color, "size": pick(r, "s", "l")})

	switch o := o.(type) {
	case *corev1.ConfigMap:
		o.Data = map[string]string{"color": color}
	case *Crate:
		o.Data = map[string]string{"color": color}
	case *unstructured.Unstructured:
		o.Object["data"] = map[string]any{"color": color}
	}
	return o
}

// mustShow reports whether the response to a write tells a form what has happened.
func (r *randomRun) mustShow(w plannedWrite, f form) bool {
	isProtobuf := r.kind == configMapKind && w.form == asTyped
	isReadable := !isProtobuf || f != asUnstructured
	hasObject := w.verb != "delete all" && w.form != asMetadata
	return w.isOwn && r.readsOwnWrites && isReadable && hasObject
}

// send sends a write, and records the version that reads must show from now on.
func (r *randomRun) send(ctx context.Context, w plannedWrite) {
	o := w.object

	// A custom resource allows no update without a version.
	before := asTyped.object(r.kind)
	if w.verb == "update" && r.other.Get(ctx, w.key, before) == nil {
		o.SetResourceVersion(before.GetResourceVersion())
	}

	err := w.request(ctx)
	r.Logf("own %t: %s %v as %s, %s %v: version %q, response %v, error %v", w.isOwn, w.verb, w.key,
		w.form, o.GetLabels()["color"], o.GetFinalizers(), o.GetResourceVersion(), ctx.Value(fateKey{}), err)
	returnsObject := slices.Contains([]string{"create", "update", "patch"}, w.verb)
	if err != nil || !returnsObject {
		return
	}

	// If a write to a terminating object has changed nothing, the cache ignores its
	// response, which some servers also give for the removal of the last finalizer.
	// The response to a patch does not tell whether it has.
	mayBeNoOp := w.verb == "patch" || o.GetResourceVersion() == before.GetResourceVersion()
	if o.GetDeletionTimestamp() != nil && mayBeNoOp {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	version := stateOf(o).version
	for _, t := range w.transcripts {
		if r.mustShow(w, t.form) {
			t.written[w.key] = max(t.written[w.key], version)
		}
	}
}

func (w plannedWrite) request(ctx context.Context) error {
	switch w.verb {
	case "create":
		return w.client.Create(ctx, w.object)
	case "update":
		return w.client.Update(ctx, w.object)
	case "patch":
		return w.client.Patch(ctx, w.object, client.Merge)
	case "dry run":
		return w.client.Patch(ctx, w.object, client.Merge, client.DryRunAll)
	case "delete":
		return w.client.Delete(ctx, w.object)
	default:
		byName := client.MatchingFields{"metadata.name": w.key.Name}
		return w.client.DeleteAllOf(ctx, w.object, client.InNamespace(w.key.Namespace), byName)
	}
}

// listing is a way to list the objects of one color, or all of them.
type listing struct {
	color  string
	option client.ListOption
}

var listings = []listing{
	{"", client.InNamespace("")},
	{"", client.MatchingFields{"color": "any"}},
	{"red", client.MatchingFields{"color": "red", "size": "any"}},
	{"red", client.MatchingLabels{"color": "red"}},
}

// recordReads gets a key and lists in each form. It describes what Get has returned.
func (r *randomRun) recordReads(key client.ObjectKey) map[form]string {
	results := map[form]string{}
	for _, t := range r.running {
		// Only the first read after a write may have to wait for it, so sometimes
		// List goes first, and sometimes Get.
		listsFirst := pick(r, true, false)
		if listsFirst {
			r.recordList(t, "the test", pick(r, listings...))
		}

		read := r.beginRead(t, "the test", key)
		o := t.form.object(r.kind)
		err := r.hark.GetCache().Get(r.Context(), key, o)
		if err == nil {
			read.states[key] = stateOf(o)
		}
		r.endRead(t, read)
		results[t.form] = describeRead(o, err)

		r.holdFromStore(t)
	}
	return results
}

// holdFromStore reads as a lister does, sometimes after a garbage collection. An
// informer for several namespaces offers no store.
func (r *randomRun) holdFromStore(t *transcript) {
	if r.random.IntN(40) == 0 {
		goruntime.GC()
	}

	informer := must.Get(r.hark.GetCache().GetInformer(r.Context(), t.form.object(r.kind)))
	if single, hasStore := informer.(toolscache.SharedIndexInformer); hasStore {
		r.hold(t, single.GetStore().List()...)
	}
}

// hold keeps every other version, so that the garbage collector frees the rest.
func (r *randomRun) hold(t *transcript, shared ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range shared {
		if o := o.(client.Object); stateOf(o).version%2 == 0 {
			t.held = append(t.held, o)
		}
	}
}

func (r *randomRun) recordList(t *transcript, reader string, l listing) {
	read := r.beginRead(t, reader, r.keys...)
	read.color = l.color
	list := t.form.list(r.kind)
	if err := r.hark.GetCache().List(r.Context(), list, l.option); err != nil {
		r.Errorf("list with %v: %v", l.option, err)
		return
	}

	for _, item := range must.Get(meta.ExtractList(list)) {
		o := item.(client.Object)
		read.states[client.ObjectKeyFromObject(o)] = stateOf(o)
	}
	if len(read.states) != meta.LenList(list) {
		r.Errorf("a list has a key twice: %s", describeRead(list, nil))
	}
	r.endRead(t, read)
}

func (r *randomRun) beginRead(t *transcript, reader string, keys ...client.ObjectKey) reading {
	r.mu.Lock()
	defer r.mu.Unlock()
	return reading{
		round: r.round, reader: reader, keys: keys,
		states: map[client.ObjectKey]state{}, written: maps.Clone(t.written),
	}
}

func (r *randomRun) endRead(t *transcript, read reading) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t.reads = append(t.reads, read)
}

// readInBackground lists whenever yieldToReader asks for it.
func (r *randomRun) readInBackground() (stop func()) {
	random := rand.New(rand.NewPCG(r.random.Uint64(), 0))
	stopped := make(chan struct{})
	go func() {
		for {
			select {
			case <-r.wakeReader:
			case <-stopped:
				return
			}

			for _, t := range r.running {
				r.recordList(t, "the background reader", listings[random.IntN(len(listings))])
			}
			r.readerTurns.Add(1)
		}
	}()
	return func() { stopped <- struct{}{} }
}

// yieldToReader is called by the index functions. A relist takes no virtual time,
// so no reader would otherwise run in the middle of one. It does not block,
// because the cache may rightly make the reader wait for the index function.
func (r *randomRun) yieldToReader() {
	before := r.readerTurns.Load()
	select {
	case r.wakeReader <- struct{}{}:
	default:
		return
	}

	for n := 0; n < 1000 && r.readerTurns.Load() == before; n++ {
		goruntime.Gosched()
	}
}

// compareReads gives a random Get and a random List to both caches.
func (r *randomRun) compareReads(kind schema.GroupVersionKind) {
	f := pick(r, r.forms...)
	key := client.ObjectKey{
		Namespace: pick(r, append([]string{""}, r.namespaces...)...),
		Name:      pick(r, "x", "y", ""),
	}
	r.expectStockGets(f, kind, key, r.get(r.hark, f, kind, key))

	options := []client.ListOption{client.InNamespace(key.Namespace)}
	for _, option := range []client.ListOption{
		client.MatchingLabels{"color": "red"},
		client.HasLabels{"none"},
		client.MatchingFields{pick(r, "color", "unknown"): pick(r, "blue", "any")},
		client.MatchingFields{"color": "any", "size": "s"},
		client.Limit(100),
	} {
		if r.random.IntN(5) == 0 {
			options = append(options, option)
		}
	}

	list := func(mgr ctrl.Manager) string {
		list := f.list(kind)
		if err := mgr.GetCache().List(r.Context(), list, options...); err != nil {
			return "an error" // of two reasons, either may be reported (difference: which-error)
		}
		return describeRead(list, nil)
	}
	r.expectEqual(fmt.Sprint(f, options), list(r.hark), func() string { return list(r.stock) })
}

func (r *randomRun) get(mgr ctrl.Manager, f form, kind schema.GroupVersionKind, key client.ObjectKey) string {
	o := f.object(kind)
	result := describeRead(o, mgr.GetCache().Get(r.Context(), key, o))
	clear(o.GetLabels()) // No later read may show this.
	return result
}

func (r *randomRun) expectStockGets(f form, kind schema.GroupVersionKind, key client.ObjectKey, hark string) {
	r.Helper()
	r.expectEqual(fmt.Sprint(f, " ", key), hark, func() string { return r.get(r.stock, f, kind, key) })
}

func (r *randomRun) expectEqual(read, hark string, stock func() string) {
	r.Helper()
	const rule = "reads equal those of the stock cache"
	if isChecked(rule) && !r.eventually(func() bool { return stock() == hark }) {
		r.Fatalf("broken rule: %s\n%s:\nHark  %s\nstock %s", rule, read, hark, stock())
	}
}

// describeRead describes the result of a read. The items of a list are sorted,
// because the stock cache has no order (difference: order).
func describeRead(result runtime.Object, err error) string {
	if err != nil {
		return err.Error()
	}

	objects := []runtime.Object{result}
	if meta.IsListType(result) {
		objects = must.Get(meta.ExtractList(result))
	}
	var texts []string
	for _, object := range objects {
		texts = append(texts, string(must.Get(json.Marshal(object))))
	}
	slices.Sort(texts)
	return strings.Join(texts, " ")
}
