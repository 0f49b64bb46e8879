package harktest

import (
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/apiserver/httpapi"
	"github.com/gocampus/hark/internal/support/chans"
)

// This file injects the two faults that make the cache of a controller under
// Check stale. A late watch delivers every event, but with a delay. A broken
// watch ends, and cannot be resumed, so the controller must list again.

const (
	// watchDelay is how far a late watch lags behind.
	watchDelay = 3 * time.Second
	// watchOutage is how long a broken watch stays broken.
	watchOutage = 20 * time.Second
)

// watch opens a watch, and records that the controller watches the resource. If
// the plan of the run makes this watch late, its events are delayed. If the
// plan breaks it, watch registers it for breakWatches, and during the outage
// first waits until watches work again.
func (p *process) watch(request *http.Request, resource string) (*http.Response, error) {
	isOfPlan := p.plan.watchedResource == resource
	mayBreak := isOfPlan && p.plan.fault == brokenWatch

	p.mu.Lock()
	if !p.isOver {
		p.watched[resource] = true
	}
	outage := p.outage
	p.mu.Unlock()

	// outage is nil before the watches break, and closed once they work again. If
	// the client gives up first, send returns its error.
	if mayBreak && outage != nil {
		select {
		case <-outage:
		case <-request.Context().Done():
		}
	}

	if isOfPlan && p.plan.delaysWatch() {
		request = request.WithContext(httpapi.WithEventDelay(request.Context(), watchDelay))
	}
	response, err := p.send(request)
	if err != nil {
		return nil, err
	}

	w := &openWatch{ReadCloser: response.Body, process: p, ended: request.Context().Done()}
	response.Body = w
	if mayBreak {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.watches[w] = true
	}
	return response, nil
}

// breakWatches ends the watches of the plan's resource, and holds up new ones
// for watchOutage. When they work again, the server has forgotten the changes
// in between.
func (r *trial) breakWatches() {
	outage := make(chan struct{})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outage = outage
	for w := range r.watches {
		w.isBroken.Store(true)
		_ = w.Close()
	}

	time.AfterFunc(watchOutage, func() {
		// Compact first, or a waiting watch could resume from its old
		// resourceVersion and get the events that it is meant to miss.
		r.server.Compact()
		close(outage)
	})
}

// openWatch wraps the response body of a watch, so that a fault can end it.
type openWatch struct {
	io.ReadCloser
	process  *process
	isBroken atomic.Bool // set by breakWatches
	// ended is closed when the request's context ends.
	ended <-chan struct{}
}

// Read implements io.Reader. It returns io.EOF, as at the server's timeout,
// once the watch is broken or its process is dead. It does the same if the
// client canceled the watch, because client-go would log a warning for another
// error.
func (w *openWatch) Read(data []byte) (int, error) {
	n, err := w.ReadCloser.Read(data)
	isCut := w.isBroken.Load() || w.process.isDead.Load()
	if isCut || chans.IsClosed(w.ended) {
		// Drop what was read, because the server may have sent one more event.
		return 0, io.EOF
	}
	return n, err
}
