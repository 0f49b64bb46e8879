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

	"github.com/gocampus/hark/harktest/internal/httpapi"
)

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

func (r *trial) record(sent sentRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isOver {
		r.requests = append(r.requests, sent)
	}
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
