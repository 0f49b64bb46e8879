package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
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
	// throttlePause is the Retry-After of a throttled request.
	throttlePause = time.Second
)

var errCutOff = errors.New("the replica is cut off")

// link is the connection of one replica to the server. The kind "" means all requests.
type link struct {
	mu     sync.Mutex
	faults map[[2]string]time.Time // the ends, by fault and kind
	open   map[*body]time.Time     // the responses, and until when they are frozen
}

func newLink() *link { return &link{faults: map[[2]string]time.Time{}, open: map[*body]time.Time{}} }

func (l *link) inject(fault, kind string, length time.Duration) {
	l.mu.Lock()
	l.faults[[2]string{fault, kind}] = time.Now().Add(length)
	l.mu.Unlock()
	switch fault {
	case refused, broken, forbidden, missing:
		l.cut(kind)
	case silent:
		l.freeze(kind, length)
	}
}

// remaining returns how long a fault will last.
func (l *link) remaining(fault, kind string) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(0, time.Until(l.faults[[2]string{fault, kind}]))
}

func (l *link) isCutOff() bool { return l.remaining(refused, "")+l.remaining(silent, "") > 0 }

// cut breaks the open responses.
func (l *link) cut(kind string) { l.eachOpen(kind, func(b *body) { b.cancel() }) }

// freeze holds back the data of the open responses. New requests work.
func (l *link) freeze(kind string, length time.Duration) {
	l.eachOpen(kind, func(b *body) { l.open[b] = time.Now().Add(length) })
}

// freezeIf is like freeze for some responses.
func (l *link) freezeIf(kind string, length time.Duration, matches func(*body) bool) {
	l.eachOpen(kind, func(b *body) {
		if matches(b) {
			l.open[b] = time.Now().Add(length)
		}
	})
}

// countOpen returns the number of open responses.
func (l *link) countOpen(kind string) (n int) {
	l.eachOpen(kind, func(*body) { n++ })
	return n
}

func (l *link) eachOpen(kind string, f func(*body)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for b := range l.open {
		if kind == "" || b.kind == kind {
			f(b)
		}
	}
}

func (l *link) wrap(next http.RoundTripper) http.RoundTripper { return transport{l, next} }

type transport struct {
	*link
	next http.RoundTripper
}

// WrappedRoundTripper lets the client close its idle connections.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	kind, delay := path.Base(r.URL.Path), t.remaining(silent, "")
	if t.remaining(slow, "") > 0 {
		delay += slowDelay
	}
	switch err := sleep(r.Context(), delay); {
	case err != nil:
		return nil, err
	case t.isCutOff():
		return nil, errCutOff
	case t.remaining(throttled, "") > 0 && isHarksOwn(r):
		response := refusal(r, http.StatusTooManyRequests, "TooManyRequests")
		response.Header.Set("Retry-After", fmt.Sprint(throttlePause.Seconds()))
		return response, nil
	case t.remaining(broken, kind) > 0:
		return refusal(r, http.StatusInternalServerError, "InternalError"), nil
	case t.remaining(forbidden, kind) > 0:
		return refusal(r, http.StatusForbidden, "Forbidden"), nil
	case t.remaining(missing, kind) > 0:
		return refusal(r, http.StatusNotFound, "NotFound"), nil
	}
	ctx, cancel := context.WithCancel(r.Context())
	_, namespace := targetOf(r)
	b := &body{link: t.link, kind: kind, namespace: namespace, selector: r.URL.Query().Get("labelSelector"),
		cancel: cancel, sleep: func(d time.Duration) error { return sleep(ctx, d) }}
	t.mu.Lock()
	t.open[b] = time.Time{}
	t.mu.Unlock()
	context.AfterFunc(ctx, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.open, b)
	})
	response, err := t.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel()
		return nil, err
	}
	b.source, response.Body = response.Body, b
	return response, nil
}

func refusal(r *http.Request, code int, reason string) *http.Response {
	status := fmt.Sprintf(`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":%q,"message":"refused","code":%d}`, reason, code)
	return &http.Response{StatusCode: code, Request: r,
		Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(status))}
}

// body is the body of a response.
type body struct {
	link      *link
	kind      string
	namespace string
	selector  string
	source    io.ReadCloser
	cancel    func()
	sleep     func(time.Duration) error // fails after cancel
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.source.Read(p)
	b.link.mu.Lock()
	delay := time.Until(b.link.open[b])
	b.link.mu.Unlock()
	if b.sleep(max(delay, min(lagDelay, b.link.remaining(lagging, b.kind)))) != nil {
		return 0, io.ErrUnexpectedEOF
	}
	return n, err
}

func (b *body) Close() error {
	b.cancel()
	return b.source.Close()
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
