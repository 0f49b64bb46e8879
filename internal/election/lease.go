package election

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"github.com/gocampus/hark/internal/election/lease"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/kube"
)

// This file is the I/O of the election: it sends the requests of a lease.Machine
// to the API server, and converts between Lease objects and lease.Records.

// leaseKind describes Leases, so that watching them needs no discovery.
var leaseKind = kube.Kind{
	GVR:        coordinationv1.SchemeGroupVersion.WithResource("leases"),
	GVK:        coordinationv1.SchemeGroupVersion.WithKind("Lease"),
	Singular:   "lease",
	Namespaced: true,
	Protobuf:   true,
	Watchable:  true,
}

// Annotations of a Lease.
const (
	// wantedByAnnotation names a process that asks the holder for the Lease.
	wantedByAnnotation = "hark.gocampus.github.io/wanted-by"

	// layoutAnnotation says how the keys are divided into shards, each of which
	// has its own Lease. Only the first Lease has the annotation.
	layoutAnnotation = "hark.gocampus.github.io/shards"

	// stateAnnotation holds a lease.State, followed by the renewTime of the write
	// that set it. A process on client-go keeps the annotations when it takes a
	// Lease, but changes the renewTime. So the time shows whether the state is
	// still that of the current holder.
	stateAnnotation = "hark.gocampus.github.io/holder-state"
)

// leaseClient reads, writes and watches Leases of one namespace.
type leaseClient struct {
	namespace string
	client    *kube.Client
	rest      rest.Interface

	// connectsSlowly is set when a request has got no connection within slowConnect, and
	// cleared when one gets a new connection quickly.
	connectsSlowly atomic.Bool
}

// newLeaseClient returns a client that uses the transport of client, without its
// rate limit, so that a renewal does not wait behind other requests.
func newLeaseClient(client *kube.Client, namespace string) (*leaseClient, error) {
	config := client.Config()
	config.QPS = -1
	config.RateLimiter = nil

	// Warnings would be logged, and a blocked log must not delay a renewal.
	config.WarningHandlerWithContext = rest.NoWarnings{}

	config.APIPath = "/apis"
	config.GroupVersion = &coordinationv1.SchemeGroupVersion
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion()

	requests, err := rest.RESTClientForConfigAndClient(config, client.HTTP())
	if err != nil {
		return nil, fmt.Errorf("replicas: connection for leases: %w", err)
	}
	return &leaseClient{namespace: namespace, client: client, rest: requests}, nil
}

// newInformer returns an informer for one Lease.
func (c *leaseClient) newInformer(name string) *informer.Informer {
	source := listwatch.NewUnlimited(c.client, leaseKind, listwatch.Options{
		Namespace:     c.namespace,
		FieldSelector: "metadata.name=" + name,
	})

	// Without streaming, each attempt costs only one request if RBAC forbids it.
	options := reflector.Options{NoStreaming: true}
	return informer.New(source, informer.Options{Reflector: options})
}

// do sends a request for a Lease, and returns the resulting Lease. A read of a
// Lease that does not exist returns nil without an error.
//
// base is the last known state of the Lease, or nil if there is none. A write
// sends a copy of base with the values of the request's record, or creates the
// Lease if it does not exist.
func (c *leaseClient) do(
	ctx context.Context, name string, request lease.Request, base *coordinationv1.Lease,
) (*coordinationv1.Lease, error) {
	if request.Action == lease.Read {
		answer := &coordinationv1.Lease{}
		err := c.send(ctx, c.rest.Get().Name(name), answer)
		if apierrors.IsNotFound(err) {
			return nil, nil
		}
		return answer, err
	}

	// The copy keeps the fields of other clients. It also has the
	// resourceVersion, so the server refuses the write if the Lease has changed.
	object := base.DeepCopy()
	call := c.rest.Put().Name(name)
	if request.Record.Missing || base == nil {
		object = &coordinationv1.Lease{
			Namespace: c.namespace, Name: name,
		}
		call = c.rest.Post()
	}
	applyWrite(object, request)

	answer := &coordinationv1.Lease{}
	return answer, c.send(ctx, call.Body(object), answer)
}

// applyWrite changes object as the request says.
func applyWrite(object *coordinationv1.Lease, request lease.Request) {
	setAnnotation(object, wantedByAnnotation, request.Record.Wanted)
	setAnnotation(object, layoutAnnotation, request.Record.Layout)

	// A process that only asks for the Lease leaves the holder's fields alone.
	if request.Action != lease.Ask {
		setRecord(&object.Spec, request.Record)
		delete(object.Annotations, stateAnnotation)
		if state := request.Record.State; state != "" {
			setAnnotation(object, stateAnnotation, string(state)+stateSuffix(request.Record))
		}
	}
}

// stateSuffix returns the end of the stateAnnotation, which ties the
// state to one renewal.
func stateSuffix(r lease.Record) string {
	return " at " + r.Renewed.UTC().Format(metav1.RFC3339Micro)
}

// setAnnotation sets an annotation, or removes it if value is empty.
func setAnnotation(object *coordinationv1.Lease, name, value string) {
	if value == "" {
		delete(object.Annotations, name)
		return
	}
	metav1.SetMetaDataAnnotation(&object.ObjectMeta, name, value)
}

// send sends a request once, without the retries of client-go, because
// lease.Machine decides when to repeat it.
func (c *leaseClient) send(
	ctx context.Context, r *rest.Request, answer *coordinationv1.Lease,
) error {
	return r.Namespace(c.namespace).
		Resource(leaseKind.GVR.Resource).
		MaxRetries(0).
		Do(ctx).
		Into(answer)
}

// isNotFound reports whether the server gave the reason NotFound. Unlike
// apierrors.IsNotFound, it does not go by the status code alone.
func isNotFound(err error) bool {
	return apierrors.ReasonForError(err) == metav1.StatusReasonNotFound
}

// recordOf returns the content of a Lease. nil means that the Lease does not exist.
func recordOf(object *coordinationv1.Lease) lease.Record {
	if object == nil {
		return lease.Record{Missing: true}
	}

	version, _ := strconv.ParseUint(object.ResourceVersion, 10, 64) // the API promises a number
	spec := object.Spec
	r := lease.Record{
		Version:     version,
		Holder:      ptr.Deref(spec.HolderIdentity, ""),
		Duration:    time.Duration(ptr.Deref(spec.LeaseDurationSeconds, 0)) * time.Second,
		Acquired:    ptr.Deref(spec.AcquireTime, metav1.MicroTime{}).Time,
		Renewed:     ptr.Deref(spec.RenewTime, metav1.MicroTime{}).Time,
		Transitions: ptr.Deref(spec.LeaseTransitions, 0),
		Wanted:      object.Annotations[wantedByAnnotation],
		Layout:      object.Annotations[layoutAnnotation],
	}

	// A state that was written for another renewal no longer applies.
	if state, ok := strings.CutSuffix(object.Annotations[stateAnnotation], stateSuffix(r)); ok {
		r.State = lease.State(state)
	}
	return r
}

// setRecord sets the fields that a record has, as client-go's leader election does.
func setRecord(spec *coordinationv1.LeaseSpec, r lease.Record) {
	seconds := int32(r.Duration / time.Second)
	spec.HolderIdentity = &r.Holder
	spec.LeaseDurationSeconds = &seconds
	spec.LeaseTransitions = &r.Transitions
	spec.AcquireTime = &metav1.MicroTime{Time: r.Acquired}
	spec.RenewTime = &metav1.MicroTime{Time: r.Renewed}
}
