package harktest

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/apiserver/fault"
)

// Fault selects requests and says how they fail. All fields that are set apply
// together. Faults that match the same request apply in the order of injection.
// Methods such as [Server.Create] bypass HTTP, and so are not affected by
// faults. Numbers and times must not be negative.
type Fault struct {
	// Verb selects requests by their verb: get, list, watch, create, update, patch,
	// delete or deletecollection; "" for any.
	Verb string
	// Resource is a plural ("pods"), also with its group ("deployments.apps"); ""
	// for any, including discovery.
	Resource string
	// Namespace, Name and Subresource must equal those of a request, unless they
	// are "".
	Namespace   string
	Name        string
	Subresource string
	// Skip is the number of matching requests that succeed first.
	Skip int
	// Times is the number of requests that fail; 0 means all, until the fault is
	// lifted.
	Times int

	// Code, from 200 to 599, makes the server answer with this HTTP code and the
	// usual Status object for it. Reason and Message override those parts of the
	// object, and Status replaces all of it. If Status has no code, it gets Code,
	// or else 500. RetryAfter is rounded up to whole seconds.
	Code       int
	Reason     metav1.StatusReason
	Message    string
	Status     *metav1.Status
	RetryAfter time.Duration

	// Refuse closes the connection without a response.
	Refuse bool
	// Silent reads the request and never answers. The connection stays open until
	// the client gives up, the server closes, goes down or restarts, or the fault is
	// lifted. A watch becomes silent after AfterEvents events, and ignores its
	// timeout.
	Silent bool
	// Delay postpones the response, counted from the end of the request's body.
	Delay time.Duration
	// BytesPerSecond slows the body down.
	BytesPerSecond int
	// CutAfterBytes breaks the connection after this many bytes of the body.
	CutAfterBytes int

	// RemovalDelay pauses a delete or deletecollection that has read an object and
	// found no finalizer. After this time, or when the fault is lifted, the
	// request removes the object's newest version. It checks the preconditions
	// again, but not the finalizers. So an object that got a finalizer meanwhile
	// disappears: its DELETED event has the finalizer and no deletionTimestamp. A
	// real server has this race too. Pods are not affected, because the server
	// marks them first.
	RemovalDelay time.Duration

	// EventDelay makes watches late: each event and bookmark arrives this long
	// after its change, in order. Initial events are not delayed. Unlike other
	// faults, it also applies to watches that are open already, so it cannot be
	// combined with Skip, Times or AfterEvents. The longest of several delays
	// applies. Lifting the fault sends the events that wait.
	EventDelay time.Duration

	// AfterEvents is the number of events that a watch delivers before the fault
	// begins. Bookmarks do not count. The following fields are faults of watches.
	AfterEvents int
	// CutEvent breaks the connection in the middle of an event.
	CutEvent bool
	// EventError sends the Status (see Code; default 500) as an ERROR event and ends
	// the watch.
	EventError bool
	// MalformedEvent sends one event with an object that cannot be decoded, in a
	// valid frame.
	MalformedEvent bool
	// DropEvents is the number of events to omit.
	DropEvents int
	// DoubleEvents is the number of events to send twice.
	DoubleEvents int
	// ReplayEvents is the number of recent events to send again.
	ReplayEvents int
	// NoBookmarks omits all bookmarks, including the one that ends the initial
	// events.
	NoBookmarks bool
	// IgnoreVersion ignores the resourceVersion of a watch: the watch begins with all
	// objects, as ADDED events. Some aggregated API servers do this.
	IgnoreVersion bool
	// NoInitialEvents omits the initial events of a watch.
	NoInitialEvents bool
	// NoInitialEnd omits the bookmark that ends the initial events.
	NoInitialEnd bool
}

// Inject makes the requests that f selects fail, until lift is called or
// f.Times is reached. lift may be called more than once. Inject panics if the
// fault is invalid: it has a code out of range, a negative number, or a
// forbidden combination with EventDelay.
func (s *Server) Inject(f Fault) (lift func()) {
	if err := f.validate(); err != nil {
		panic("harktest: Inject: " + err.Error())
	}
	return s.faults.Inject(fault.Rule(f))
}

// validate returns an error for the first invalid field.
func (f Fault) validate() error {
	if f.EventDelay > 0 && max(f.Skip, f.Times, f.AfterEvents) > 0 {
		return errors.New("EventDelay cannot be combined with Skip, Times or AfterEvents")
	}

	status := 0
	if f.Status != nil {
		status = int(f.Status.Code)
	}
	return cmp.Or(
		validateHTTPCode("Code", f.Code),
		validateHTTPCode("Status.Code", status),
		validateNonNegative("Skip", f.Skip),
		validateNonNegative("Times", f.Times),
		validateNonNegative("RetryAfter", f.RetryAfter),
		validateNonNegative("Delay", f.Delay),
		validateNonNegative("BytesPerSecond", f.BytesPerSecond),
		validateNonNegative("CutAfterBytes", f.CutAfterBytes),
		validateNonNegative("RemovalDelay", f.RemovalDelay),
		validateNonNegative("EventDelay", f.EventDelay),
		validateNonNegative("AfterEvents", f.AfterEvents),
		validateNonNegative("DropEvents", f.DropEvents),
		validateNonNegative("DoubleEvents", f.DoubleEvents),
		validateNonNegative("ReplayEvents", f.ReplayEvents),
	)
}

// validateHTTPCode rejects codes that cannot answer a request. It accepts 0,
// which means that the field is not set.
func validateHTTPCode(field string, code int) error {
	isFinalStatus := code >= http.StatusOK && code <= 599
	if code != 0 && !isFinalStatus {
		return fmt.Errorf("%s is %d; want 200 to 599", field, code)
	}
	return nil
}

// FaultsMet returns how often an injected fault was applied to a request. A test
// can use it to check that its fault has happened.
func (s *Server) FaultsMet() int { return s.faults.AppliedCount() }
