package harktest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest/internal/direct"
	"github.com/gocampus/hark/harktest/internal/httpapi"
	"github.com/gocampus/hark/harktest/internal/service"
)

// process is one life of the controller, from its start to its crash. It is the
// transport of all its clients, so it injects the faults of their requests.
type process struct {
	*trial
	cancel context.CancelFunc
	isDead atomic.Bool
}

// startProcess calls Scenario.Controller, unless the run is over.
func (r *trial) startProcess() {
	ctx, cancel := context.WithCancel(r.withErrorReports(r.ctx))
	p := &process{trial: r, cancel: cancel}

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isOver {
		cancel()
		return
	}
	r.process = p

	go func() {
		defer func() {
			if value := recover(); value != nil {
				r.notePanic(value, string(debug.Stack()))
				p.crash()
			}
		}()

		config := &rest.Config{Host: "http://" + pipeHost, QPS: -1, Transport: p}
		if err := r.scenario.Controller(ctx, config); err != nil && ctx.Err() == nil {
			r.mu.Lock()
			r.exit = err
			r.mu.Unlock()
			p.crash()
		}
	}()
}

// killProcess ends the running process, if there is one.
func (r *trial) killProcess() {
	r.mu.Lock()
	p := r.process
	r.process = nil
	r.mu.Unlock()
	if p != nil {
		p.isDead.Store(true)
		p.cancel()
	}
}

// crash kills the process, and starts the next one after a pause.
func (p *process) crash() {
	if !p.isDead.Load() {
		p.killProcess()
		time.AfterFunc(restartDelay, p.startProcess)
	}
}

var errCrashed = errors.New("harktest: the process has crashed")

// exitIfDead ends the calling goroutine after a crash. If the goroutine got an
// error instead, it would go on, and might undo what it has done outside of the
// cluster. A real crash leaves no time for that.
func (p *process) exitIfDead() {
	if p.isDead.Load() {
		runtime.Goexit()
	}
}

// RoundTrip implements http.RoundTripper.
func (p *process) RoundTrip(request *http.Request) (*http.Response, error) {
	info := httpapi.InfoOf(request)
	resource := info.GVR().GroupResource().String()
	isTracked := info.IsResourceRequest() && !isBookkeeping(resource)

	switch {
	case isTracked && request.Method != http.MethodGet:
		return p.write(request, info)
	case p.isDead.Load():
		return nil, errCrashed
	case isTracked && info.Verb == "watch":
		return p.watch(request, resource)
	case isTracked:
		return p.read(request, info)
	}
	return p.send(request)
}

// CloseIdleConnections does nothing, because there are no connections. Without
// it client-go would log a warning in each run.
func (*process) CloseIdleConnections() {}

// send passes a request to the server, with the controller as its author.
func (p *process) send(request *http.Request) (*http.Response, error) {
	if err := context.Cause(request.Context()); err != nil {
		return nil, err
	}

	ctx := service.WithAuthor(request.Context(), service.Controller)
	return direct.RoundTrip(http.HandlerFunc(p.server.serve), request.WithContext(ctx))
}

// read sends a get or a list, unless the plan refuses it.
func (p *process) read(request *http.Request, info httpapi.RequestInfo) (*http.Response, error) {
	p.pause(readLatency)
	sent := p.countRequest(request, info)
	if p.takeFault(sent) == refused {
		return failedResponse(request, http.StatusInternalServerError,
			metav1.StatusReasonInternalError), nil
	}

	p.record(sent)
	return p.send(request)
}

// write sends a write request, and injects the plan's fault if it is meant for
// this request.
func (p *process) write(request *http.Request, info httpapi.RequestInfo) (*http.Response, error) {
	p.exitIfDead()

	// Writes pass one at a time, so that sendWrite can tell which changes a
	// request has made. The process may crash while this one waits.
	p.writing <- struct{}{}
	defer func() { <-p.writing }()
	p.pause(writeLatency)
	p.exitIfDead()

	w := p.countRequest(request, info)
	fault := p.takeFault(w)
	switch fault {
	case refused:
		return failedResponse(request, http.StatusInternalServerError,
			metav1.StatusReasonInternalError), nil
	case crashBefore:
		p.crash()
		p.exitIfDead()
	case conflict:
		p.causeConflict(info)
	case overtaken:
		// The step may be waiting for the controller, so the write is held back for
		// a second at most.
		select {
		case <-p.beginStep(w.step + 1):
		case <-time.After(time.Second):
		}
		p.pause(writeLatency)
	}

	response, err := p.sendWrite(request, w)
	if err != nil {
		return nil, err
	}

	if fault == crashAfter {
		p.crash()
	}
	p.pause(writeLatency)
	p.exitIfDead()
	if fault == lostResponse {
		return failedResponse(request, http.StatusGatewayTimeout, metav1.StatusReasonTimeout), nil
	}
	return response, nil
}

// sendWrite sends a write, and records what it has done. The body of the
// response is in memory.
func (p *process) sendWrite(request *http.Request, w sentRequest) (*http.Response, error) {
	p.mu.Lock()
	changesBefore := p.changes
	first := len(p.history.Changes)
	p.mu.Unlock()

	response, err := p.send(request)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(response.Body)
	_ = response.Body.Close()
	response.Body = io.NopCloser(bytes.NewReader(body))

	p.mu.Lock()
	w.hasChanged = p.changes > changesBefore
	isOrphan := false
	for _, c := range p.history.Changes[first:] {
		if c.Author == service.Controller && c.Old == nil {
			created := c.New.Meta()
			w.hasGenerateName = created.GetGenerateName() != ""
			isGone := func(owner metav1.OwnerReference) bool { return p.isGone[owner.UID] }
			isOrphan = slices.ContainsFunc(created.GetOwnerReferences(), isGone)
		}
	}
	p.mu.Unlock()

	p.record(w)
	p.noteResponse(w, response.StatusCode)
	if w.hasChanged {
		p.checkInvariant()
	}
	if isOrphan {
		time.Sleep(orphanLatency)
	}
	return response, err
}

// failedResponse returns the response of an injected failure.
func failedResponse(request *http.Request, code int, reason metav1.StatusReason) *http.Response {
	const status = `{"kind":"Status","apiVersion":"v1","status":"Failure",` +
		`"message":"fault injected by harktest.Check","reason":%q,"code":%d}`
	return &http.Response{
		StatusCode:    code,
		Status:        http.StatusText(code),
		Request:       request,
		Header:        http.Header{"Content-Type": {"application/json"}},
		ContentLength: -1, Body: io.NopCloser(strings.NewReader(fmt.Sprintf(status, reason, code))),
	}
}
