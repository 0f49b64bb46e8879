package client

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/e2e/bench/internal/process"
)

// firstWatches brings a side, the program under measurement, into its steady
// state before the updates are measured.
//
// An informer starts with a streaming list: a watch that first sends all
// objects, and then stays open for changes. The server compresses such a first
// watch, and ends it after 5 to 10 minutes. From then on the informer uses
// plain, uncompressed watches, whose events have a different cost. Rather than
// wait that long, firstWatches wraps the side's transport and ends the first
// watches itself.
type firstWatches struct {
	mu sync.Mutex
	// running has a function for each first watch that was opened since the
	// last call of endRunning. Calling it with io.EOF ends that watch.
	running []context.CancelCauseFunc
	// plain counts the plain watches that were opened in the same period.
	plain int
}

// minWatchAge is how long a watch must stay open after its list. Both client-go
// and Hark take a watch that ends within a second, without events, for a
// failure.
const minWatchAge = 1100 * time.Millisecond

// addTo wraps the transport of config, so that w sees its watches.
func (w *firstWatches) addTo(config *rest.Config) {
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return watchTransport{next: next, watches: w}
	})
}

// end ends the first watches as a server would, and waits until the side has
// replaced them. A side may do so with another streaming list, so end repeats
// until only plain watches remain.
func (w *firstWatches) end() {
	for {
		if first, _ := w.count(); first == 0 {
			return
		}

		time.Sleep(minWatchAge)
		ended := w.endRunning()
		w.waitForWatches(ended)
		process.WaitUntilIdle()
	}
}

// waitForWatches waits until n watches have been opened since endRunning.
func (w *firstWatches) waitForWatches(n int) {
	for {
		if first, plain := w.count(); first+plain >= n {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// endRunning ends the open first watches, resets both counts, and returns how
// many watches it has ended.
func (w *firstWatches) endRunning() (ended int) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, cancel := range w.running {
		cancel(io.EOF)
	}
	ended = len(w.running)
	w.running = nil
	w.plain = 0
	return ended
}

// count returns how many first and plain watches have been opened since
// endRunning.
func (w *firstWatches) count() (first, plain int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.running), w.plain
}

// watchTransport counts plain watches, and makes first watches cancelable.
type watchTransport struct {
	next    http.RoundTripper
	watches *firstWatches
}

// WrappedRoundTripper lets client-go's helpers reach the underlying transport.
func (t watchTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

func (t watchTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	query := request.URL.Query()
	if !query.Has("watch") {
		return t.next.RoundTrip(request)
	}

	w := t.watches
	if !query.Has("sendInitialEvents") {
		w.mu.Lock()
		w.plain++
		w.mu.Unlock()
		return t.next.RoundTrip(request)
	}

	ctx, cancel := context.WithCancelCause(request.Context())
	response, err := t.next.RoundTrip(request.WithContext(ctx))
	if err != nil {
		cancel(err)
		return nil, err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.running = append(w.running, cancel)
	response.Body = endingBody{
		ReadCloser: response.Body,
		hasEnded:   func() bool { return context.Cause(ctx) == io.EOF },
	}
	return response, nil
}

// endingBody turns the cancellation by firstWatches into io.EOF, so that the
// side sees the regular end of a watch.
type endingBody struct {
	io.ReadCloser
	hasEnded func() bool
}

func (b endingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && b.hasEnded() {
		err = io.EOF
	}
	return n, err
}
