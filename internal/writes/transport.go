// Package writes tells informers of the writes of their process. It wraps the
// HTTP transport of a kube.Client, so it sees the requests of every client that
// is made from that. It sends nothing, and changes neither requests nor
// responses. See contributing/decisions/0007-responses-to-writes.md.
package writes

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Subscriber is a cache of one resource.
type Subscriber interface {
	// Resource returns the plural name of the resource. It may change.
	Resource() string
	// Current returns the state that readers get now, or nil.
	Current(watch.Key) *wire.Object
	// Apply is called after a write that has succeeded or may have, before the
	// writer gets its response. It must not block. before is the result of Current
	// from before the request was sent. It is nil if the request names no object.
	Apply(w *Write, before *wire.Object)
}

// Recorder gets the writes that are made with a context: see WithRecorder. It
// gets only those for resources that have a Subscriber.
type Recorder interface {
	// Begin is called before a request is sent. end is called after the
	// subscribers have the write. It gets nil if the server has refused the
	// request.
	Begin(*Request) (end func(*Write))
	// Writer returns the value of Write.Writer.
	Writer() any
}

// recorderKey is the context key of a Recorder.
type recorderKey struct{}

// WithRecorder returns a context whose writes are passed to r.
func WithRecorder(ctx context.Context, r Recorder) context.Context {
	return context.WithValue(ctx, recorderKey{}, r)
}

// Hub passes the writes to one server on to its subscribers. It is safe for
// concurrent use.
type Hub struct {
	host string
	// prefix is the path before /api and /apis, without a slash at its end.
	prefix string
	// hasLoggedOtherAddress is set by the first request for another host or prefix.
	hasLoggedOtherAddress atomic.Bool

	mu sync.Mutex
	// subscribers maps each API group to its subscribers. It has no empty slices.
	// A slice is replaced, never modified, so it can be read after mu is released.
	subscribers map[string][]Subscriber
}

// Install returns a new hub, and changes a configuration so that its clients
// report to it. The hub lies below the configuration's own wrappers, so it sees
// what the server really gets: a wrapper may make a request a dry run, or send it
// to another cluster.
func Install(config *rest.Config) *Hub {
	h := &Hub{subscribers: map[string][]Subscriber{}}

	// The constructor of each client returns the error of an invalid address.
	if server, _, err := rest.DefaultServerUrlFor(config); err == nil {
		h.host = server.Host
		h.prefix = strings.TrimRight(server.Path, "/")
	}

	// Config.Wrap adds on the outside, so start over with the hub, and put the
	// existing wrappers back around it.
	wrappers := config.WrapTransport
	config.WrapTransport = h.Wrap
	config.Wrap(wrappers)
	return h
}

// Subscribe passes the writes of a resource in an API group to s, in any
// version, until cancel is called. s must be comparable.
func (h *Hub) Subscribe(group string, s Subscriber) (cancel func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subscribers[group] = append(slices.Clone(h.subscribers[group]), s)

	return func() { h.unsubscribe(group, s) }
}

func (h *Hub) unsubscribe(group string, s Subscriber) {
	h.mu.Lock()
	defer h.mu.Unlock()

	isSame := func(other Subscriber) bool { return other == s }
	h.subscribers[group] = slices.DeleteFunc(slices.Clone(h.subscribers[group]), isSame)
	if len(h.subscribers[group]) == 0 {
		delete(h.subscribers, group)
	}
}

// subscribersOf returns the subscribers of a request's resource.
func (h *Hub) subscribersOf(r *Request) []Subscriber {
	h.mu.Lock()
	inGroup := h.subscribers[r.Resource.Group]
	h.mu.Unlock()

	// Resource is the subscriber's code, so it is called without the lock.
	var subscribers []Subscriber
	for _, s := range inGroup {
		if s.Resource() == r.Resource.Resource {
			subscribers = append(subscribers, s)
		}
	}
	return subscribers
}

// Wrap returns a transport that reports to the hub. It is for rest.Config.Wrap.
func (h *Hub) Wrap(next http.RoundTripper) http.RoundTripper {
	return &transport{hub: h, next: next}
}

// WrapLike returns a transport over next that reports to the same hubs as old. It
// is for a wrapper that replaces the transport below it.
func WrapLike(old, next http.RoundTripper) http.RoundTripper {
	if t, ok := old.(*transport); ok {
		return t.hub.Wrap(WrapLike(t.next, next))
	}
	return next
}

// transport reports the requests that pass through it to a hub.
type transport struct {
	hub  *Hub
	next http.RoundTripper
}

