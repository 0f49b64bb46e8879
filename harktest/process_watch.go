package harktest

import (
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/harktest/internal/httpapi"
	"github.com/gocampus/hark/internal/chans"
)

// watch opens a watch. During an outage of the resource's watches, it first
// waits for the end of the outage.
func (p *process) watch(request *http.Request, resource string) (*http.Response, error) {
	mayBreak := p.plan.fault == brokenWatch && p.plan.resource == resource
	p.mu.Lock()
	if !p.isOver {
		p.watched[resource] = true
	}
	outage := p.outage
	p.mu.Unlock()

	if mayBreak && outage != nil {
		select {
		case <-outage:
		case <-request.Context().Done():
		}
	}

	if p.plan.delaysWatch() && p.plan.resource == resource {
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

// breakWatches ends the watches of the plan's resource. When they work again,
// the server has forgotten the changes in between.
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
		r.server.Compact()
		close(outage)
	})
}

// openWatch is the body of a watch.
type openWatch struct {
	io.ReadCloser
	process  *process
	isBroken atomic.Bool
	// ended is closed when the request's context ends.
	ended <-chan struct{}
}

// Read ends a broken watch, or that of a dead process, as a server does at its
// timeout. It does the same for one that its client has ended, because client-go
// would log a warning for that.
func (w *openWatch) Read(data []byte) (int, error) {
	n, err := w.ReadCloser.Read(data)
	isCut := w.isBroken.Load() || w.process.isDead.Load()
	if isCut || chans.IsClosed(w.ended) {
		// Drop what was read, because the server may have sent one more event.
		return 0, io.EOF
	}
	return n, err
}
