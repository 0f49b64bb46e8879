package outage

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/flaky"
)

// event is something that happens to a program that has been running for a while.
type event struct {
	name string
	// play returns when the program can recover. If it is nil, the start is measured.
	play func(*world)

	isOldServer  bool // without streaming lists
	stopsProgram bool // as soon as play has returned

	// shedsLoad allows Hark no more reads than the peer.
	shedsLoad bool
	// hasQuickRecovery allows Hark only half the peer's time to become current.
	hasQuickRecovery bool
}

var events = []event{
	{name: "start"},
	{name: "start,old", isOldServer: true},
	{name: "idle", play: func(*world) { time.Sleep(40 * time.Minute) }},
	{name: "cut", play: func(w *world) { w.server.Restart(harktest.RestartOptions{}) }},
	{name: "refused-1s", play: refused(time.Second)},
	{name: "refused-5s", play: refused(5 * time.Second)},
	{name: "refused-30s", play: refused(30 * time.Second)},
	{name: "refused-10m", play: refused(10 * time.Minute)},
	{name: "restart-5s", play: restart(5 * time.Second)},
	{name: "restart-30s", play: restart(30 * time.Second), hasQuickRecovery: true},
	{name: "restart-1s,old", play: restart(time.Second), isOldServer: true},
	{name: "restart-5s,old", play: restart(5 * time.Second), isOldServer: true},
	{name: "restart-12s,old", play: restart(12 * time.Second), isOldServer: true},
	{name: "restart-30s,old", play: restart(30 * time.Second), isOldServer: true},
	{name: "restart-5s,429", play: restartAndFillCaches},
	{name: "reset-30s", play: failing(30*time.Second, harktest.Fault{Refuse: true})},
	{name: "403-3s", play: failing(3*time.Second, harktest.Fault{Code: 403})},
	{name: "503-5s", play: failing(5*time.Second, harktest.Fault{Code: 503})},
	{name: "503-1m", play: failing(time.Minute, harktest.Fault{Code: 503})},
	{name: "401-1m", play: failing(time.Minute, harktest.Fault{Code: 401})},
	{name: "429-10s", play: overloaded(10 * time.Second), shedsLoad: true},
	{name: "429-1m", play: overloaded(time.Minute), shedsLoad: true},
	{name: "429-4m", play: overloaded(4 * time.Minute), shedsLoad: true},
	{name: "refused-1s,busy-50", play: thenBusy(refused(time.Second), 50)},
	{name: "refused-1s,busy-70", play: thenBusy(refused(time.Second), 70)},
	{name: "refused-5m,busy-70", play: thenBusy(refused(5*time.Minute), 70)},
	{name: "restart-5s,busy-50", play: thenBusy(restart(5*time.Second), 50)},
	{name: "one-kind-500", play: failing(5*time.Minute, harktest.Fault{Resource: "quiet4s", Code: 500})},
	{name: "lease-500", play: failing(20*time.Second, harktest.Fault{Resource: "leases", Code: 500})},
	{name: "restore,refused", play: thenRestored(refused(30 * time.Second)), hasQuickRecovery: true},
	{name: "restore,closed", play: thenRestored(closed(30 * time.Second)), hasQuickRecovery: true},
	{name: "restore,timeout", play: thenRestored(timingOut(time.Minute)), hasQuickRecovery: true},
	{name: "restore,black-hole", play: thenRestored(blackHole)},
	{name: "restore,no-route", play: thenRestored(unroutable(30 * time.Second))},
	{name: "restore,503", play: thenRestored(failing(30*time.Second, harktest.Fault{Code: 503}))},
	{name: "410", play: expire},
	{name: "410,old", play: expire, isOldServer: true},
	{name: "rolling", play: rollingRestart},
	{name: "black-hole", play: blackHole},
	{name: "late-watches", play: lateWatches},
	{name: "slow-lists", play: slowLists},
	{name: "slow-lists,old", play: slowLists, isOldServer: true},
	{name: "write-timeouts", play: writeTimeouts},
	{name: "mass-deletion", play: massDeletion},
	{name: "stop-refused", stopsProgram: true, play: func(w *world) {
		w.server.GoDown()
		time.Sleep(5 * time.Second)
	}},
	{name: "stop-relisting", stopsProgram: true, isOldServer: true, play: func(w *world) {
		expire(w)
		time.Sleep(3 * time.Second)
	}},
}

// refused keeps the server's history, as when a proxy in front of it restarts.
func refused(length time.Duration) func(*world) {
	return func(w *world) {
		up := w.server.GoDown()
		time.Sleep(length)
		check(up())
	}
}

// restart loses the history, as the watch cache of a real server does.
func restart(length time.Duration) func(*world) {
	return func(w *world) {
		up := w.server.GoDown()
		time.Sleep(length)
		w.server.Compact()
		check(up())
	}
}

// restartAndFillCaches ends with a few seconds in which reads are turned away.
func restartAndFillCaches(w *world) {
	restart(5 * time.Second)(w)
	overloaded(2 * time.Second)(w)
}

// closed is a load balancer that accepts connections, but has no server for them.
func closed(length time.Duration) func(*world) { return unreachable(length, 0, io.EOF) }

// timingOut is a network that drops all packets.
func timingOut(length time.Duration) func(*world) {
	return unreachable(length, 30*time.Second, socketError(os.ErrDeadlineExceeded))
}

