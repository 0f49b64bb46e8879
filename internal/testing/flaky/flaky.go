// Package flaky simulates a bad network between a client and its server. Requests and responses are
// delayed or lost. A request may arrive after the client has given up.
package flaky

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"
)

// Options of a Network. The zero value has no faults.
type Options struct {
	// Seed of the random numbers.
	Seed uint64
	// Delay is the longest time that a request or its response takes.
	Delay time.Duration
	// Loss is the share of lost requests. For half of them only the response is lost.
	Loss float64
}

// Network connects one client. It is safe for concurrent use.
type Network struct {
	options Options
	writes  sync.WaitGroup // writes that have not arrived

	mu   sync.Mutex
	rng  *rand.Rand
	heal chan struct{} // closed while the network works
}

// New returns a network.
func New(o Options) *Network {
	n := &Network{options: o, rng: rand.New(rand.NewPCG(o.Seed, 0)), heal: make(chan struct{})}
	close(n.heal)
	return n
}

// Cut blocks all requests and responses until heal is called.
func (n *Network) Cut() (heal func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	cut := make(chan struct{})
	n.heal = cut
	return sync.OnceFunc(func() { close(cut) })
}

// Wait waits until all writes have arrived, also those that the client has given up. Call it when
// the network works and the client sends nothing.
func (n *Network) Wait() { n.writes.Wait() }

// Wrap is for rest.Config.WrapTransport.
func (n *Network) Wrap(next http.RoundTripper) http.RoundTripper { return transport{n, next} }

// waitUntilConnected waits until the network works, or returns the error of ctx.
func (n *Network) waitUntilConnected(ctx context.Context) error {
	n.mu.Lock()
	heal := n.heal
	delay := time.Duration(0)
	if n.options.Delay > 0 {
		delay = time.Duration(n.rng.Int64N(int64(n.options.Delay)))
	}
	n.mu.Unlock()
	select {
	case <-heal:
	case <-ctx.Done():
		return ctx.Err()
	}
	if delay == 0 {
		return ctx.Err() // in a bubble, concurrent timers that are already due can crash Go 1.26's race detector
	}
	select {
	case <-time.After(delay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (n *Network) randomChance(share float64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rng.Float64() < share
}

type transport struct {
	network *Network
	next    http.RoundTripper
}

// WrappedRoundTripper lets client-go close idle connections.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }

var errReset = errors.New("flaky: connection reset")

// RoundTrip implements http.RoundTripper. A write arrives also if the client gives up.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet {
		if err := t.network.waitUntilConnected(r.Context()); err != nil {
			return nil, err
		}
		response, err := t.next.RoundTrip(r)
		if err == nil {
			response.Body = &delayedBody{ReadCloser: response.Body, network: t.network, ctx: r.Context()}
		}
		return response, err
	}
	sent, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	_ = r.Body.Close()
	if t.network.randomChance(t.network.options.Loss / 2) {
		return nil, t.lostMessageError(r)
	}
	type result struct {
		response *http.Response
		err      error
	}
	answered := make(chan result, 1)
	t.network.writes.Go(func() {
		ctx := context.WithoutCancel(r.Context())
		_ = t.network.waitUntilConnected(ctx) // cannot fail
		write := r.Clone(ctx)
		write.Body = io.NopCloser(bytes.NewReader(sent))
		response, err := t.next.RoundTrip(write)
		if err == nil {
			var answer []byte
			answer, err = io.ReadAll(response.Body)
			_ = response.Body.Close()
			response.Body = io.NopCloser(bytes.NewReader(answer))
		}
		_ = t.network.waitUntilConnected(ctx)
		answered <- result{response, err}
	})
	if t.network.randomChance(t.network.options.Loss / 2) {
		return nil, t.lostMessageError(r)
	}
	select {
	case a := <-answered:
		return a.response, a.err
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// lostMessageError returns the client's error for a lost message: a timeout, or sometimes a reset.
func (t transport) lostMessageError(r *http.Request) error {
	if t.network.randomChance(0.5) {
		return errReset
	}
	<-r.Context().Done()
	return r.Context().Err()
}

// delayedBody delays the data of a list or watch.
type delayedBody struct {
	io.ReadCloser
	network *Network
	ctx     context.Context
}

func (b *delayedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if passed := b.network.waitUntilConnected(b.ctx); passed != nil {
		return 0, passed
	}
	return n, err
}
