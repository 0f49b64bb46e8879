package harktest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiruntime "k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/httpapi"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// A sentRequest describes a read or write of the controller under Check. The
// requests of a run without a fault determine which faults are tried. A later
// run recognizes the request that is to fail by its step and ID.
//
// Suppose that the controller creates the pods "a" and "b" in one step. The id
// of the second request is then "the first creation of the pod b", and its
// anyName is "the second creation of a pod". The latter also finds the request
// again if the names are random.
type sentRequest struct {
	step int // in which the request was sent
	// id numbers the request among those for the same object. It equals anyName
	// if the request names no object.
	id requestID
	// anyName numbers the request among those with the same verb and resource.
	anyName requestID

	// hasPrecondition is set if the request may fail because the object has
	// another resourceVersion.
	hasPrecondition bool
	// isPoll is set if the same request was sent at least a second earlier, and
	// no object other than an Event or a Lease has changed since.
	isPoll bool

	// These are set once the server has handled a write.
	hasChanged      bool // it changed an object
	hasGenerateName bool // it created an object with a generateName
}

// countRequest counts a request in the current step, and returns its description.
func (r *trial) countRequest(request *http.Request, info httpapi.RequestInfo) sentRequest {
	resource := info.GVR().GroupResource().String()
	id := requestID{
		verb:     info.Verb,
		resource: strings.TrimSuffix(resource+"/"+info.Subresource, "/"),
	}
	name := objectNameOf(request, info)
	sent := sentRequest{hasPrecondition: hasPrecondition(request, info)}

	r.mu.Lock()
	defer r.mu.Unlock()
	sent.step = r.step

	// The request is numbered twice: among those for any object, and among those
	// for its own.
	sent.anyName = r.assignNumber(id)
	sent.id = sent.anyName
	if name != "" {
		id.name = name
		sent.id = r.assignNumber(id)
	}

	// Each change of an object clears firstSent. So an old entry means that the
	// controller repeats the request although nothing has happened.
	if r.firstSent[id].IsZero() {
		r.firstSent[id] = time.Now()
	}
	sent.isPoll = time.Since(r.firstSent[id]) >= time.Second
	return sent
}

// assignNumber counts one more request like id, and returns id with that count
// as its nth. r.mu must be held.
func (r *trial) assignNumber(id requestID) requestID {
	r.counts[id]++
	id.nth = r.counts[id]
	return id
}

// takeFault returns the fault of the run's plan if it is meant for this
// request, and otherwise noFault. It records the fault as injected, so the
// caller must inject it.
func (r *trial) takeFault(sent sentRequest) faultType {
	// A plan for a step or a watch has the zero requestID. That matches no
	// request, because their numbers begin at 1.
	isOfPlan := r.plan.request == sent.id || r.plan.request == sent.anyName
	if r.plan.step != sent.step || !isOfPlan {
		return noFault
	}
	r.recordFault()
	return r.plan.fault
}

// recordRequest adds a request to the results of the run, unless the run is
// over.
func (r *trial) recordRequest(sent sentRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isOver {
		r.requests = append(r.requests, sent)
	}
}

// objectNameOf returns the name of the object of a request, or "" if it has none.
func objectNameOf(request *http.Request, info httpapi.RequestInfo) string {
	if info.Verb != "create" || info.Name != "" {
		return info.Name
	}

	// The name of a new object is not in the URL.
	var object metav1.PartialObjectMetadata
	decodeBody(request, &object)
	return object.Name
}

// hasPrecondition reports whether a request demands a certain resourceVersion.
// It assumes that of every update, and of every patch that mentions the field.
func hasPrecondition(request *http.Request, info httpapi.RequestInfo) bool {
	switch info.Verb {
	case "update":
		return true
	case "patch":
		return bytes.Contains(bodyOf(request), []byte(`"resourceVersion"`))
	case "delete":
		var options metav1.DeleteOptions
		decodeBody(request, &options)
		return options.Preconditions != nil && options.Preconditions.ResourceVersion != nil
	}
	return false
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
// server rejects a malformed body anyway.
func decodeBody(request *http.Request, into interface{ Unmarshal([]byte) error }) {
	body := bodyOf(request)
	message, isProtobuf := bytes.CutPrefix(body, []byte(object.ProtobufMagic))
	if !isProtobuf {
		_ = json.Unmarshal(body, into)
		return
	}

	var envelope apiruntime.Unknown
	if err := envelope.Unmarshal(message); err == nil {
		_ = into.Unmarshal(envelope.Raw)
	}
}
