package simulation

import (
	"context"
	"errors"
	"net/http"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/testing/flaky"
)

// The faults of a link. The last four affect one kind.
const (
	refused   = "refused"   // requests fail at once
	silent    = "silent"    // requests get no response
	slow      = "slow"      // requests take slowDelay
	throttled = "throttled" // requests that Hark makes up for objects get 429; open watches go on
	broken    = "broken"    // requests get 500
	lagging   = "lagging"   // each read of a response takes lagDelay
	forbidden = "forbidden" // requests get 403
	missing   = "missing"   // requests get 404

	slowDelay = 2500 * time.Millisecond
	lagDelay  = 700 * time.Millisecond
)

var errCutOff = errors.New("the replica is cut off")

// faultTable has the times at which faults end.
type faultTable struct {
	ends sync.Map // by fault, kind and namespace
}

func (f *faultTable) set(fault, kind, namespace string, length time.Duration) {
	f.ends.Store([3]string{fault, kind, namespace}, time.Now().Add(length))
}

// remaining returns how long a fault will last.
func (f *faultTable) remaining(fault, kind, namespace string) time.Duration {
	end, isSet := f.ends.Load([3]string{fault, kind, namespace})
	if !isSet {
		return 0
	}
	return max(0, time.Until(end.(time.Time)))
}

// link is the connection of one replica to the server. The kind "" means all requests.
type link struct {
	network *flaky.Network
	faults  *faultTable
	// isClosed is set when the process has ended.
	isClosed atomic.Bool
}

func newLink() *link {
	return &link{network: flaky.New(flaky.Options{CancelWrites: true}), faults: new(faultTable)}
}

// close breaks the open responses, and refuses all further requests.
func (l *link) close() {
	l.isClosed.Store(true)
	l.cut("")
}

// reopen returns the link of a restarted process, which has the same faults.
func (l *link) reopen() *link {
	next := newLink()
	next.faults = l.faults
	return next
}

func (l *link) inject(fault, kind string, length time.Duration) {
	l.faults.set(fault, kind, "", length)
	switch fault {
	case refused, broken, forbidden, missing:
		l.cut(kind)
	case silent:
		l.freeze(kind, length)
	}
}

func (l *link) remaining(fault, kind string) time.Duration {
	return l.faults.remaining(fault, kind, "")
}

func (l *link) streams(kind string) []*flaky.Stream {
	return slices.DeleteFunc(l.network.Streams(), func(s *flaky.Stream) bool {
		return kind != "" && path.Base(s.URL.Path) != kind
	})
}

// streamsIn returns the streams of a kind for one namespace. "" selects those for all namespaces.
func (l *link) streamsIn(kind, namespace string) []*flaky.Stream {
	return slices.DeleteFunc(l.streams(kind), func(s *flaky.Stream) bool {
		_, target := targetOf(s.Request)
		return target != namespace
	})
}

// cut breaks the open responses.
func (l *link) cut(kind string) {
	for _, stream := range l.streams(kind) {
		stream.Break()
	}
}

// freeze holds back the data of the open responses. New requests work.
func (l *link) freeze(kind string, length time.Duration) {
	for _, stream := range l.streams(kind) {
		stream.Freeze(length)
	}
}

func (l *link) connect(config *rest.Config) {
	flaky.Install(config, flaky.Intercept(l.delayReads))
	flaky.Install(config, l.network.Wrap)
	flaky.Install(config, flaky.Intercept(l.admit))
}

func (l *link) admit(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	kind, delay := path.Base(r.URL.Path), l.remaining(silent, "")
	if l.remaining(slow, "") > 0 {
		delay += slowDelay
	}

	switch err := sleep(r.Context(), delay); {
	case err != nil:
		return nil, err
	case l.isClosed.Load(), l.remaining(refused, "") > 0, l.remaining(silent, "") > 0:
		return nil, errCutOff
	case l.remaining(throttled, "") > 0 && isHarksOwn(r):
		return flaky.Throttle(r), nil
	case l.remaining(broken, kind) > 0:
		return flaky.Refuse(r, http.StatusInternalServerError, "InternalError"), nil
	case l.remaining(forbidden, kind) > 0:
		return flaky.Refuse(r, http.StatusForbidden, "Forbidden"), nil
	case l.remaining(missing, kind) > 0:
		return flaky.Refuse(r, http.StatusNotFound, "NotFound"), nil
	}
	return next.RoundTrip(r)
}

func (l *link) delayReads(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	response, err := next.RoundTrip(r)
	if err == nil {
		flaky.OnRead(response, func(int) {
			// If the request is canceled, the network reports that.
			_ = sleep(r.Context(), min(lagDelay, l.remaining(lagging, path.Base(r.URL.Path))))
		})
	}
	return response, err
}

func sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
