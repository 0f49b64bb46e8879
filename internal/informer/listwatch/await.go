package listwatch

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

var _ reflector.Awaiter = (*Source)(nil)

var errNotCustom = errors.New("listwatch: not a custom resource")

// errServed ends Await with success.
var errServed = errors.New("listwatch: the kind is served")

// Await waits until the server has the kind, which must be a custom resource. It watches the
// CustomResourceDefinition, and needs permission for that. An informer calls it when the
// server does not have the kind. Errors: the cause of ctx, or the reason why the definition
// cannot be watched.
func (s *Source) Await(ctx context.Context) error {
	kind := s.Kind()
	if s.options.Optional {
		_, err := awaitKind(ctx, s.client, kind.GVK.Group, s.discoverKind)
		return err
	}
	if !strings.Contains(kind.GVR.Group, ".") {
		return errNotCustom
	}
	definitions := New(s.client, definitionKind, kube.SourceOptions{
		FieldSelector: "metadata.name=" + kind.GVR.GroupResource().String(),
	})

	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	version := kind.GVR.Version
	if s.options.AnyVersion {
		version = ""
	}
	w := &definitionSink{end: end, found: func(o *wire.Object) {
		if servesVersion(o, version) {
			end(errServed)
		}
	}}
	err := reflector.New(definitions, w, reflector.Options{NoStreaming: true, OnStatus: w.stopOnPermanentFailure}).Run(ctx)
	if err == errServed {
		return nil
	}
	return err
}

var definitionKind = kube.Kind{
	GVR:      schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"},
	GVK:      schema.GroupVersionKind{Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition"},
	Singular: "customresourcedefinition", Watchable: true,
}

// definitionSink is a reflector.Sink for definitions. It keeps none.
type definitionSink struct {
	found func(*wire.Object) // gets each new state
	end   context.CancelCauseFunc
}

// Begin implements reflector.Sink.
func (w *definitionSink) Begin(bool) {}

// Put implements reflector.Sink.
func (w *definitionSink) Put(o *wire.Object) (stale bool) {
	w.found(o)
	return false
}

// Commit implements reflector.Sink.
func (w *definitionSink) Commit(wire.Version, bool) {}

// Apply implements reflector.Sink.
func (w *definitionSink) Apply(t watch.EventType, o *wire.Object) (follows bool) {
	if t != watch.EventDeleted {
		w.Put(o)
	}
	return true
}

// Advance implements reflector.Sink.
func (w *definitionSink) Advance(wire.Version) {}

// Flush implements reflector.Sink.
func (*definitionSink) Flush() {}

// stopOnPermanentFailure ends Await after a failure that a retry does not cure.
func (w *definitionSink) stopOnPermanentFailure(s watch.Status) {
	if s.Phase != watch.PhaseWaiting || s.Reason == nil {
		return
	}
	switch s.Reason.Type {
	case watch.ErrorUnauthorized, watch.ErrorForbidden, watch.ErrorNotFound, watch.ErrorInvalid:
		w.end(fmt.Errorf("listwatch: the definition cannot be watched: %w", s.Reason))
	}
}

// partialCRD is the part of a CustomResourceDefinition that says whether it is served.
type partialCRD struct {
	Spec struct {
		Versions []struct {
			Name   string `json:"name"`
			Served bool   `json:"served"`
		} `json:"versions"`
	} `json:"spec"`
	Status struct {
		Conditions []struct {
			Type   string `json:"type"`
			Status string `json:"status"`
		} `json:"conditions"`
	} `json:"status"`
}

// servesVersion reports whether a definition serves a version; "" means any.
func servesVersion(o *wire.Object, version string) bool {
	d, err := kube.As[partialCRD]((*watch.Object)(o))
	if err != nil || o.Deleting() {
		return false
	}
	served, established := false, false
	for _, v := range d.Spec.Versions {
		served = served || (version == "" || v.Name == version) && v.Served
	}
	for _, c := range d.Status.Conditions {
		established = established || c.Type == "Established" && c.Status == "True"
	}
	return served && established
}
