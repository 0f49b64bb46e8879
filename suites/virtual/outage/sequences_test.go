package outage

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/randtest"
)

var firstScript = flag.Uint64("first-script", 0, "the seed of the first random sequence of faults")

// scriptsPerGroup is large enough that the jitter of the backoffs evens out.
const scriptsPerGroup uint64 = 100

// TestSequences plays the same random faults to one informer of client-go and to
// one of Hark. Each group has its own totals, so that a gain in one cannot hide a
// loss in another.
func TestSequences(t *testing.T) {
	for _, g := range []group{
		{name: "any", faults: allFaults},
		{name: "busy", faults: lostConnections, aftermath: rejections},
		{name: "restore", faults: allFaults, hasRestore: true},
		{name: "handwritten", faults: allFaults, shape: shape{isHandwritten: true}, margin: 0.05},
	} {
		t.Run(g.name, g.compare)
	}
}

// group describes a set of scripts.
type group struct {
	name   string
	shape  shape
	faults []fault
	// aftermath, unless it is nil, has faults of which one directly follows each of
	// the others.
	aftermath []fault
	// hasRestore adds one outage to each script, which ends with a restore.
	hasRestore bool
	// margin is the share by which Hark's cache may be wrong for longer. It is for
	// a shape that backs off as client-go does, so that chance could decide.
	margin float64
}

func (g group) compare(t *testing.T) {
	first, count := *firstScript, randtest.Scaled(scriptsPerGroup)
	if seed, ok := randtest.Requested(t); ok {
		first = seed
		count = 1
	}

	var peer, hark outcome
	for seed := first; seed < first+count; seed++ {
		script := g.newScript(seed)
		ofPeer := g.play(t, seed, script, clientGo)
		ofHark := g.play(t, seed, script, harkClientGo)
		peer.add(ofPeer)
		hark.add(ofHark)

		if ofHark.wrongAtEnd > 0 && !g.hasRestore {
			t.Errorf("the cache stays wrong after %v; to repeat: %s", script, randtest.Command(t, seed))
		}
		if ofHark.wrong > ofPeer.wrong+time.Minute {
			t.Logf("seed %d %v: %v, but %v on the peer", seed, script, ofHark, ofPeer)
		}
	}
	t.Logf("in total: %v, and %v on the peer", hark, peer)

	// The totals of a few scripts are a matter of chance.
	if count < scriptsPerGroup {
		return
	}
	if hark.wrong.Seconds() > (1+g.margin)*peer.wrong.Seconds() {
		t.Error("Hark's cache is wrong for longer")
	}
	if hark.lists > peer.lists {
		t.Error("Hark sends more lists")
	}
}

// outcome has the sums of one or more scripts.
type outcome struct {
	wrong      time.Duration // for which the cache has differed from the server
	wrongAtEnd int           // scripts after which it still differs
	lists      int           // requests for a whole collection, including failed ones
}

func (o *outcome) add(more outcome) {
	o.wrong += more.wrong
	o.wrongAtEnd += more.wrongAtEnd
	o.lists += more.lists
}

func (o outcome) String() string {
	return fmt.Sprintf("wrong for %.0f s (%d at the end) with %d lists", o.wrong.Seconds(), o.wrongAtEnd, o.lists)
}

// fault is a kind of trouble that can have any length.
type fault struct {
	name    string
	lasting func(time.Duration) func(*world)
}

var (
	// After lostConnections, both sides resume their watch.
	lostConnections = []fault{{"refused", refused}, {"closed", closed}}
	// outages are the faults during which the server could be restored.
	outages = slices.Concat(lostConnections, []fault{
		{"restart", restart},
		{"timeout", timingOut},
		{"no-route", unroutable},
		injected("500", harktest.Fault{Code: 500}),
		injected("503", harktest.Fault{Code: 503}),
		injected("503,wait", harktest.Fault{Code: 503, RetryAfter: 5 * time.Second}),
	})
	rejections = []fault{rejecting(50), rejecting(70)}
	allFaults  = slices.Concat(outages, rejections, []fault{
		{"429,wait", overloaded},
		injected("429", harktest.Fault{Code: 429}),
		injected("401", harktest.Fault{Code: 401}),
		injected("403", harktest.Fault{Code: 403}),
		injected("404", harktest.Fault{Code: 404}),
		injected("410", harktest.Fault{Code: 410}),
		injected("only-lists", harktest.Fault{Verb: "watch", Code: 405}),
		injected("event-410", harktest.Fault{Verb: "watch", Code: 410, EventError: true}),
		injected("event-429", harktest.Fault{Verb: "watch", Code: 429, EventError: true}),
		injected("event-500", harktest.Fault{Verb: "watch", Code: 500, EventError: true}),
		injected("cut-event", harktest.Fault{Verb: "watch", CutEvent: true, AfterEvents: 1}),
		injected("bad-event", harktest.Fault{Verb: "watch", MalformedEvent: true, AfterEvents: 1}),
		injected("double-events", harktest.Fault{Verb: "watch", DoubleEvents: 2}),
		intercepting("lost-ping", breakBodies(errors.New("http2: client connection lost"))),
		intercepting("reset-body", breakBodies(socketError(syscall.ECONNRESET))),
	})
)

