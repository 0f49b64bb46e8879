package dropin_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
)

// busyWorld has a server that rejects some requests, and counts the tokens that
// the informer takes.
type busyWorld struct {
	*contract.World
	flowcontrol.RateLimiter

	toReject, tokens atomic.Int32
	tokenWait        atomic.Int64 // the time.Duration that each token takes
}

func (w *busyWorld) Wait(ctx context.Context) error {
	w.tokens.Add(1)
	return sleep.For(ctx, time.Duration(w.tokenWait.Load()))
}

func startBusyWorld(t *testing.T, retryAfter string) *busyWorld {
	w := &busyWorld{
		World:       contract.NewWorld(t, contract.Plain[0], contract.Hark),
		RateLimiter: flowcontrol.NewFakeAlwaysRateLimiter(),
	}

	config := w.Server.Config()
	config.RateLimiter = w
	config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if w.toReject.Add(-1) < 0 {
			return next.RoundTrip(r)
		}
		response := flaky.Throttle(r)
		response.Header.Set("Retry-After", retryAfter)
		return response, nil
	}))
	reconnect(w.World, config)

	w.Start()
	time.Sleep(time.Minute)
	return w
}

func refuseConnections(w *contract.World, length time.Duration) {
	up := w.Server.GoDown()
	time.Sleep(length)
	rig.Must(w, up())
}

func TestInformer_retriesRejectedWatchesPromptlyAfterAnOutage(t *testing.T) {
	for name, test := range map[string]struct {
		outage, limit time.Duration
		retryAfter    string
		checks        int32
	}{
		"brief":         {time.Second, 10 * time.Second, "1", 0},
		"Retry-After 0": {time.Second, 10 * time.Second, "0", 0},
		"long":          {5 * time.Minute, 46 * time.Second, "1", 1},
	} {
		contract.RunInBubble(t, name, func(t *testing.T) {
			w := startBusyWorld(t, test.retryAfter)
			refuseConnections(w.World, test.outage)
			w.toReject.Store(8)
			rig.Must(t, w.Server.Put(contract.Object("a=1")))

			rig.Settle(test.limit)
			contract.Expect(t, "[a=1]", w.Cached())
			rig.WantEqual(t, w.tokens.Load(), test.checks)
		})
	}
}

// Otherwise one outage would exempt the retries from the rate limit forever.
func TestInformer_leavesRetriesToClientGoOnceAWatchHasWorked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startBusyWorld(t, "1")
		refuseConnections(w.World, time.Second)
		time.Sleep(time.Minute)

		w.toReject.Store(3)
		w.Server.CloseWatches()
		rig.Settle(10 * time.Second)
		contract.Expect(t, "3", w.tokens.Load())
	})
}

// A watch that gave up meanwhile would lose its place in the rate limiter's queue.
func TestInformer_letsTheRetryOfAWatchWaitForItsTokenWithoutATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := startBusyWorld(t, "1")
		w.tokenWait.Store(int64(5 * time.Minute))
		w.toReject.Store(1)
		w.Server.ForgetRequests()
		w.Server.CloseWatches()

		rig.Settle(5 * time.Minute)
		contract.Expect(t, "0", len(w.Server.Requests()))

		rig.Must(t, w.Server.Put(contract.Object("a=1")))
		rig.Settle(5 * time.Second)
		contract.Expect(t, "[a=1] 1", w.Cached(), w.tokens.Load())
	})
}

// Some watch error handlers end the process.
func TestWatchErrorHandler_isNotCalledForAWatchThatGetsNoAnswer(t *testing.T) {
	for name, failure := range map[string]error{
		"closed":  io.EOF,
		"reset":   errors.New("read tcp: connection reset by peer"), // client-go goes by the text
		"timeout": os.ErrDeadlineExceeded,
	} {
		backends := []contract.Backend{{Title: name}}
		contract.OnBoth(t, backends, func(w *contract.World) {
			var toFail atomic.Int32
			config := w.Server.Config()
			config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
				if r.URL.Query().Has("watch") && toFail.Add(-1) >= 0 {
					return nil, failure
				}
				return next.RoundTrip(r)
			}))
			reconnect(w, config)

			var reported contract.Record
			rig.Must(w, w.Informer.SetWatchErrorHandler(func(_ *cache.Reflector, err error) {
				reported.Add("%v", err)
			}))
			w.Start()
			time.Sleep(time.Minute)

			toFail.Store(3)
			w.Server.CloseWatches()
			synctest.Wait()
			rig.Must(w, w.Server.Put(contract.Object("a=1")))

			rig.Settle(time.Minute)
			contract.Expect(w, "[a=1] []", w.Cached(), reported.Take())
		})
	}
}
