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

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/internal/apiserver/direct"
	"github.com/gocampus/hark/internal/apiserver/httpapi"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// A process simulates the operating system process of the controller under
// Check: it is one call of Scenario.Controller, from its start to its crash. It
// is also the http.RoundTripper of all the controller's clients, which lets it
// inject faults into their requests.
//
// Goroutines cannot be killed. So a crash cancels their context, fails their
// reads, and ends each of them when it next tries to write an object other than
// an Event or a Lease.
type process struct {
	*trial                    // the run to which it belongs
	cancel context.CancelFunc // ends the context of Scenario.Controller
	isDead atomic.Bool        // set by killProcess, and never reset
}

// restartDelay is how long a crashed process stays down. It is the kubelet's
// first backoff.
const restartDelay = 10 * time.Second

// startProcess starts the controller in a new goroutine, unless the run is
// over.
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
	go p.run(ctx)
}

// run calls Scenario.Controller. A panic counts as a crash, and so does an
// error that is returned before ctx ends.
func (p *process) run(ctx context.Context) {
	defer func() {
		if value := recover(); value != nil {
			p.recordPanic(value, string(debug.Stack()))
			p.crash()
		}
	}()

	config := &rest.Config{Host: "http://" + pipeHost, QPS: noRateLimit, Transport: p}

	// Once ctx has ended, the process was killed or the run is over. An error is
	// then no failure of the controller.
	if err := p.scenario.Controller(ctx, config); err != nil && ctx.Err() == nil {
		p.mu.Lock()
		p.exitErr = err
		p.mu.Unlock()
		p.crash()
	}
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

// crash kills the process, and starts the next one after a pause. It does
// nothing if p is dead already: a late panic of one of its goroutines must not
// kill its successor.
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

// RoundTrip implements http.RoundTripper. It tracks requests for objects, which
// means that it records them for the plans, and may inject a fault. Requests
// for discovery, Events and Leases are not tracked, and take no time. After a
// crash they fail like reads, even if they are writes.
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
	response, err := direct.RoundTrip(http.HandlerFunc(p.server.serve), request.WithContext(ctx))
	if err == nil {
		p.recordPermissions(request, response.StatusCode)
	}
	return response, err
}

// read sends a get or a list, unless the plan, which says where the run has its
// fault, refuses this request.
func (p *process) read(request *http.Request, info httpapi.RequestInfo) (*http.Response, error) {
	p.simulateLatency(readLatency)
	sent := p.countRequest(request, info)
	if fault := p.takeFault(sent); fault == refused {
		return refusal(request), nil
	}

	p.recordRequest(sent)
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
	p.simulateLatency(writeLatency)
	p.exitIfDead()

	sent := p.countRequest(request, info)
	fault := p.takeFault(sent)
	switch fault {
	case refused:
		return refusal(request), nil
	case crashBefore:
		p.crash()
		p.exitIfDead()
	case conflict:
		p.causeConflict(info)
	case overtaken:
		p.yieldToStep(sent.step + 1)
	}

	response, err := p.sendWrite(request, sent)
	if err != nil {
		return nil, err
	}

	// The server has handled the write. The remaining faults keep the controller
	// from learning that.
	if fault == crashAfter {
		p.crash()
	}
	p.simulateLatency(writeLatency)
	p.exitIfDead()
	if fault == lostResponse {
		return failedResponse(request, http.StatusGatewayTimeout, metav1.StatusReasonTimeout), nil
	}
	return response, nil
}

// yieldToStep begins a step early, and lets it overtake the current write. It
// waits for the step for a second at most, because the step may itself wait for
// the controller, whose writes are held up meanwhile. A short pause follows, in
// which the cluster and the caches can react to the step.
func (p *process) yieldToStep(step int) {
	select {
	case <-p.beginStep(step):
	case <-time.After(time.Second):
	}
	p.simulateLatency(writeLatency)
}

// sendWrite sends a write, records what it did, and checks the invariant if it
// changed an object. It pauses if the write created a child of a removed owner.
// The caller must hold p.writing, so that all new changes by the controller
// stem from this request.
func (p *process) sendWrite(request *http.Request, sent sentRequest) (*http.Response, error) {
	p.mu.Lock()
	changesBefore := p.controllerChanges
	historyBefore := len(p.history.Changes)
	p.mu.Unlock()

	response, err := p.send(request)
	if err != nil {
		return nil, err
	}
	err = bufferBody(response)

	p.mu.Lock()
	created := createdByController(p.history.Changes[historyBefore:])
	sent.hasChanged = p.controllerChanges > changesBefore
	sent.hasGenerateName = created != nil && created.GetGenerateName() != ""
	isOrphan := created != nil && p.hasLostOwner(created)
	p.mu.Unlock()

	p.recordRequest(sent)
	p.recordRejection(sent, response.StatusCode)
	if sent.hasChanged {
		p.checkInvariant()
	}
	if isOrphan {
		// The garbage collector will delete this child, and a controller with a
		// stale cache will create it again. The pause keeps that from counting as a
		// hot loop.
		time.Sleep(orphanLatency)
	}
	return response, err
}

// bufferBody reads the body of a response into memory. This lets the server's
// handler finish, even if a fault then discards the response.
func bufferBody(response *http.Response) error {
	body, err := io.ReadAll(response.Body)
	_ = response.Body.Close()
	response.Body = io.NopCloser(bytes.NewReader(body))
	return err
}

// createdByController returns the last object that the controller created in
// the given changes, or nil.
func createdByController(changes []history.Change) metav1.Object {
	for _, c := range slices.Backward(changes) {
		if c.Author == service.Controller && c.Old == nil {
			return c.New.Meta()
		}
	}
	return nil
}

// hasLostOwner reports whether one of the owners of child was removed. p.mu must
// be held.
func (p *process) hasLostOwner(child metav1.Object) bool {
	return slices.ContainsFunc(child.GetOwnerReferences(), func(owner metav1.OwnerReference) bool {
		return p.isGone[owner.UID]
	})
}

// refusal returns the response to a request that the plan refuses.
func refusal(request *http.Request) *http.Response {
	return failedResponse(request, http.StatusInternalServerError, metav1.StatusReasonInternalError)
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
		ContentLength: -1,
		Body:          io.NopCloser(strings.NewReader(fmt.Sprintf(status, reason, code))),
	}
}