func injected(name string, f harktest.Fault) fault {
	return fault{name, func(length time.Duration) func(*world) { return failing(length, f) }}
}

func intercepting(name string, f flaky.Interceptor) fault {
	return fault{name, func(length time.Duration) func(*world) { return intercepted(length, f) }}
}

func rejecting(percent int) fault {
	return fault{fmt.Sprint("busy-", percent), func(length time.Duration) func(*world) {
		return func(w *world) { intercepted(length, w.rejectReads(percent))(w) }
	}}
}

// breakBodies lets each response fail with err after a few objects.
func breakBodies(err error) flaky.Interceptor {
	return func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		response, failure := next.RoundTrip(r)
		if failure == nil {
			broken := io.MultiReader(io.LimitReader(response.Body, 1000), iotest.ErrReader(err))
			response.Body = struct {
				io.Reader
				io.Closer
			}{broken, response.Body}
		}
		return response, failure
	}
}

// step is one part of a script.
type step struct {
	name string
	play func(*world)
}

func (s step) String() string { return s.name }

// newScript returns four faults, with calm times between them.
func (g group) newScript(seed uint64) (script []step) {
	const faults = 4
	random := rand.New(rand.NewPCG(seed, 0))
	add := func(from []fault, seconds ...time.Duration) {
		f := from[random.IntN(len(from))]
		length := seconds[random.IntN(len(seconds))] * time.Second
		script = append(script, step{fmt.Sprint(f.name, ":", length), f.lasting(length)})
	}

	restoreAt := random.IntN(faults)
	for n := range faults {
		if g.hasRestore && n == restoreAt {
			add(outages, 1, 15, 30, 60, 120)
			script = append(script, step{"restore", restoreRecentBackup})
		} else {
			add(g.faults, 1, 3, 7, 15, 30, 90)
		}

		if g.aftermath != nil {
			add(g.aftermath, 30, 90)
		}
		add([]fault{{"calm", calm}}, 0, 0, 10, 30, 130)
	}

	// Both sides get time for several of their longest pauses.
	return append(script, step{"end", calm(3 * time.Minute)})
}

func calm(length time.Duration) func(*world) { return func(*world) { time.Sleep(length) } }

// restoreRecentBackup goes back so little that the server soon passes its old
// version again. A silent watch then no longer gives the restore away.
func restoreRecentBackup(w *world) {
	w.server.Restart(harktest.RestartOptions{Renumber: true, StartVersion: w.server.Version() - 100})
}

// play runs one script. The seed also chooses the server's age and the encoding.
func (g group) play(t *testing.T, seed uint64, script []step, s side) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, g.shape, event{isOldServer: seed&1 != 0}, seed)
		config := w.config()
		if seed&2 != 0 {
			config.ContentType = runtime.ContentTypeJSON
		}

		var lists atomic.Int64
		config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if isFullList(r) {
				lists.Add(1)
			}
			// client-go repeats some requests without any pause.
			time.Sleep(100 * time.Millisecond)
			return next.RoundTrip(r)
		}))

		ctx, stop := context.WithCancel(t.Context())
		api := kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps("default")
		informer := w.newInformer(s, &corev1.ConfigMap{}, clientgo.ListWatch(api, nil))
		go informer.RunWithContext(ctx)
		go func() {
			defer stop()
			time.Sleep(10*time.Second + time.Second/2)
			for _, step := range script {
				trace(s, step)
				step.play(w)
			}
		}()

		o = w.changeAndCompare(ctx, informer.GetStore())
		o.lists = int(lists.Load())
		time.Sleep(time.Minute) // for requests that are still under way
	})
	return o
}

// changeAndCompare creates, updates and deletes ConfigMaps until ctx ends, and
// compares the store with them before each change. It never returns to an earlier
// object, because a later change would repair the loss of an event.
func (w *world) changeAndCompare(ctx context.Context, store toolscache.Store) (o outcome) {
	stamps := map[string]int{}
	for n := 0; ctx.Err() == nil; n++ {
		o.wrongAtEnd = 0
		if !maps.Equal(stampsIn(store), stamps) {
			o.wrong += changeInterval
			o.wrongAtEnd = 1
		}

		// Each object is changed three times, and most of them end with a deletion.
		number := n / 3
		object := &corev1.ConfigMap{ObjectMeta: named("default", fmt.Sprint("o", number))}
		if isLast := n%3 == 2; isLast && number%5 != 0 {
			check(w.server.Drop(object))
			delete(stamps, object.Name)
		} else {
			setStamp(object, n)
			check(w.server.Put(object))
			stamps[object.Name] = n
		}
		time.Sleep(changeInterval)
	}
	return o
}

func stampsIn(store toolscache.Store) map[string]int {
	stamps := map[string]int{}
	for _, item := range store.List() {
		object := item.(*corev1.ConfigMap)
		stamps[object.Name] = stampOf(object)
	}
	return stamps
}
