package outage

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
)

// shape describes a program. It watches ConfigMaps, their Secrets and some
// custom kinds, either in the whole cluster or in each of several namespaces.
type shape struct {
	name       string
	habits     []habit // one for each custom kind
	siblings   int     // further controllers of a hark.Manager, which share the informers and write nothing
	namespaces int     // 0 means the whole cluster
	qps        float32
	burst      int
	isStandby  bool // another process holds the Lease

	// sharesLimiter sets rest.Config.RateLimiter, so that all clients of
	// controller-runtime wait for one limiter. Those of client-go always do.
	sharesLimiter bool
	// isHandwritten gives the informers of clientgo a plain cache.ListWatch.
	isHandwritten bool

	// short and usual are patterns for the events to play with and without -short.
	short, usual string
	// skips is a pattern for the sides on which the shape would show nothing new.
	skips string
}

// informers returns the number of watches that the program keeps open.
func (s shape) informers() int { return (2 + len(s.habits)) * max(s.namespaces, 1) }

// informersOf returns how many of those are for kinds with a habit.
func (s shape) informersOf(wanted habit) (n int) {
	for _, h := range s.habits {
		if h == wanted {
			n += max(s.namespaces, 1)
		}
	}
	return n
}

// habit says how a custom kind behaves. It is also the start of the kind's name.
type habit string

const (
	busy      habit = "Busy"
	quiet     habit = "Quiet"
	unmarked  habit = "Unmarked" // has no bookmarks and no streaming lists
	missing   habit = "Missing"
	forbidden habit = "Forbidden"
)

type kind struct {
	schema.GroupVersionKind
	habit habit
}

// mixed returns the habits of n kinds, most of which are quiet.
func mixed(n int) []habit {
	habits := []habit{unmarked, missing, forbidden}
	for len(habits) < n {
		habits = append(habits, busy, quiet, quiet)
	}
	return habits[:n]
}

func (k kind) works() bool { return k.habit != missing && k.habit != forbidden }

func (k kind) resource() schema.GroupVersionResource {
	return k.GroupVersion().WithResource(strings.ToLower(k.Kind) + "s")
}

func (k kind) object(namespace, name string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	o.SetGroupVersionKind(k.GroupVersionKind)
	o.SetNamespace(namespace)
	o.SetName(name)
	return o
}

const (
	parents        = 10 // ConfigMaps that keep changing
	objectsPerKind = 5
	changeInterval = 2 * time.Second
	latency        = 5 * time.Millisecond
)

// world is a server, a user who keeps changing objects, and the network
// between the server and the program, which takes most measurements.
type world struct {
	shape
	server     *harktest.Server
	transport  http.RoundTripper
	kinds      []kind
	namespaces []string

	mu        sync.Mutex
	random    *rand.Rand
	result    result
	intercept flaky.Interceptor // nil unless an event decides the fate of requests
	renewedAt time.Time
	changes   map[int]time.Time // not yet reconciled, by their numbers
	isHealed  bool              // the event is over
}

func newWorld(t *testing.T, s shape, e event, seed uint64) *world {
	w := &world{shape: s, random: rand.New(rand.NewPCG(seed, 1)), changes: map[int]time.Time{}}
	w.server = harktest.StartWith(t, harktest.Options{
		InMemory: true, NoStreamingLists: e.isOldServer, RequestLimit: 1, StartVersion: 100_000,
	})
	w.transport = flaky.Intercept(serveUnmarkedKinds)(must.Get(rest.TransportFor(w.server.Config())))

	for n := range max(s.namespaces, 1) {
		w.namespaces = append(w.namespaces, fmt.Sprint("team-", n))
		check(w.server.Preload(&corev1.Secret{ObjectMeta: named(w.namespaces[n], "o0")}))
	}
	for n := range parents {
		check(w.server.Preload(w.parent(n)))
	}

	for n, h := range s.habits {
		k := kind{schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: fmt.Sprint(h, n)}, h}
		if h == missing {
			k.Group = "missing.example.com"
		}
		w.kinds = append(w.kinds, k)
		if h == missing {
			continue
		}

		check(w.server.Register(harktest.Kind{GroupVersionKind: k.GroupVersionKind}))
		for i := range objectsPerKind {
			check(w.server.Preload(k.object(w.namespaces[0], fmt.Sprint("o", i))))
		}
		if k.habit == forbidden {
			w.server.Inject(harktest.Fault{Resource: k.resource().Resource, Code: http.StatusForbidden})
		}
	}
	return w
}

// watched returns the namespaces that get informers of their own.
func (w *world) watched() []string {
	if w.shape.namespaces == 0 {
		return []string{metav1.NamespaceAll}
	}
	return w.namespaces
}

func (w *world) config() *rest.Config {
	config := &rest.Config{Host: w.server.URL(), Transport: w, QPS: w.qps, Burst: w.burst}
	if w.sharesLimiter {
		config.RateLimiter = flowcontrol.NewTokenBucketRateLimiter(w.qps, w.burst)
	}
	return config
}

// parent returns the ConfigMap of change number n.
func (w *world) parent(n int) *corev1.ConfigMap {
	i := n % parents
	return &corev1.ConfigMap{ObjectMeta: named(w.namespaces[i*len(w.namespaces)/parents], fmt.Sprint("p", i))}
}

