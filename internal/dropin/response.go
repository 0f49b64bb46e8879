package dropin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	apiwatch "k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/watch"
)

// A list or watch is read in one of two ways. If the transport has lent its
// body to the informer (see transport.go), encodedItems or encodedEvents decode
// one object at a time. Otherwise the ListerWatcher has decoded the objects,
// and decodedItems or decodedEvents pass them on.

// arrival is an object as it came from the server: decoded, but not yet
// transformed. It is valid until the next one is read.
type arrival struct {
	key     watch.Key
	version string
	value   any
	err     error // why there is no value
	isEvent bool  // it came from a watch, which may be a streaming list
}

// items iterates over the objects of a list. next returns io.EOF after the last
// one.
type items interface {
	next() (arrival, error)
	Meta() (resourceVersion, continueToken string)
	io.Closer
}

// events iterates over the events of a watch. next returns the event and its
// object separately, or io.EOF when the watch ends normally.
type events interface {
	next() (protocol.Event, arrival, error)
	io.Closer
}

// openList sends a list request. It borrows the body if it can, unless the
// previous list has broken off: see source.hasBrokenOff.
func (s *source) openList(ctx context.Context, o metav1.ListOptions) (items, error) {
	request := ctx
	var lent <-chan *lentBody
	if !s.hasBrokenOff {
		request, lent = s.askForBody(ctx)
	}
	s.hasBrokenOff = false

	// If the body is lent, the ListerWatcher returns only when the request has
	// ended, so it needs a goroutine of its own.
	var list runtime.Object
	returned := make(chan error, 1)
	go func() {
		var err error
		list, err = callListerWatcher(request, s.lw.ListWithContext, o)
		returned <- err
	}()

	select {
	case body := <-lent:
		s.informer.ownWrites.logIfUnseen()
		reader := wire.NewListReader(body, body.encoding, readerOptions)
		return &encodedItems{Closer: body, source: s, reader: reader}, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case err := <-returned:
		if err != nil {
			return nil, err
		}
		s.informer.ownWrites.logIfUnseen()
		return newDecodedItems(list)
	}
}

// openWatch sends a watch request, and borrows the body if it can. The transport
// lends it before the ListerWatcher returns, so there is no need to wait for it.
func (s *source) openWatch(ctx context.Context, o metav1.ListOptions) (events, error) {
	request, lent := s.askForBody(abortOnHiddenError(ctx))
	w, err := callListerWatcher(request, s.lw.WatchWithContext, o)

	// If the transport has aborted the request, the real error is in the context.
	// client-go knows only that it was canceled.
	if cause := context.Cause(request); errors.Is(cause, errNoAnswer) {
		return nil, cause
	}
	if err != nil {
		return nil, err
	}

	// client-go turns a timeout or reset into an empty watch. If the client lacks
	// the transport of LendBodies, that is the only sign of such an error.
	if reflect.TypeOf(w) == reflect.TypeOf(apiwatch.NewEmptyWatch()) {
		return nil, fmt.Errorf("%w: %w", errNoAnswer, io.ErrUnexpectedEOF)
	}

	s.informer.ownWrites.logIfUnseen()
	select {
	case body := <-lent:
		reader := wire.NewWatchReader(body, body.encoding, s.watchReaderOptions())
		return &encodedEvents{source: s, idle: w, body: body, reader: reader}, nil
	default:
		return &decodedEvents{source: s, watch: w, ended: ctx.Done()}, nil
	}
}

// askForBody returns the context for a request, and a channel that may receive
// the body of its response. The channel is nil unless the ListerWatcher is a
// Direct, because any other may filter or change the objects.
//
// Such a ListerWatcher also gets the context of Run instead of ctx, as it would
// from client-go, because it may keep using it after the request.
func (s *source) askForBody(ctx context.Context) (context.Context, <-chan *lentBody) {
	if !s.isDirect {
		return s.runCtx, nil
	}
	return borrowBody(writes.FindHub(ctx, s.informer.ownWrites.follow))
}

// readerOptions are the options for reading a lent body. Like client-go, they
// keep managedFields, and accept large objects. They free idle buffers, which
// could take more memory than all objects of a small kind.
var readerOptions = wire.Options{
	KeepManagedFields: true,
	MaxObject:         math.MaxInt32,
	FreeIdleBuffer:    true,
}

// watchReaderOptions returns options that refuse events of another kind. That
// works only for built-in types, because only they are sure to be named after
// their kind.
func (s *source) watchReaderOptions() wire.Options {
	o := readerOptions
	if t := reflect.TypeOf(s.informer.example).Elem(); strings.HasPrefix(t.PkgPath(), "k8s.io/api/") {
		o.Kind = t.Name()
	}
	return o
}

// encodedItems reads the items of a list from a lent body.
type encodedItems struct {
	io.Closer
	source *source
	reader *wire.ListReader
}

