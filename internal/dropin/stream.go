package dropin

import (
	"errors"
	"fmt"
	"io"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

var errUnstorable = errors.New("cannot cache the object")

// accept returns the stored form of an object, or nil for one that is skipped.
//
// As in client-go, an object that cannot be decoded fails its list or watch until
// it is fixed. To skip it would look healthy, and would only move the outage to
// the next restart.
func (s *source) accept(a arrival) (*wire.Object, error) {
	i := s.informer
	err := a.err
	var object *wire.Object
	if err == nil {
		object, err = i.accept(a.value)
	}
	if err == nil {
		return object, nil
	}

	var isSkipped bool
	switch {
	case a.err != nil:
		isSkipped = errors.Is(err, errOtherType)
	case errors.Is(err, errTransform):
		// client-go drops such an event, even in a streaming list.
		isSkipped = a.isEvent
	default:
		// The informer is set up wrongly, which should show at the start.
		isSkipped = i.HasSynced()
	}
	if !isSkipped {
		return nil, fmt.Errorf("%w %s: %w", errUnstorable, a.key, err)
	}

	i.logger().Error(err, "An object cannot be stored, so the cache keeps its last known state",
		"object", a.key.String(), "hint", "fix the object, its Go type or the transform")
	return nil, nil
}

// acceptListed is like accept, but returns the last known state of a skipped
// object, if there is one. Leaving it out of a list would delete it.
func (s *source) acceptListed(a arrival) (*wire.Object, error) {
	object, err := s.accept(a)
	if object == nil && err == nil {
		object = s.informer.core.Store().GetStored(a.key)
	}
	return object, err
}

// listStream implements protocol.ListStream.
type listStream struct {
	items
	source *source
	fail   func(error) error
}

func (l *listStream) Next() (*wire.Object, error) {
	for {
		a, err := l.next()
		if err == io.EOF {
			return nil, err
		}

		var object *wire.Object
		if err == nil {
			object, err = l.source.acceptListed(a)
		}
		if err != nil {
			return nil, l.fail(err)
		}
		if object != nil {
			return object, nil
		}
	}
}

// watchStream implements protocol.Stream.
type watchStream struct {
	events
	source    *source
	isListing bool // until the end of the initial events
}

func (w *watchStream) Next() (protocol.Event, error) {
	event, a, err := w.next()
	a.isEvent = true

	switch {
	case err == io.EOF:
		return event, err
	case isBadEvent(err) && !w.isListing:
		w.source.informer.logger().Error(err,
			"An event cannot be read, so the informer will list again",
			"hint", "if this recurs, check any proxy in front of the API server")
		return event, connection.Request{Verb: "watch", What: w.source.informer.Name()}.ReadError(err)
	case err != nil:
	case event.Type == protocol.EventError:
		return event, nil
	case event.Type == protocol.EventBookmark:
		w.isListing = w.isListing && !event.InitialEventsEnd
		return event, nil
	case w.isListing, event.Type == watch.EventDeleted:
		event.Object, err = w.source.acceptListed(a)
	default:
		event.Object, err = w.source.accept(a)
	}

	if err != nil {
		return event, w.source.failure("watch", err)
	}

	// The object was skipped. A bookmark moves the watch past it, so that it is
	// not delivered again.
	if event.Object == nil {
		return protocol.Event{Type: protocol.EventBookmark, ResourceVersion: a.version}, nil
	}
	return event, nil
}

// isBadEvent reports whether an error concerns only one event, and not the
// stream as a whole.
func isBadEvent(err error) bool {
	unreadable, ok := errors.AsType[*wire.Error](err)
	return ok && unreadable.Object
}
