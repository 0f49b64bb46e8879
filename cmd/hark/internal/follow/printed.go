package follow

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/kube"
)

// toPrinterEvent converts an informer's event, which holds encoded objects, to
// the event that a printer takes. It decodes only the states of the object that
// p needs. If the new state cannot be decoded, the error is in the result's
// Err.
func toPrinterEvent(
	p *printer.Printer, kind kube.Kind, e informer.Event, at time.Time,
) printer.Event {
	object := e.Object()
	event := printer.Event{
		Time:   at,
		Type:   e.Type,
		Cause:  e.Cause,
		Kind:   kind.GVK,
		Key:    e.Key,
		Merged: e.Merged,
	}
	if object != nil {
		event.ResourceVersion = object.ResourceVersion()
		event.Deleting = object.Deleting()
	}

	// The error is dropped, because a pod that does not fit its Go type is decoded
	// into a map below, in which some of its status may still be readable.
	if p.UsesPod(event) {
		event.Pod, _ = codec.As[corev1.Pod](object)
	}

	needsObject, needsOld := p.NeededStates(event)
	if needsObject {
		event.Object, event.Err = Decode(kind, object)
	}
	if needsOld {
		// The error is dropped, because the old state was the new state of an
		// earlier event, and is not what this event reports.
		event.Old, _ = Decode(kind, e.Old)
	}
	return event
}

// Decode decodes an object into a map. For a nil object, which stands for an
// unknown state, it returns nil and no error.
func Decode(kind kube.Kind, object *wire.Object) (map[string]any, error) {
	if object == nil {
		return nil, nil
	}
	var decoded unstructured.Unstructured
	if err := codec.Decode(kind.GVK, object, &decoded); err != nil {
		return nil, err
	}
	return decoded.Object, nil
}