func (l *encodedItems) next() (arrival, error) {
	object, err := l.reader.Next()
	if err != nil {
		l.source.hasBrokenOff = err != io.EOF
		return arrival{}, err
	}

	implied := schema.FromAPIVersionAndKind(l.reader.ItemKind())
	a := l.source.decodeItem(object, implied)

	// The list may name the kind only after its items. client-go can read that,
	// because it holds the whole list, so leave the next attempt to it.
	value, isUnstructured := a.value.(*unstructured.Unstructured)
	lacksKind := isUnstructured && value.GetKind() == ""
	if lacksKind && a.err != nil {
		l.source.hasBrokenOff = true
		return arrival{}, a.err
	}
	return a, nil
}

func (l *encodedItems) Meta() (resourceVersion, continueToken string) {
	return l.reader.Meta().ResourceVersion, l.reader.Meta().Continue
}

// encodedEvents reads the events of a watch from a lent body.
type encodedEvents struct {
	source *source
	idle   apiwatch.Interface // the ListerWatcher's own watch, which gets no events
	body   io.Closer
	reader *wire.WatchReader
}

func (e *encodedEvents) next() (event protocol.Event, a arrival, err error) {
	frame, err := e.reader.Next()
	if err != nil {
		return event, a, err
	}

	event = protocol.Event{
		Type:             watch.EventType(frame.Type),
		ResourceVersion:  frame.ResourceVersion,
		InitialEventsEnd: frame.InitialEventsEnd,
		More:             frame.More,
	}
	if event.Type == protocol.EventError {
		request := connection.Request{Verb: "watch", What: e.source.informer.Name()}
		event.Err = request.EventError(frame.Status)
	}
	if frame.Object != nil {
		a = e.source.decode(frame.Object)
	}
	return event, a, nil
}

func (e *encodedEvents) Close() error {
	defer e.idle.Stop()
	return e.body.Close()
}

// decodedItems yields the items of a list that the ListerWatcher has decoded.
type decodedItems struct {
	version, continueToken string
	left                   []runtime.Object
}

func newDecodedItems(list runtime.Object) (items, error) {
	metadata, err := meta.ListAccessor(list)
	if err != nil {
		return nil, err
	}

	// Each item gets its own allocation, or one of them would keep the whole list
	// in memory.
	values, err := meta.ExtractListWithAlloc(list)
	return &decodedItems{
		version:       metadata.GetResourceVersion(),
		continueToken: metadata.GetContinue(),
		left:          values,
	}, err
}

func (l *decodedItems) next() (arrival, error) {
	if len(l.left) == 0 {
		return arrival{}, io.EOF
	}

	// Clear the slot, so that the value can be freed before the list ends.
	value := l.left[0]
	l.left[0] = nil
	l.left = l.left[1:]
	return arrivalOf(value), nil
}

func (l *decodedItems) Meta() (resourceVersion, continueToken string) {
	return l.version, l.continueToken
}

func (l *decodedItems) Close() error { return nil }

// arrivalOf returns the arrival for a value that the ListerWatcher decoded.
func arrivalOf(value runtime.Object) arrival {
	m, err := meta.Accessor(value)
	if err != nil {
		return arrival{err: err}
	}
	return arrival{
		key:     watch.Key{Namespace: m.GetNamespace(), Name: m.GetName()},
		version: m.GetResourceVersion(),
		value:   value,
	}
}

// decodedEvents yields the events of a watch that the ListerWatcher decodes.
type decodedEvents struct {
	source *source
	watch  apiwatch.Interface
	ended  <-chan struct{} // closed when the request's context ends
}

func (e *decodedEvents) next() (protocol.Event, arrival, error) {
	select {
	case <-e.ended:
		return protocol.Event{}, arrival{}, context.Canceled
	case received, isOpen := <-e.watch.ResultChan():
		if !isOpen {
			return protocol.Event{}, arrival{}, io.EOF
		}
		event, a := e.translate(received)
		return event, a, nil
	}
}

// errOtherType marks an event whose object does not match the example. Such an
// event is logged and skipped.
var errOtherType = errors.New("the watch has sent another type")

// translate converts an event of client-go. An object of an unexpected type or
// kind becomes an arrival with errOtherType.
func (e *decodedEvents) translate(received apiwatch.Event) (protocol.Event, arrival) {
	event := protocol.Event{Type: watch.EventType(received.Type)}
	a := arrivalOf(received.Object)
	example := e.source.informer.example
	switch {
	case received.Type == apiwatch.Error:
		event.Err = e.source.failure("watch", apierrors.FromObject(received.Object))
	case example != nil && reflect.TypeOf(received.Object) != reflect.TypeOf(example):
		a = arrival{
			err: fmt.Errorf("%w: a %T instead of a %T", errOtherType, received.Object, example),
		}
	case isOtherKind(received.Object, example):
		a = arrival{err: fmt.Errorf("%w: the kind %q instead of %q", errOtherType,
			guessKind(received.Object), guessKind(example))}
	case received.Type == apiwatch.Bookmark && a.err == nil:
		bookmark, _ := meta.Accessor(received.Object)
		event.ResourceVersion = a.version
		event.InitialEventsEnd = bookmark.GetAnnotations()[metav1.InitialEventsAnnotationKey] == "true"
	}
	return event, a
}

func (e *decodedEvents) Close() error {
	e.watch.Stop()
	return nil
}