// keepChanging plays the user, who reaches the server even when the program cannot.
func (w *world) keepChanging(ctx context.Context) {
	for n := 1; ctx.Err() == nil; n++ {
		w.locked(func() {
			if w.isHealed && !w.isStandby {
				w.changes[n] = time.Now()
			}
		})

		w.stamp(w.parent(n), n)
		if len(w.kinds) > 0 {
			if k := w.kinds[n%len(w.kinds)]; k.habit == busy {
				w.stamp(k.object(w.namespaces[0], "o1"), n)
			}
		}

		if w.isStandby {
			check(w.server.Put(&coordinationv1.Lease{
				ObjectMeta: named("default", "leader"),
				Spec: coordinationv1.LeaseSpec{
					HolderIdentity: new("b"), LeaseDurationSeconds: new(int32(15)), RenewTime: new(metav1.NowMicro()),
				},
			}))
		}
		time.Sleep(changeInterval)
	}
}

// noteReconciled records that the program has dealt with change n, and thereby
// with all earlier changes of the same parent.
func (w *world) noteReconciled(n int) {
	w.locked(func() {
		for earlier, at := range w.changes {
			if earlier <= n && earlier%parents == n%parents {
				w.result.reaction = max(w.result.reaction, time.Since(at))
				delete(w.changes, earlier)
			}
		}
	})
}

// markers returns one object of each kind and namespace that is not quiet.
func (w *world) markers() (markers []harktest.Object) {
	for n := 0; n < len(w.namespaces); n += 3 {
		markers = append(markers, &corev1.Secret{ObjectMeta: named(w.namespaces[n], "o0")})
	}
	for _, k := range w.kinds {
		if k.habit == busy || k.habit == unmarked {
			markers = append(markers, k.object(w.namespaces[0], "o0"))
		}
	}
	return markers
}

func (w *world) stamp(o harktest.Object, n int) {
	check(w.server.Change(context.Background(), o, func() { setStamp(o, n) }))
}

func setStamp(o metav1.Object, n int) { o.SetAnnotations(map[string]string{"stamp": strconv.Itoa(n)}) }

func stampOf(o metav1.Object) int {
	n, _ := strconv.Atoi(o.GetAnnotations()["stamp"]) // 0 without a stamp
	return n
}

// sentKey is the context key of a function that is called when a request has
// passed the client's rate limiter.
type sentKey struct{}

// timed returns the context for one write, whose wait is measured.
func (w *world) timed(ctx context.Context) context.Context {
	began := time.Now()
	return context.WithValue(ctx, sentKey{}, sync.OnceFunc(func() {
		w.locked(func() { w.result.writeWait = max(w.result.writeWait, time.Since(began)) })
	}))
}

// RoundTrip carries and counts all requests of the program.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	if sent, ok := r.Context().Value(sentKey{}).(func()); ok {
		sent()
	}

	time.Sleep(latency)
	response, err := w.send(r)
	if err != nil {
		trace(r.Method, r.URL, err)
		return nil, err
	}
	trace(r.Method, r.URL, response.StatusCode)

	w.mu.Lock()
	defer w.mu.Unlock()
	isOK := response.StatusCode < http.StatusMultipleChoices
	switch query := r.URL.Query(); {
	case isLease(r):
		if isOK && r.Method != http.MethodGet {
			w.noteRenewal()
		}
	case r.Method == http.MethodGet:
		w.result.reads++
		if isOK && isFullList(r) {
			w.result.lists++
		}
		if isList(r) || query.Has("watch") {
			flaky.OnRead(response, func(size int) { w.locked(func() { w.result.bytes += size }) })
		}
	}
	return response, nil
}

// noteRenewal records the time since the last renewal. The caller holds w.mu.
func (w *world) noteRenewal() {
	if !w.renewedAt.IsZero() {
		w.result.leaseGap = max(w.result.leaseGap, time.Since(w.renewedAt))
	}
	w.renewedAt = time.Now()
}

func (w *world) send(r *http.Request) (*http.Response, error) {
	w.mu.Lock()
	intercept := w.intercept
	w.mu.Unlock()

	if intercept != nil {
		return intercept(w.transport, r)
	}
	return w.transport.RoundTrip(r)
}

// serveUnmarkedKinds takes bookmarks and streaming lists away from these kinds.
func serveUnmarkedKinds(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	if query := r.URL.Query(); strings.Contains(r.URL.Path, "/unmarked") {
		if query.Has("sendInitialEvents") {
			return flaky.Refuse(r, http.StatusUnprocessableEntity, metav1.StatusReasonInvalid), nil
		}
		query.Del("allowWatchBookmarks")
		r = r.Clone(r.Context())
		r.URL.RawQuery = query.Encode()
	}
	return next.RoundTrip(r)
}

func isLease(r *http.Request) bool { return strings.HasSuffix(flaky.ClassOf(r), " leases") }

// isList reports whether a request is a list of an informer, streaming or not.
func isList(r *http.Request) bool {
	class := flaky.ClassOf(r)
	if class == flaky.Discovery || isLease(r) {
		return false
	}
	return strings.HasPrefix(class, "GET ") || r.URL.Query().Has("sendInitialEvents")
}

// isFullList is like isList, but leaves out checks and lists of a single name.
func isFullList(r *http.Request) bool {
	query := r.URL.Query()
	isNarrow := query.Get("limit") == "1" || query.Has("fieldSelector")
	return isList(r) && !isNarrow
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func named(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

func keyOf(o metav1.Object) types.NamespacedName {
	return types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}
}

func check(err error) { utilruntime.Must(err) }
