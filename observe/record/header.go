package record

import (
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/kube"
)

// Schema names the format. New fields and new kinds of line keep the name. A field
// that is removed or changes its meaning needs a new one.
const Schema = "hark.record/v1"

// Header describes a recording.
type Header struct {
	// ID is random.
	ID string
	// Time when the recording was begun.
	Time time.Time
	// Server is the version of the API server, such as "v1.37.2"; "" if unknown.
	Server string
	// Redacted lists the redacted paths, besides the values of Secrets.
	Redacted []string
	// Streams lists the streams known when the recording began. More may follow.
	Streams []Stream
}

// Stream describes recorded objects: their kind and selection.
type Stream struct {
	Kind          kube.Kind
	Namespace     string // "" is all
	LabelSelector string
	FieldSelector string
}

// StreamOf returns the stream of a kube.Source.
func StreamOf(kind kube.Kind, o kube.SourceOptions) Stream {
	s := Stream{Kind: kind, LabelSelector: o.LabelSelector, FieldSelector: o.FieldSelector}
	if kind.Namespaced {
		s.Namespace = o.Namespace
	}
	return s
}

// streamLine is the written form of a Stream.
type streamLine struct {
	Group         string `json:"group,omitempty"`
	Version       string `json:"version"`
	Kind          string `json:"kind"`
	Resource      string `json:"resource"`
	Singular      string `json:"singular,omitempty"`
	Namespaced    bool   `json:"namespaced"`
	Namespace     string `json:"namespace,omitempty"`
	LabelSelector string `json:"labelSelector,omitempty"`
	FieldSelector string `json:"fieldSelector,omitempty"`
}

func newStreamLine(s Stream) streamLine {
	return streamLine{
		Group: s.Kind.GVK.Group, Version: s.Kind.GVK.Version, Kind: s.Kind.GVK.Kind,
		Resource: s.Kind.GVR.Resource, Singular: s.Kind.Singular, Namespaced: s.Kind.Namespaced,
		Namespace: s.Namespace, LabelSelector: s.LabelSelector, FieldSelector: s.FieldSelector,
	}
}

// toStream is the inverse of newStreamLine. Recorded objects are always in JSON.
func (l streamLine) toStream() Stream {
	gvk := schema.GroupVersionKind{Group: l.Group, Version: l.Version, Kind: l.Kind}
	return Stream{
		Kind: kube.Kind{
			GVK: gvk, GVR: gvk.GroupVersion().WithResource(l.Resource),
			Singular: l.Singular, Namespaced: l.Namespaced, Watchable: true,
		},
		Namespace: l.Namespace, LabelSelector: l.LabelSelector, FieldSelector: l.FieldSelector,
	}
}
