package cases

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// world is a rig with one way to list and watch. Its objects are ConfigMaps in
// the namespace default. The state of an object is its field n.
type world struct {
	rig.Rig
	t    *testing.T
	way  way
	kind kube.Kind
}

// way is a request type and an encoding.
type way struct {
	streaming bool
	encoding  wire.Encoding
}

func (w way) String() string {
	name := "lists"
	if w.streaming {
		name = "streams"
	}
	if w.encoding == wire.JSON {
		return name + " of JSON"
	}
	return name + " of protobuf"
}

var everyWay = []way{{true, wire.Protobuf}, {true, wire.JSON}, {false, wire.Protobuf}, {false, wire.JSON}}

var (
	streams = everyWay[:2]
	lists   = everyWay[2:]
	bothOf  = []way{everyWay[0], everyWay[2]} // for tests that do not depend on the encoding
)

// play runs a test once for each way, each time with a new world.
func play(t *testing.T, ways []way, test func(t *testing.T, w *world)) {
	t.Helper()
	for _, way := range ways {
		t.Run(way.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newWorld(t, way)) })
		})
	}
}

// playAll calls play for each input.
func playAll[I any](
	t *testing.T, ways []way, inputs map[string]I, test func(t *testing.T, w *world, input I),
) {
	t.Helper()
	for what, input := range inputs {
		t.Run(what, func(t *testing.T) {
			play(t, ways, func(t *testing.T, w *world) { test(t, w, input) })
		})
	}
}

func newWorld(t *testing.T, way way) *world {
	w := &world{t: t, way: way}
	w.Rig = rig.NewWith(t, harktest.Options{
		InMemory:         true,
		StartVersion:     1000,
		NoStreamingLists: !way.streaming,
	})
	w.kind = w.resolve("configmaps")
	return w
}

func (w *world) resolve(name string) kube.Kind {
	w.t.Helper()
	kind, err := w.Client.Resolve(w.t.Context(), name)
	rig.Must(w.t, err)
	return kind
}

// create creates objects, given as "name=n".
func (w *world) create(objects ...string) {
	w.t.Helper()
	for _, text := range objects {
		name, n, _ := strings.Cut(text, "=")
		rig.Must(w.t, w.Create(w.t.Context(), rig.ConfigMap(name, "n", n)))
	}
}

// set changes an object, given as "name=n".
func (w *world) set(text string) {
	w.t.Helper()
	name, n, _ := strings.Cut(text, "=")
	m := rig.ConfigMap(name)
	rig.Must(w.t, w.Change(w.t.Context(), m, func() { m.Data["n"] = n }))
}

func (w *world) delete(names ...string) {
	w.t.Helper()
	for _, name := range names {
		rig.Must(w.t, w.Delete(w.t.Context(), rig.ConfigMap(name)))
	}
}

// gap makes changes while the connection is down. If forget is true, the server then compacts its
// history, so that clients must list again. After the outage the given faults are active, and one
// minute passes.
func (w *world) gap(forget bool, changes func(), then ...harktest.Fault) {
	w.t.Helper()
	lift := w.Inject(harktest.Fault{Refuse: true})
	w.Restart(harktest.RestartOptions{})
	synctest.Wait()

	changes()
	if forget {
		w.Compact()
	}

	lift()
	for _, fault := range then {
		w.Inject(fault)
	}
	rig.Settle(time.Minute)
}

// requested returns the requests for a resource since the last ForgetRequests, such as "list rv=5"
// or "watch rv=5 initial".
func (w *world) requested(resource string) []string {
	return w.requests(resource, func(harktest.Request) bool { return true })
}

// answered returns the requests that got a response.
func (w *world) answered(resource string) []string {
	return w.requests(resource, func(r harktest.Request) bool { return r.Code != 0 })
}

// hasBegunList reports whether a list or a streaming list of all ConfigMaps was
// requested since the last ForgetRequests.
func (w *world) hasBegunList() bool {
	isList := func(r harktest.Request) bool {
		if r.Verb == "list" {
			return r.Query.Get("limit") != "1" // a list of one only asks for the version
		}
		return r.Query.Get("sendInitialEvents") == "true"
	}
	return len(w.requests("configmaps", isList)) > 0
}

func (w *world) requests(resource string, count func(harktest.Request) bool) []string {
	synctest.Wait()
	var lines []string
	for _, r := range w.Requests() {
		if r.Resource == resource && count(r) {
			lines = append(lines, describe(r))
		}
	}
	return lines
}

func describe(r harktest.Request) string {
	line := r.Verb + " rv=" + r.Query.Get("resourceVersion")
	if limit := r.Query.Get("limit"); limit != "" {
		line += " limit=" + limit
	}
	if r.Query.Get("continue") != "" {
		line += " continue"
	}
	if r.Query.Get("sendInitialEvents") == "true" {
		line += " initial"
	}
	return line
}

// rv returns the server's current resourceVersion.
func (w *world) rv() string { return fmt.Sprint(w.Version()) }

// source returns a source of ConfigMaps with the world's encoding.
func (w *world) source(o listwatch.Options) *listwatch.Source {
	o.JSON = w.way.encoding == wire.JSON
	return listwatch.New(w.Client, w.kind, o)
}

// start runs an informer of the world's ConfigMaps until the test ends.
func (w *world) start(o informer.Options) *informer.Informer {
	w.t.Helper()
	return w.run(w.newInformer(o))
}

// startRecorded is like start, and also returns the events of a handler.
func (w *world) startRecorded(o informer.Options) (*informer.Informer, *recorder) {
	w.t.Helper()
	i := w.newInformer(o)
	l := w.record(i)
	return w.run(i), l
}

// newInformer returns an informer that does not run yet.
func (w *world) newInformer(o informer.Options) *informer.Informer {
	return informer.New(w.source(listwatch.Options{Namespace: "default"}), o)
}

func (w *world) run(i *informer.Informer) *informer.Informer {
	rig.Start(w.t, i)
	return i
}

func (w *world) handle(
	i *informer.Informer, f func(informer.Event), o informer.HandlerOptions,
) *informer.Handler {
	w.t.Helper()
	r, err := i.Handle(f, o)
	rig.Must(w.t, err)
	return r
}

// record registers a handler that records every event.
func (w *world) record(i *informer.Informer) *recorder {
	w.t.Helper()
	l := &recorder{}
	w.handle(i, l.note, informer.HandlerOptions{Name: "recorder", MaxPending: 1 << 16})
	return l
}

// content returns the objects in the store, such as "a=1", sorted.
func content(i *informer.Informer) []string {
	synctest.Wait()
	var lines []string
	for o := range i.Store().All() {
		lines = append(lines, o.Key().Name+"="+number(o))
	}
	slices.Sort(lines)
	return lines
}

// expect compares lines with a text in which they are joined by ", ".
func expect(t *testing.T, what string, got []string, want string) {
	t.Helper()
	if text := strings.Join(got, ", "); text != want {
		t.Errorf("%s:\ngot  %s\nwant %s", what, text, want)
	}
}

// status returns the reflector's status when all goroutines are blocked.
func status(i *informer.Informer) reflector.Status {
	synctest.Wait()
	return i.Status().Reflector
}
