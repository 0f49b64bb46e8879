package compat

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

var passed, tried atomic.Int32

func TestMain(m *testing.M) {
	klog.SetSlogLogger(slog.New(slog.DiscardHandler))
	utilruntime.ErrorHandlers = nil // they compare virtual with real time, and sleep
	code := m.Run()
	if code != 0 && passed.Load() == tried.Load() {
		tried.Add(1) // a server did not start
	}
	fmt.Printf("COMPAT passed %d of %d\n", passed.Load(), tried.Load())
	os.Exit(code)
}

// situation is one row of the comparison.
type situation struct {
	name   string
	report string // the public report that it follows
	kind   *kind  // nil means ConfigMaps

	dropIn   bool // Hark's side is client-go's program with Hark's informer, and not a Controller
	healthy  bool // Hark must log no warning
	lease    bool // each client holds a Lease of its own
	hopeless bool // client-go fails, or works only by luck
	// allowStale is that of hark.Options. Without it Hark refuses a first list that may be old, which client-go takes.
	allowStale bool
	// random is set if random pauses decide the delays. One pair would compare luck. So 20
	// clients of each side run, and the longest delays are compared.
	random bool

	server harktest.Options // in virtual time
	bend   bend             // stands between each client and the server
	setup  func(*world)     // runs before the clients start
	play   func(*world)     // runs when they are synced; nil makes a few changes
}

// withDropIn returns copies of situations in which the drop-in informer takes
// the place of the Controller.
func withDropIn(rows ...situation) []situation {
	var copies []situation
	for _, s := range rows {
		s.name = "drop-in: " + s.name
		s.dropIn = true
		copies = append(copies, s)
	}
	return copies
}

// world is a running situation.
type world struct {
	situation
	t         *testing.T
	namespace string
	admin     dynamic.Interface // reaches the server directly
	config    *rest.Config      // of the clients
	virtual   *harktest.Server  // nil with a real server
	patience  time.Duration     // for a sync or a change
	stalls    *stalls           // nil in virtual time
	unblock   func()            // lets client-go stop; may be nil

	hark, oracle []*client
	changes      []time.Time // the first one is the clients' start
	figures      string

	// outage is the time that a real server took to restart, or 0. Where the clients' random pauses stand at its
	// end is luck, even with many clients. So fixed limits apply to the first change after it, and to the retries.
	outage            time.Duration
	changeAfterOutage int // an index of changes; set with outage
}

const (
	// recoveryLimit is client-go's longest pause, without its jitter.
	recoveryLimit = 30 * time.Second
	// relistSpread is how long the drop-in may put off a list that waits for the rate limiter
	// (difference: retries).
	relistSpread = 20 * time.Second
	// retriesPerSecond is above the rate of Hark's shortest pause, 0.64 s.
	retriesPerSecond = 2

	// In a hopeless situation Hark may send requestsToStart requests, and one more for each hopelessPause.
	// They are a streaming list, a list and a watch, and twice as many are allowed as always.
	requestsToStart = 2 * 3
	hopelessPause   = 20 * time.Second
	// proxyTimeout is the shortest idle limit of the proxies.
	proxyTimeout = 50 * time.Second
)

// row runs a situation and prints its result.
func row(t *testing.T, s situation, run func(*world)) {
	s.kind = cmp.Or(s.kind, configMaps)
	w := &world{situation: s, t: t, namespace: "compat-" + strconv.Itoa(int(tried.Add(1)))}
	defer func() {
		verdict := "FAIL"
		if !t.Failed() {
			verdict = "pass"
			passed.Add(1)
		}
		fmt.Printf("%s  %-68s %s  %s\n", verdict, s.name, w.figures, s.report)
	}()
	run(w)
}

// compare plays the situation and applies all criteria.
func (w *world) compare(admin *rest.Config) {
	w.admin = dynamic.NewForConfigOrDie(admin)
	w.create("v1", "Namespace", "", w.namespace, "")
	if w.kind == widgets {
		w.defineWidgets(admin)
	}
	w.add("counter")
	w.add("object-0")
	if w.setup != nil {
		w.setup(w)
	}
	w.changes = []time.Time{time.Now()}
	defer w.stop()
	run := w.kind.runHark
	if w.dropIn {
		run = runDropIn
	}
	for i := 0; i < 1 || w.random && i < 20; i++ {
		w.hark = append(w.hark, w.start("hark-"+strconv.Itoa(i), run))
		w.oracle = append(w.oracle, w.start("client-go-"+strconv.Itoa(i), runClientGo))
	}
	w.await(func(s state) bool { return len(s.seen) > 0 && s.led == w.lease })
	if w.play == nil {
		w.play = changes(3, 2*time.Second)
	}
	w.play(w)
	fresh := w.list()
	w.await(func(s state) bool { return len(s.seen) == len(w.changes) && gocmp.Equal(s.objects, fresh) })
	w.judge(fresh)
}

