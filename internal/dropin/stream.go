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

// The reflector reads a list from a listStream, and a watch from a watchStream.
// Both take decoded objects from the response, and convert them to the form
// that the store keeps. If that fails for an object, they either skip it or
// fail as a whole: see canSkip.

// errUnstorable marks the failure of a list or watch because of one object.
var errUnstorable = errors.New("cannot cache the object")

// convert transforms an object, and returns its stored form. If the object must
// be skipped, convert logs that, and returns nil without an error.
func (s *source) convert(a arrival) (*wire.Object, error) {
	i := s.informer
	err := a.err
	var object *wire.Object
	if err == nil {
		object, err = i.toStored(a.value)
	}
	if err == nil {
		return object, nil
	}

	if !s.canSkip(a, err) {
		return nil, fmt.Errorf("%w %s: %w", errUnstorable, a.key, err)
	}

	i.logger().Error(err, "An object cannot be stored, so the cache keeps its last known state",
		"object", a.key.String(), "hint", "fix the object, its Go type or the transform")
	return nil, nil
}

// canSkip reports whether a list or watch may go on without an object that
// could not be converted because of err.
func (s *source) canSkip(a arrival, err error) bool {
	switch {
	case a.err != nil:
		// As in client-go, an object that cannot be decoded fails its list or watch
		// until it is fixed. Skipping it would look healthy, and would only move the
		// outage to the next restart. Only an event of the wrong type is skipped.
		return errors.Is(err, errOtherType)
	case errors.Is(err, errTransform):
		// client-go drops such an event, even in a streaming list.
		return a.isEvent
	default:
		// The informer is set up wrongly, or the transform has panicked. That should
		// fail the first list, where it is noticed. Later on, one object must not
		// hold up the changes of all others.
		return s.informer.HasSynced()
	}
}

// convertOrLastKnown is like convert, but returns the stored state of a skipped
// object, if there is one. Leaving the object out of a list would delete it,
// and skipping its deletion would leave it in the cache.
func (s *source) convertOrLastKnown(a arrival) (*wire.Object, error) {
	object, err := s.convert(a)
	if object == nil && err == nil {
		object = s.informer.core.Store().GetStored(a.key)
	}
	return object, err
}

// listStream implements protocol.ListStream.
type listStream struct {
	items
	source *source
	fail   func(error) error // reports an error, and translates it for the reflector
}

// Next returns the next object that is not skipped, or io.EOF after the last.
func (l *listStream) Next() (*wire.Object, error) {
	for {
		a, err := l.next()
		if err == io.EOF {
			return nil, err
		}

		var object *wire.Object
		if err == nil {
			object, err = l.source.convertOrLastKnown(a)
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

// Next returns the next event, or io.EOF when the watch ends normally.
func (w *watchStream) Next() (protocol.Event, error) {
	event, a, err := w.next()
	if err != nil {
		return event, w.handleReadError(err)
	}
	a.isEvent = true

	switch {
	case event.Type == protocol.EventError:
		return event, nil
	case event.Type == protocol.EventBookmark:
		if event.InitialEventsEnd {
			w.isListing = false
		}
		return event, nil
	case w.isListing, event.Type == watch.EventDeleted:
		event.Object, err = w.source.convertOrLastKnown(a)
	default:
		event.Object, err = w.source.convert(a)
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

// handleReadError translates an error of the response for the reflector. It
// logs an unreadable event, which causes a relist.
func (w *watchStream) handleReadError(err error) error {
	i := w.source.informer
	switch {
	case err == io.EOF:
		return err
	case isBadEvent(err) && !w.isListing:
		i.logger().Error(err, "An event cannot be read, so the informer will list again",
			"hint", "if this recurs, check any proxy in front of the API server")
		return connection.Request{Verb: "watch", What: i.Name()}.ReadError(err)
	default:
		return w.source.failure("watch", err)
	}
}

// isBadEvent reports whether an error concerns only one event, and not the
// stream as a whole.
func isBadEvent(err error) bool {
	unreadable, ok := errors.AsType[*wire.Error](err)
	return ok && unreadable.Object
}
