package harktest

import (
	"bytes"
	"context"
	"encoding/json"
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
	apiruntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest/internal/direct"
	"github.com/gocampus/hark/harktest/internal/httpapi"
	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/chans"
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

// While a request takes its virtual time, all other goroutines run until they
// wait. So the controller's caches have each write before its response arrives,
// unless a fault delays them, and runs do not depend on the scheduler.
const (
	readLatency  = time.Millisecond
	writeLatency = 2 * time.Millisecond // before and after it is stored
	// orphanLatency is for the creation of a child whose owner is gone. As long as
	// its cache has the owner, the controller creates the child again whenever the
	// garbage collector has deleted it. No controller can avoid that, so it must
	// not look like a hot loop.
	orphanLatency = time.Second
)

// burst counts the requests that follow each other without a pause.
type burst struct {
	requests int
	last     time.Time
}

const (
	// maxBurst requests with less than burstGap between them are a hot loop. The
	// run ends then, because virtual minutes of it would take real ones.
	maxBurst = 4000
	burstGap = 100 * time.Millisecond
	// In a run that skips latency, only one in requestsPerPause takes its time.
	requestsPerPause = 100
)

// pause lets a part of a request take its virtual time, and detects hot loops.
// With skipsLatency it rarely sleeps: if the controller holds a lock during a
// request, another goroutine that waits for the lock stops the clock.
func (r *trial) pause(latency time.Duration) {
	r.mu.Lock()
	if time.Since(r.burst.last) >= burstGap {
		r.burst.requests = 0
	}
	r.burst.requests++
	r.burst.last = time.Now()
	requests := r.burst.requests

	hasTooManyChanges := r.maxChanges > 0 && r.changes > r.maxChanges
	isExcessive := requests >= maxBurst || hasTooManyChanges
	if isExcessive && !r.isRunaway && !r.isOver {
		r.isRunaway = true
		close(r.runaway)
	}
	isSlowed := r.isRunaway || r.isOver && requests > maxBurst
	r.mu.Unlock()

	switch {
	case isSlowed:
		// Slow the loop down, so that the rest of the run costs little CPU time.
		time.Sleep(time.Second)
	case !r.skipsLatency || requests%requestsPerPause == 0:
		time.Sleep(latency)
	}
}

// sentRequest is a request of the controller for objects, other than a watch.
type sentRequest struct {
	step int
	// id counts the request among those for the same name, and anyName among those
	// for any name. A plan may use either.
	id, anyName requestID
	// hasChanged is set if the request has changed an object.
	hasChanged      bool
	hasPrecondition bool // it fails if the object has another resourceVersion
	hasGenerateName bool
	// isPoll is set if the same request was sent in an earlier second, and no
	// object has changed since.
	isPoll bool
}

// takeFault returns the plan's fault if it is meant for this request, and
// otherwise noFault. It records the fault as injected, so the caller must inject
// it.
func (r *trial) takeFault(sent sentRequest) faultType {
	isOfPlan := r.plan.request == sent.id || r.plan.request == sent.anyName
	if r.plan.step != sent.step || !isOfPlan {
		return noFault
	}
	r.noteFault()
	return r.plan.fault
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

func (r *trial) record(sent sentRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isOver {
		r.requests = append(r.requests, sent)
	}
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

// countRequest counts a request, and returns its description with the resulting IDs.
func (r *trial) countRequest(request *http.Request, info httpapi.RequestInfo) sentRequest {
	resource := info.GVR().GroupResource().String()
	id := requestID{verb: info.Verb, resource: strings.TrimSuffix(resource+"/"+info.Subresource, "/")}

	// Preconditions and the name of a new object are only found in the body.
	hasPrecondition := info.Verb == "update"
	switch {
	case info.Verb == "patch":
		hasPrecondition = bytes.Contains(bodyOf(request), []byte(`"resourceVersion"`))
	case info.Verb == "delete":
		var options metav1.DeleteOptions
		decodeBody(request, &options)
		hasPrecondition = options.Preconditions != nil && options.Preconditions.ResourceVersion != nil
	case info.Verb == "create" && info.Name == "":
		var object metav1.PartialObjectMetadata
		decodeBody(request, &object)
		info.Name = object.Name
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	count := func(id requestID) requestID {
		r.counts[id]++
		id.nth = r.counts[id]
		return id
	}

	w := sentRequest{step: r.step, anyName: count(id), hasPrecondition: hasPrecondition}
	w.id = w.anyName
	if info.Name != "" {
		id.name = info.Name
		w.id = count(id)
	}

	if r.firstSent[id].IsZero() {
		r.firstSent[id] = time.Now()
	}
	w.isPoll = time.Since(r.firstSent[id]) >= time.Second
	return w
}

// bodyOf returns the body of a request, or nil if it cannot be read twice.
func bodyOf(request *http.Request) []byte {
	if request.GetBody == nil {
		return nil
	}

	body, err := request.GetBody()
	if err != nil {
		return nil
	}
	data, _ := io.ReadAll(body) // it is in memory
	return data
}

// decodeBody decodes a body in JSON or protobuf. It ignores errors, because the
// server answers them.
func decodeBody(request *http.Request, into interface{ Unmarshal([]byte) error }) {
	body := bodyOf(request)
	var envelope apiruntime.Unknown
	if message, isProtobuf := bytes.CutPrefix(body, []byte("k8s\x00")); !isProtobuf {
		_ = json.Unmarshal(body, into)
	} else if envelope.Unmarshal(message) == nil {
		_ = into.Unmarshal(envelope.Raw)
	}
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