func (w *world) judge(fresh map[string]string) {
	hark, oracle := w.summarize(w.hark, fresh), w.summarize(w.oracle, fresh)
	w.figures = fmt.Sprintf("Hark/client-go: sync %s/%s, change %s/%s, requests %d/%d",
		seconds(hark.delays[0]), seconds(oracle.delays[0]),
		seconds(slices.Max(hark.delays[1:])), seconds(slices.Max(oracle.delays[1:])), hark.requests, oracle.requests)
	if w.lease {
		w.figures += fmt.Sprintf(", Lease kept %t/%t", hark.kept, oracle.kept)
	}
	oracleWorks := oracle.difference == "" && (!w.lease || oracle.kept)
	if !oracleWorks {
		w.figures += " (client-go fails here)"
	}
	switch {
	case w.hopeless:
		w.judgeAlone(hark, oracle)
	case oracleWorks:
		w.judgeBeside(hark, oracle)
	default:
		w.t.Errorf("client-go does not work here, so nothing is compared\n%.500s", oracle.difference)
	}
	if w.healthy && hark.warnings != "" {
		w.t.Error("Hark warned on a healthy cluster")
	}
	if w.t.Failed() {
		w.t.Logf("Hark's warnings:\n%.1000s", hark.warnings)
	}
}

// judgeBeside compares Hark with a client-go that has done all the work.
func (w *world) judgeBeside(hark, oracle summary) {
	if hark.difference != "" {
		w.t.Errorf("Hark differs from a fresh list:\n%.500s", hark.difference)
	}
	for i, limit := range oracle.delays {
		if w.random && i > 0 {
			limit = slices.Max(oracle.delays[1:])
		}
		if w.outage > 0 && i == w.changeAfterOutage {
			limit = recoveryLimit
			if w.dropIn {
				limit += relistSpread
			}
		}
		if !w.checkDelay(i, hark.delays[i], limit) {
			break
		}
	}
	if oracle.kept && !hark.kept {
		w.t.Error("only client-go got and kept its Lease")
	}
	retries := int(retriesPerSecond * w.outage.Seconds())
	if hark.requests > 2*oracle.requests+retries {
		w.t.Errorf("Hark sent %d requests, client-go %d", hark.requests, oracle.requests)
	}
}

// judgeAlone is for a hopeless situation. A client-go that is stuck sends almost nothing, and it is luck what
// a proxy releases at its timeout. So only a first list before that is compared, and the requests have a fixed limit.
func (w *world) judgeAlone(hark, oracle summary) {
	if oracle.delays[0] < proxyTimeout {
		w.checkDelay(0, hark.delays[0], oracle.delays[0])
	}
	elapsed := time.Since(w.changes[0])
	if limit := requestsToStart + int(elapsed/hopelessPause); hark.requests > limit {
		w.t.Errorf("Hark sent %d requests in %s, limit %d", hark.requests, seconds(elapsed), limit)
	}
}

// checkDelay reports whether Hark has seen a change within a limit and its margin.
func (w *world) checkDelay(change int, delay, limit time.Duration) bool {
	margin := max(2*time.Second, limit/5)
	if delay != never {
		margin += w.stalls.longest(w.changes[change], w.changes[change].Add(delay))
	}
	if delay > limit+margin {
		w.t.Errorf("change %d (0 is the first list): Hark %s, limit %s and a margin of %s", change, seconds(delay), seconds(limit), seconds(margin))
		return false
	}
	return true
}

// summary is the worst result among the clients of one side, and the sum of their requests.
type summary struct {
	delays               []time.Duration // of each change
	requests             int
	kept                 bool
	difference, warnings string
}

const never = 1000 * time.Hour

func seconds(d time.Duration) string {
	if d == never {
		return "never"
	}
	return fmt.Sprintf("%.1fs", d.Seconds())
}

func (w *world) summarize(clients []*client, fresh map[string]string) summary {
	sum := summary{delays: make([]time.Duration, len(w.changes)), kept: true}
	for _, c := range clients {
		c.with(func(s *state) {
			for i, made := range w.changes {
				delay := never
				if i < len(s.seen) {
					delay = s.seen[i].Sub(made)
				}
				sum.delays[i] = max(sum.delays[i], delay)
			}
			sum.requests += s.requests
			sum.kept = sum.kept && s.led && !s.lost
			sum.difference = cmp.Or(sum.difference, gocmp.Diff(fresh, s.objects))
			sum.warnings = cmp.Or(sum.warnings, s.warnings)
		})
	}
	return sum
}

