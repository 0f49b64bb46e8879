// Package flaky simulates a bad network between one client and its server,
// which may be a real one. A [Network] delays, loses, freezes and breaks
// messages. An [Interceptor] lets a test choose the fate of single requests.
//
// For a fault of the server, which all clients see, use harktest.Fault.
package flaky

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/support/sleep"
)

// Options configures a Network. The zero value causes no faults.
type Options struct {
	// Seed seeds the random delays and losses.
	Seed uint64
	// Delay is the upper bound of a random delay. It applies to each request, to
	// the response to a write, and to every Read of the body of a Stream.
	Delay time.Duration
	// Loss is roughly the share of writes, from 0 to 1, for which the client gets
	// no response. About half of those never reach the server. The others take
	// effect, and only their response is lost.
	Loss float64
	// CancelWrites makes the network treat a write as it does a read. The write is
	// then canceled together with its context, and Loss does not apply to it.
	CancelWrites bool
	// WatchLag, if set, is called for each piece of data that a watch receives,
	// and returns how long to hold it back.
	WatchLag func() time.Duration
}

// Network connects one client to its server. It is safe for concurrent use.
//
// It treats reads and writes differently, unless Options.CancelWrites is set. A
// read (a GET request) is a [Stream], which ends when the client gives up. A
// write (any other request) travels on by itself, as it would on a real
// network, so it may take effect after the client has seen an error.
type Network struct {
	options Options
	writes  sync.WaitGroup // counts the calls of deliver that are running

	mu      sync.Mutex // guards the fields below
	rng     *rand.Rand
	working chan struct{} // Cut replaces it with an open channel, and heal closes that
	streams []*Stream     // the open streams, oldest first
}

// New returns a network that is not cut. Use Wrap to send requests through it.
func New(o Options) *Network {
	n := &Network{options: o, rng: rand.New(rand.NewPCG(o.Seed, 0)), working: make(chan struct{})}
	close(n.working)
	return n
}

// Cut holds back requests and the data of responses until heal is called. A
// message that is already waiting out its Delay still arrives.
//
// Cuts do not nest: a message waits only for the cut that was the newest when
// the message set out. heal may be called more than once.
func (n *Network) Cut() (heal func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	cut := make(chan struct{})
	n.working = cut
	return sync.OnceFunc(func() { close(cut) })
}

// Wait waits until the writes that are under way have been answered, including
// those that the client has given up on. Call it when the network is not cut
// and the client sends nothing. With Options.CancelWrites it returns at once.
func (n *Network) Wait() { n.writes.Wait() }

// Streams returns the open streams.
func (n *Network) Streams() []*Stream {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.streams)
}

// Wrap returns a transport that reaches next through the network. Pass the
// method to Install or rest.Config.Wrap.
func (n *Network) Wrap(next http.RoundTripper) http.RoundTripper {
	return transport{intercept: n.roundTrip, next: next}
}

// waitForTransit takes as long as one message: it waits until the network
// works, and then for a random delay. It fails only if ctx ends.
func (n *Network) waitForTransit(ctx context.Context) error {
	n.mu.Lock()
	working := n.working
	delay := time.Duration(0)
	if n.options.Delay > 0 {
		delay = time.Duration(n.rng.Int64N(int64(n.options.Delay)))
	}
	n.mu.Unlock()

	select {
	case <-working:
	case <-ctx.Done():
		return ctx.Err()
	}
	return sleep.For(ctx, delay)
}

// randomChance returns true with the given probability.
func (n *Network) randomChance(share float64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rng.Float64() < share
}

// errReset is one of the two ways in which a lost write fails; see awaitFailure.
var errReset = errors.New("flaky: connection reset")

// roundTrip is the Interceptor of the network. It hands a write to n.write, and
// sends any other request as a Stream.
func (n *Network) roundTrip(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet && !n.options.CancelWrites {
		return n.write(next, r)
	}

	if err := n.waitForTransit(r.Context()); err != nil {
		return nil, err
	}
	stream := n.open(r)
	response, err := next.RoundTrip(stream.Request)
	if err != nil {
		stream.cancel()
		return nil, err
	}

	if n.options.WatchLag != nil && r.URL.Query().Has("watch") {
		response.Body = lag(stream.Context(), response.Body, n.options.WatchLag)
	}
	response.Body = streamBody{ReadCloser: response.Body, stream: stream}
	return response, nil
}

// open returns a stream for a request, and keeps the stream in n.streams until
// its context ends.
func (n *Network) open(r *http.Request) *Stream {
	ctx, cancel := context.WithCancel(r.Context())
	stream := &Stream{Request: r.WithContext(ctx), network: n, cancel: cancel}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.streams = append(n.streams, stream)

	// AfterFunc calls the function on another goroutine, so it cannot deadlock on
	// the lock that is held here, even if ctx has already ended.
	context.AfterFunc(ctx, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.streams = slices.DeleteFunc(n.streams, func(other *Stream) bool { return other == stream })
	})
	return stream
}

// write sends a write, or loses it as Options.Loss says. Once sent, the write
// reaches the server even if the client gives up.
func (n *Network) write(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	// The write may outlive this call, so it needs its own copy of the body.
	body, err := takeBody(r)
	if err != nil {
		return nil, err
	}

	// The request may be lost.
	if n.randomChance(n.options.Loss / 2) {
		return nil, n.awaitFailure(r)
	}

	// Deliver the write on its own goroutine, so that this call can return first.
	type result struct {
		response *http.Response
		err      error
	}
	answered := make(chan result, 1) // buffered, because nobody may receive
	n.writes.Go(func() {
		response, err := n.deliver(next, r, body)
		answered <- result{response: response, err: err}
	})

	// Or the response may be lost, although the write takes effect.
	if n.randomChance(n.options.Loss / 2) {
		return nil, n.awaitFailure(r)
	}
	select {
	case a := <-answered:
		return a.response, a.err
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// takeBody reads and closes the body of a request, if it has one.
func takeBody(r *http.Request) ([]byte, error) {
	if r.Body == nil {
		return nil, nil
	}
	defer r.Body.Close()
	return io.ReadAll(r.Body)
}

// deliver carries a write to the server and its whole response back, regardless
// of the request's context.
func (n *Network) deliver(
	next http.RoundTripper, r *http.Request, body []byte,
) (*http.Response, error) {
	ctx := context.WithoutCancel(r.Context())
	_ = n.waitForTransit(ctx) // the way to the server; no error, as ctx never ends

	write := r.Clone(ctx)
	if write.Body != nil {
		write.Body = io.NopCloser(bytes.NewReader(body))
	}
	response, err := next.RoundTrip(write)
	if err == nil {
		// Buffer and close the body here, because the client may never receive it.
		var answer []byte
		answer, err = io.ReadAll(response.Body)
		_ = response.Body.Close()
		response.Body = io.NopCloser(bytes.NewReader(answer))
	}

	_ = n.waitForTransit(ctx) // the way back
	return response, err
}

// awaitFailure returns the error that the client sees after a lost message.
// Half of the time that is an immediate reset. Otherwise it blocks until the
// client gives up.
func (n *Network) awaitFailure(r *http.Request) error {
	if n.randomChance(0.5) {
		return errReset
	}
	<-r.Context().Done()
	return r.Context().Err()
}