// unroutable is a machine that is switched off.
func unroutable(length time.Duration) func(*world) {
	return unreachable(length, time.Second, socketError(syscall.EHOSTUNREACH))
}

func socketError(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }

// unreachable ends all watches, and lets each request fail with err after a delay.
func unreachable(length, delay time.Duration, err error) func(*world) {
	return intercepted(length, func(_ http.RoundTripper, r *http.Request) (*http.Response, error) {
		if canceled := sleep.For(r.Context(), delay); canceled != nil {
			return nil, canceled
		}
		return nil, err
	})
}

// intercepted ends all watches, and passes the requests to f for some time.
func intercepted(length time.Duration, f flaky.Interceptor) func(*world) {
	return func(w *world) { w.during(length, f, func(w *world) { w.server.CloseWatches() }) }
}

// thenRestored ends an outage with a server that is back at far lower versions.
func thenRestored(outage func(*world)) func(*world) {
	return func(w *world) {
		outage(w)
		w.server.Restart(harktest.RestartOptions{Renumber: true})
	}
}

// thenBusy ends an outage with a server that stays busy for the rest of the run.
func thenBusy(outage func(*world), percent int) func(*world) {
	return func(w *world) {
		outage(w)
		w.locked(func() { w.intercept = w.rejectReads(percent) })
	}
}

// rejectReads answers some reads with 429, at random. It spares the Lease and the
// writes, so that their delays are the work of the informers and not of chance.
func (w *world) rejectReads(percent int) flaky.Interceptor {
	return func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		isRead := r.Method == http.MethodGet && !isLease(r)
		var isUnlucky bool
		w.locked(func() { isUnlucky = w.random.IntN(100) < percent })
		if isRead && isUnlucky {
			return flaky.Throttle(r), nil
		}
		return next.RoundTrip(r)
	}
}

// failing ends all watches, and lets requests fail for some time.
func failing(length time.Duration, faults ...harktest.Fault) func(*world) {
	return func(w *world) {
		for _, f := range faults {
			defer w.server.Inject(f)()
		}
		w.server.CloseWatches()
		time.Sleep(length)
	}
}

// overloaded refuses only reads, as a server does while it fills its caches.
func overloaded(length time.Duration) func(*world) {
	return failing(length,
		harktest.Fault{Verb: "list", Code: 429, RetryAfter: time.Second},
		harktest.Fault{Verb: "watch", Code: 429, RetryAfter: time.Second})
}

// expire ends all watches, and forgets the versions from which they would resume.
func expire(w *world) {
	w.stamp(&corev1.Namespace{ObjectMeta: named("", "default")}, int(w.server.Version()))
	w.server.Compact()
	w.server.CloseWatches()
}

// during calls begin, and passes all requests to f until length after its return.
func (w *world) during(length time.Duration, f flaky.Interceptor, begin func(*world)) {
	w.locked(func() { w.intercept = f })
	begin(w)
	time.Sleep(length)
	w.locked(func() { w.intercept = nil })
}

// versionTooLarge is the answer of a server whose cache has not reached a version.
const versionTooLarge = `{"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 504,
	"reason": "Timeout", "details": {"causes": [{"reason": "ResourceVersionTooLarge"}]}}`

// rollingRestart moves the program to another server three times. The cache of
// the second one lags.
func rollingRestart(w *world) {
	refused(time.Second)(w)
	time.Sleep(time.Minute)

	lift := w.server.Inject(harktest.Fault{EventDelay: 10 * time.Second})
	w.during(10*time.Second, func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if !isList(r) {
			return next.RoundTrip(r)
		}
		time.Sleep(3 * time.Second)
		return flaky.Respond(r, http.StatusGatewayTimeout, versionTooLarge), nil
	}, restart(time.Second))
	lift()
	time.Sleep(time.Minute)

	restart(time.Second)(w)
}

// blackHole answers nothing for three minutes. Connections break after 45 s, as
// they do by client-go's pings.
func blackHole(w *world) {
	defer w.server.Inject(harktest.Fault{EventDelay: time.Hour})()
	defer w.server.Inject(harktest.Fault{Delay: time.Hour})()
	for range 4 {
		time.Sleep(45 * time.Second)
		w.server.Restart(harktest.RestartOptions{})
	}
}

// lateWatches holds back all events and bookmarks, while other requests work.
func lateWatches(w *world) {
	defer w.server.Inject(harktest.Fault{EventDelay: time.Hour})()
	time.Sleep(6 * time.Minute)
}

func slowLists(w *world) {
	w.during(time.Minute, func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if isList(r) {
			time.Sleep(20 * time.Second)
		}
		return next.RoundTrip(r)
	}, restart(time.Second))
}

// writeTimeouts is a webhook that does not answer.
func writeTimeouts(w *world) {
	for _, verb := range []string{"create", "update", "delete"} {
		defer w.server.Inject(harktest.Fault{Verb: verb, Resource: "secrets", Code: 504, Delay: 10 * time.Second})()
	}
	time.Sleep(2 * time.Minute)
}

func massDeletion(w *world) {
	var objects []harktest.Object
	for n := range 5000 {
		namespace := w.namespaces[n%len(w.namespaces)]
		objects = append(objects, &corev1.ConfigMap{ObjectMeta: named(namespace, fmt.Sprint("m", n))})
	}
	check(w.server.Put(objects...))
	time.Sleep(10 * time.Second)
	check(w.server.Drop(objects...))
}