// stop ends all clients. In real time Hark has 2 s for it, as for everything else.
func (w *world) stop() {
	limit := 2 * time.Second
	if w.virtual != nil {
		limit = time.Millisecond
	}
	for _, c := range w.hark {
		start := time.Now()
		c.cancel()
		select {
		case <-c.done:
		case <-time.After(w.patience):
		}
		end := time.Now()
		if end.Sub(start) > limit+w.stalls.longest(start, end) {
			w.t.Errorf("%s did not stop within %s", c.name, limit)
		}
	}
	if w.unblock != nil {
		w.unblock()
	}
	for _, c := range slices.Concat(w.hark, w.oracle) {
		c.cancel()
		<-c.done
	}
}

// await waits until all clients are in a state, or the patience ends. judge reports the latter.
func (w *world) await(reached func(state) bool) {
	end := time.Now().Add(w.patience)
	for _, c := range slices.Concat(w.hark, w.oracle) {
		eventually(time.Until(end), func() (ok bool) {
			c.with(func(s *state) { ok = reached(*s) })
			return ok
		})
	}
}

// awaitChanges waits until all clients have seen all changes. Call it before you kill a server:
// otherwise the last event reaches some clients before the outage, and others after it.
func (w *world) awaitChanges() {
	w.await(func(s state) bool { return len(s.seen) == len(w.changes) })
}

func eventually(patience time.Duration, done func() bool) bool {
	for end := time.Now().Add(patience); !done(); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

func (w *world) objects() dynamic.ResourceInterface {
	return w.admin.Resource(resourceOf(w.kind.gvk)).Namespace(w.namespace)
}

// create creates an object. fields are further members in JSON, each after a comma.
func (w *world) create(apiVersion, kind, namespace, name, fields string) {
	var o unstructured.Unstructured
	rig.Must(w.t, o.UnmarshalJSON(fmt.Appendf(nil, `{"apiVersion":%q,"kind":%q,"metadata":{"name":%q}%s}`, apiVersion, kind, name, fields)))
	if kind == "Event" {
		o.Object["involvedObject"] = map[string]any{"namespace": namespace}
	}
	_, err := w.admin.Resource(resourceOf(o.GroupVersionKind())).Namespace(namespace).Create(w.t.Context(), &o, metav1.CreateOptions{})
	rig.Must(w.t, err)
}

func (w *world) add(name string) {
	w.create(w.kind.gvk.GroupVersion().String(), w.kind.gvk.Kind, w.namespace, name, w.kind.fields)
}

// defineWidgets returns when the server serves the kind and its discovery has it. Only Hark needs the latter,
// which comes a little later.
func (w *world) defineWidgets(admin *rest.Config) {
	w.create("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "widgets.example.com", `,"spec":{
		"group":"example.com","scope":"Namespaced","names":{"plural":"widgets","kind":"Widget"},
		"versions":[{"name":"v1","served":true,"storage":true,
			"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}`)
	w.retry(func() error {
		_, err := w.objects().List(w.t.Context(), metav1.ListOptions{})
		return err
	})
	w.retry(func() error {
		client, err := kube.New(admin, kube.Options{})
		if err == nil {
			_, err = client.DiscoverKind(w.t.Context(), widgets.gvk)
		}
		return err
	})
}

// retry repeats a step of the setup until it succeeds. It ends the test if the patience ends first.
func (w *world) retry(step func() error) {
	var err error
	eventually(w.patience, func() bool {
		err = step()
		return err == nil
	})
	rig.Must(w.t, err)
}

// change creates an object, deletes one, and writes its number into the object "counter".
func (w *world) change() {
	n := len(w.changes)
	w.add("object-" + strconv.Itoa(n))
	rig.Must(w.t, w.objects().Delete(w.t.Context(), "object-"+strconv.Itoa(n-1), metav1.DeleteOptions{}))
	w.changes = append(w.changes, time.Now())
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{"change":"%d"}}}`, n)
	_, err := w.objects().Patch(w.t.Context(), "counter", types.MergePatchType, patch, metav1.PatchOptions{})
	rig.Must(w.t, err)
}

func (w *world) list() map[string]string {
	list, err := w.objects().List(w.t.Context(), metav1.ListOptions{})
	rig.Must(w.t, err)
	objects := map[string]string{}
	for _, o := range list.Items {
		objects[o.GetName()] = w.content(&o)
	}
	return objects
}

// changes makes n changes, each after a pause.
func changes(n int, pause time.Duration) func(*world) {
	return func(w *world) {
		for range n {
			time.Sleep(pause)
			w.change()
		}
	}
}

// fill creates n more objects.
func fill(n int) func(*world) {
	return func(w *world) {
		for i := range n {
			w.add("filler-" + strconv.Itoa(i))
		}
	}
}