// WrappedRoundTripper lets client-go find the connections.
func (t *transport) WrappedRoundTripper() http.RoundTripper { return t.next }

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(sent *http.Request) (response *http.Response, err error) {
	defer func() { t.hub.reportSecrets(sent, response) }()

	detector, _ := sent.Context().Value(bypassKey{}).(*bypassDetector)
	if detector == nil || detector.hub != t.hub {
		return t.send(sent)
	}

	// Tell the bypassDetector that the next headers belong to a request that does
	// pass the hub. A failed request stays counted, because its headers may still
	// be written later.
	detector.passing.Add(1)
	response, err = t.send(sent)
	if err == nil {
		detector.passing.Add(-1)
	}
	return response, err
}

// send sends a request, and tells the subscribers if it is a write.
func (t *transport) send(sent *http.Request) (*http.Response, error) {
	if request := t.hub.parseRequest(sent); request != nil {
		return t.sendWrite(request, sent)
	}

	t.hub.logOtherAddress(sent)
	t.hub.reportIfSought(sent)
	return t.next.RoundTrip(sent)
}

// sendWrite sends a request that may change objects. The subscribers get the
// result before it returns, so the writer's next read sees it.
func (t *transport) sendWrite(request *Request, sent *http.Request) (*http.Response, error) {
	// Read the caches before the request is sent. Afterwards, the watch may have
	// delivered the write already, which would then seem to have changed nothing.
	subscribers := t.hub.subscribersOf(request)
	before := make(map[Subscriber]*wire.Object, len(subscribers))
	for _, s := range subscribers {
		before[s] = s.Current(request.Key)
	}

	// write stays nil if the request has changed nothing. The deferred function
	// passes its final value to the recorder.
	var write *Write
	recorder, isRecorded := sent.Context().Value(recorderKey{}).(Recorder)
	if isRecorded && len(subscribers) > 0 {
		end := recorder.Begin(request)
		defer func() { end(write) }()
	}

	response, err := t.next.RoundTrip(sent)

	// Look again, because an informer may have started meanwhile.
	subscribers = t.hub.subscribersOf(request)
	if len(subscribers) > 0 {
		write = writeOf(request, sent, response, err)
	}
	if write == nil {
		return response, err
	}
	if isRecorded {
		write.Writer = recorder.Writer()
	}

	notifySubscribers(subscribers, write, before)
	return response, err
}

// notifySubscribers passes a write to the subscribers. before holds the state
// of the object that each of them had before the request.
func notifySubscribers(subscribers []Subscriber, w *Write, before map[Subscriber]*wire.Object) {
	// Complete the write with what all caches knew, before any of them gets it.
	for _, s := range subscribers {
		w.noteEarlierState(before[s])
	}
	for _, s := range subscribers {
		s.Apply(w, before[s])
	}
}

// writeOf returns what a request has done, or nil if it is certain to have
// changed nothing.
func writeOf(r *Request, sent *http.Request, response *http.Response, err error) *Write {
	isLost := mayHaveArrived(err) || (err == nil && mayHaveBeenStored(response))
	hasSucceeded := err == nil && isSuccess(response.StatusCode)
	if !isLost && !hasSucceeded {
		return nil
	}

	// The response to a dry run looks like a real one. So a response counts only
	// if the options are known not to ask for a dry run.
	w, areOptionsKnown := newWrite(r, sent)
	switch {
	case w == nil:
		return nil
	case isLost:
		w.Effect = Lost
	case areOptionsKnown:
		w.readResponse(sent, response)
	}
	w.setNameFromRequest(sent)
	return w
}

// mayHaveBeenStored reports whether a response leaves the result of the request
// open: it is a timeout, or a server error of a proxy. Any other Status is the
// refusal of the API server, for example because of a webhook.
func mayHaveBeenStored(response *http.Response) bool {
	if response.StatusCode < http.StatusInternalServerError {
		return false
	}

	// A body that cannot be read is no Status either, and leaves the result open.
	body, _ := peekBody(response)
	encoding, raw := objectIn(body)
	var status metav1.Status
	if unmarshal(encoding, raw, &status) != nil || status.Status != metav1.StatusFailure {
		return true
	}
	return response.StatusCode == http.StatusGatewayTimeout ||
		status.Reason == metav1.StatusReasonServerTimeout
}

// mayHaveArrived reports whether a request has failed after it may have reached
// the server.
func mayHaveArrived(err error) bool {
	network, ok := errors.AsType[*net.OpError](err)
	couldNotConnect := ok && network.Op == "dial"
	return err != nil && !couldNotConnect
}

func isSuccess(code int) bool { return code >= http.StatusOK && code < http.StatusMultipleChoices }
