package listwatch

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// watchStream is an open watch. The server keeps the response open, and appends
// an event for each change. In JSON it looks like this:
//
//	{"type":"ADDED","object":{"metadata":{"name":"a","resourceVersion":"7"}}}
//	{"type":"MODIFIED","object":{"metadata":{"name":"a","resourceVersion":"8"}}}
//	{"type":"DELETED","object":{"metadata":{"name":"a","resourceVersion":"9"}}}
//
// The reflector calls Next for one event after the other. Objects stay encoded,
// and only their metadata is parsed.
type watchStream struct {
	*responseBody
	reader *wire.WatchReader
}

func newWatchStream(b *responseBody, reading wire.Options) *watchStream {
	return &watchStream{responseBody: b, reader: wire.NewWatchReader(b.stream, b.encoding, reading)}
}

// Next waits for the next event. It implements protocol.Stream.
func (s *watchStream) Next() (protocol.Event, error) {
	if err := s.beginRead(); err != nil {
		return protocol.Event{}, err
	}
	frame, err := s.reader.Next()
	if err != nil {
		return protocol.Event{}, s.failRead(err)
	}
	s.endRead()

	if frame.Object != nil {
		frame.Object, err = s.source.acceptObject(frame.Object)
		if err != nil {
			return protocol.Event{}, err
		}
	}

	event := protocol.Event{
		Type:             watch.EventType(frame.Type),
		Object:           frame.Object,
		ResourceVersion:  frame.ResourceVersion,
		InitialEventsEnd: frame.InitialEventsEnd,
		More:             frame.More,
	}
	if event.Type == protocol.EventError {
		event.Err = s.request.EventError(frame.Status)
	}
	return event, nil
}

// listStream is an open list. It returns the objects as they arrive, without
// waiting for the whole response.
type listStream struct {
	*responseBody
	reader *wire.ListReader
}

func newListStream(b *responseBody, reading wire.Options) *listStream {
	return &listStream{responseBody: b, reader: wire.NewListReader(b.stream, b.encoding, reading)}
}

// Next returns the next object. It implements protocol.ListStream.
func (l *listStream) Next() (*wire.Object, error) {
	if err := l.beginRead(); err != nil {
		return nil, err
	}
	object, err := l.reader.Next()
	if err != nil {
		return nil, l.failRead(err)
	}
	l.endRead()

	return l.source.acceptObject(object)
}

// Meta implements protocol.ListStream.
func (l *listStream) Meta() (resourceVersion, continueToken string) {
	meta := l.reader.Meta()
	return meta.ResourceVersion, meta.Continue
}

// acceptObject prepares an object of a list or watch for the store. It reduces
// the object to what the options keep, and marks it for compaction. It also
// records in hasReadObject that the server's encoding works. The error is that
// of IdentityOf, after which the stream can go on.
func (s *Source) acceptObject(object *wire.Object) (*wire.Object, error) {
	s.hasReadObject.Store(true)

	if s.options.IdentityOnly {
		identity, err := IdentityOf(object)
		if err != nil {
			return nil, err
		}
		object = identity
	}

	// The store saves memory by sharing equal bytes between objects. These marks
	// limit that to one namespace for a Secret, and have the text of a ConfigMap
	// compressed.
	if s.readsSecrets {
		object.MarkSecret()
	}
	if s.readsConfigMaps {
		object.MarkConfigMap()
	}
	return s.ApplyView(object), nil
}

// ApplyView returns an object with only the fields of the Source's view (see
// Options.View), or the object itself if there is no view.
func (s *Source) ApplyView(object *wire.Object) *wire.Object {
	if s.view == nil {
		return object
	}
	return s.view.Apply(object)
}

// IdentityOf returns an object with only the fields that Options.IdentityOnly
// keeps. It shares no memory with the original. The error is a *watcherr.Error of
// type BadObject.
func IdentityOf(object *wire.Object) (*wire.Object, error) {
	whole, err := codec.As[metav1.PartialObjectMetadata](object)
	if err != nil {
		return nil, &watcherr.Error{Type: watcherr.BadObject, Message: err.Error(), Err: err}
	}

	var kept metav1.PartialObjectMetadata
	kept.Namespace = whole.Namespace
	kept.Name = whole.Name
	kept.UID = whole.UID
	kept.ResourceVersion = whole.ResourceVersion
	kept.Labels = whole.Labels
	if whole.DeletionTimestamp != nil {
		kept.DeletionTimestamp = whole.DeletionTimestamp
		kept.DeletionGracePeriodSeconds = whole.DeletionGracePeriodSeconds
		kept.Finalizers = whole.Finalizers
	}
	if owner := metav1.GetControllerOfNoCopy(whole); owner != nil {
		kept.OwnerReferences = []metav1.OwnerReference{*owner}
	}

	identity, err := codec.Encode(&kept)
	if err != nil {
		return nil, &watcherr.Error{Type: watcherr.BadObject, Message: err.Error(), Err: err}
	}
	return identity, nil
}
