// Package recordtest replays a recording on a harktest server, to test a controller of any library.
// Load the initial objects with [Stage.Load], start the controller, and pass the events of a
// [record.Player] to [Stage.Apply].
package recordtest

import (
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
)

// Server is the part of a [harktest.Server] that a Stage uses.
type Server interface {
	Register(harktest.Kind) error
	Put(...harktest.Object) error
	Drop(...harktest.Object) error
}

// Stage replays a recording on a server, for any client. Objects are created,
// changed and deleted there as recorded, with the server's own resourceVersions.
// It is not safe for concurrent use.
type Stage struct {
	server    Server
	recording *record.Recording
	state     *record.State
}

// NewStage returns a Stage. It does nothing before Load.
func NewStage(server Server, r *record.Recording) *Stage {
	return &Stage{server: server, recording: r, state: record.NewState()}
}

// Load defines the recording's kinds on the server if necessary, and creates the
// objects of the initial state. It returns their number, and the errors of Apply.
func (s *Stage) Load() (int, error) {
	for _, stream := range s.recording.Streams {
		kind := stream.Kind
		if scheme.Scheme.Recognizes(kind.GVK) {
			continue
		}
		// Definitions of known kinds fail, which is fine. If the kind is really
		// missing, its first object returns the error.
		_ = s.server.Register(harktest.Kind{GroupVersionKind: kind.GVK, Plural: kind.GVR.Resource, ClusterScoped: !kind.Namespaced})
	}
	return len(s.recording.Initial), s.Apply(s.recording.Initial)
}

// Apply makes the changes of the events on the server. It stops with an error at the first object
// that cannot be decoded or stored.
func (s *Stage) Apply(events []record.Event) error {
	for _, e := range events {
		s.state.Apply(e)
		if err := s.apply(s.state.Newest(e, s.recording.Streams)); err != nil {
			return fmt.Errorf("recordtest: %s %s: %w", s.recording.Streams[e.Stream].Kind.GVK.Kind, e.Key, err)
		}
	}
	return nil
}

func (s *Stage) apply(e record.Event) error {
	kind := s.recording.Streams[e.Stream].Kind
	u := &unstructured.Unstructured{Object: map[string]any{}}
	if e.Type == watch.EventDeleted {
		u.SetGroupVersionKind(kind.GVK)
		u.SetNamespace(e.Key.Namespace)
		u.SetName(e.Key.Name)
		return s.server.Drop(u)
	}
	if err := kind.Decode(e.Object, u); err != nil {
		return err
	}
	u.SetResourceVersion("")
	return s.server.Put(u)
}
