// Package protocol defines the interface between a reflector, which decides
// when to list and watch, and its source, which sends these requests. It is a
// package of its own so that neither has to import the other.
package protocol

import (
	"context"
	"errors"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Source lists and watches the objects of one kind. listwatch.New returns one
// for a server. Its methods are safe for concurrent use.
//
// A Source and its streams return a *watcherr.Error, io.EOF at the regular end of
// a stream, or the cause of a context that ended.
type Source interface {
	// List opens a list, or one page of it.
	List(context.Context, ListOptions) (ListStream, error)
	// Watch opens a watch.
	Watch(context.Context, WatchOptions) (Stream, error)
}

// ListOptions are the parameters of a list. Selectors belong to the Source.
type ListOptions struct {
	// ResourceVersion is the oldest version that is wanted. "" asks for the newest
	// state, "0" for any.
	ResourceVersion string
	// Exact asks for the state at ResourceVersion, and no newer one.
	Exact bool
	// Limit is the number of objects in one page; 0 asks for all.
	Limit int64
	// Continue is the continue token of the previous page.
	Continue string
	// VersionOnly says that the caller wants only the list's resourceVersion, so
	// the Source may leave the objects out. The caller times the answer, so the
	// request must not queue in a rate limiter. It may fail instead.
	VersionOnly bool
	// IsRetry says that the list repeats one that has failed. If the Source has
	// learned since then that the kind is missing, it need not ask again.
	IsRetry bool
}

// WatchOptions are the parameters of a watch.
type WatchOptions struct {
	// ResourceVersion is the version after which the watch starts. With
	// SendInitialEvents it is the oldest version that is wanted, as in
	// ListOptions.
	ResourceVersion string
	// SendInitialEvents asks for a streaming list: an ADDED event for each object, a
	// bookmark with InitialEventsEnd, then changes.
	SendInitialEvents bool
	// Timeout is the time after which the server ends the watch, in whole seconds.
	// Zero leaves it to the server.
	Timeout time.Duration
}

// ListStream reads a list object by object. It is for one goroutine. Only Close
// may be called from another one.
type ListStream interface {
	// Next returns the next object, or io.EOF after the last one. The object may
	// be valid only until the next call; Clone returns one that stays valid. After
	// a *watcherr.Error of BadObject the next call returns the next object.
	Next() (*wire.Object, error)
	// Meta returns the list's resourceVersion and its continue token. It is
	// complete once Next has returned io.EOF.
	Meta() (resourceVersion, continueToken string)
	// Close frees the connection. It may be called more than once.
	Close() error
}

// Stream reads a watch event by event. It is for one goroutine. Only Close may
// be called from another one.
type Stream interface {
	// Next waits for the next event. It returns io.EOF when the server has ended
	// the watch regularly. The event's Object may be valid only until the next
	// call; Clone returns one that stays valid. After a *watcherr.Error of type
	// BadObject the next call returns the next event. Other errors end the
	// stream.
	Next() (Event, error)
	// Close frees the connection and ends a blocked Next. It may be called more
	// than once.
	Close() error
}

// The types of events that only a Stream has. Handlers never get them.
const (
	EventBookmark watch.EventType = "BOOKMARK"
	EventError    watch.EventType = "ERROR"
)

// Event is one event of a Stream. Handlers get an informer.Event.
type Event struct {
	Type watch.EventType
	// Object is set unless Type is EventBookmark or EventError.
	Object *wire.Object
	// ResourceVersion is set for an EventBookmark. The server has sent every
	// change up to it.
	ResourceVersion string
	// InitialEventsEnd is set on the bookmark after the last object of a streaming
	// list.
	InitialEventsEnd bool
	// Err is set when Type is EventError.
	Err *watcherr.Error
	// More reports that Next returns the next event without waiting, so that
	// handlers can be woken once for several events. It may always be false.
	More bool
}

// ErrDiscovery is wrapped by the error of a Source that was forbidden to ask
// the server's discovery API whether an optional kind exists. Unlike a
// forbidden list, such an error is no sign that the kind is installed.
var ErrDiscovery = errors.New("discovery is forbidden")

// ErrKindGone is wrapped by the error of a Source if the server's discovery API
// confirms that it lacks the kind. A 404 alone does not show that.
var ErrKindGone = errors.New("the server does not have the kind")
