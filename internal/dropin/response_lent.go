package dropin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// This file reads the items or events of a response whose body the transport has lent
// to the informer: see LendBodies.

// readerOptions returns the options for reading a lent body. Like client-go, they
// accept large objects. They free idle buffers, which could take more memory than all
// objects of a small kind.
func (s *source) readerOptions() wire.Options {
	return wire.Options{
		KeepManagedFields: !s.skipsManagedFields(),
		MaxObject:         math.MaxInt32,
		FreeIdleBuffer:    true,
	}
}

// expectedKind returns the kind that the events of a watch must name, or "" if any
// will do. Only a Direct has its body lent, so the informer has an example.
func (s *source) expectedKind() (kind string, isGuess bool) {
	switch example := s.informer.example.(type) {
	case *metav1.PartialObjectMetadata:
		return "PartialObjectMetadata", false
	case runtime.Unstructured:
		return cmp.Or(s.declaredKind.Kind, example.GetObjectKind().GroupVersionKind().Kind), false
	}
	if !s.declaredKind.Empty() {
		return s.declaredKind.Kind, false
	}

	// A scheme may register the type under any kind. So its Go name is certain only
	// if the request was for the built-in resource of that name.
	name := reflect.TypeOf(s.informer.example).Elem().Name()
	requested := s.informer.Kind().GVR
	named := requested.GroupVersion().WithKind(name)
	resource, _ := meta.UnsafeGuessKindToResource(named)
	return name, resource != requested || !scheme.Scheme.Recognizes(named)
}

// encodedItems reads the items of a list from a lent body.
type encodedItems struct {
	source *source
	body   *listBody
	reader *wire.ListReader
	frames frameReader // calls reader
}

func (s *source) readList(ctx context.Context, body *lentBody) *encodedItems {
	l := &encodedItems{source: s, body: &listBody{ReadCloser: body, began: time.Now()}}
	l.reader = wire.NewListReader(l.body, body.encoding, s.readerOptions())
	l.frames = frameReader{body: body, read: l.read, decode: l.decode, isSerial: s.hasOwnDecoder}
	l.frames.prefetch(ctx)
	return l
}

func (l *encodedItems) read() (f frame) {
	f.Object, f.err = l.reader.Next()
	f.implied = schema.FromAPIVersionAndKind(l.reader.ItemKind())
	f.isItem = f.err == nil
	return f
}

func (l *encodedItems) decode(f *frame) {
	if !f.isItem {
		return
	}

	var isChecked bool
	f.received, isChecked = l.source.checkOnly(f.Object)
	if !isChecked {
		f.received = l.source.decodeItem(f.Object, f.implied)
	}
}

func (l *encodedItems) next() (receivedObject, error) {
	f := l.frames.next()
	if f.err != nil {
		isLastPage := errors.Is(f.err, io.EOF) && l.reader.Meta().Continue == ""
		l.source.listFailures.noteEnd(f.err, l.body, isLastPage)
		return receivedObject{}, f.err
	}
	received := f.received

	// An unstructured item needs a kind, but the JSON of a list may name the kind
	// only after the items. client-go can read such a list, because it holds all
	// of it in memory. So fail this attempt, and leave the next one to client-go.
	value, isUnstructured := received.value.(*unstructured.Unstructured)
	lacksKind := isUnstructured && value.GetKind() == ""
	if lacksKind && received.err != nil {
		l.source.listFailures.noteUnreadable()
		return receivedObject{}, received.err
	}
	return received, nil
}

func (l *encodedItems) Meta() (resourceVersion, continueToken string) {
	return l.reader.Meta().ResourceVersion, l.reader.Meta().Continue
}

func (l *encodedItems) Close() error { return l.frames.Close() }

// encodedEvents reads the events of a watch from a lent body.
type encodedEvents struct {
	source *source
	reader *wire.WatchReader
	frames frameReader // calls reader

	// isKindGuessed is set until an object has confirmed a guess of expectedKind.
	isKindGuessed bool

	// unusedWatch is what the ListerWatcher has returned. It gets no events,
	// because client-go was given an emptyBody, but it must still be stopped. It is
	// nil if that has been done.
	unusedWatch apiwatch.Interface
}

// readWatch returns the events of a watch. isList says that it is a streaming list.
func (s *source) readWatch(
	ctx context.Context, body *lentBody, unused apiwatch.Interface, isList bool,
) *encodedEvents {
	e := &encodedEvents{source: s, unusedWatch: unused}

	// client-go's watch holds a goroutine and a buffer until it is stopped.
	if body.outlivesEmptyBody {
		unused.Stop()
		e.unusedWatch = nil
	}

	options := s.readerOptions()
	options.Kind, e.isKindGuessed = s.expectedKind()
	e.reader = wire.NewWatchReader(body, body.encoding, options)

	e.frames = frameReader{body: body, read: e.read, decode: e.decode, isSerial: s.hasOwnDecoder}
	if isList {
		e.frames.prefetch(ctx)
	}
	return e
}

func (e *encodedEvents) read() (f frame) {
	f.WatchEvent, f.err = e.reader.Next()
	f.isItem = watch.EventType(f.Type) == watch.EventAdded
	return f
}

func (e *encodedEvents) decode(f *frame) {
	if !isChange(watch.EventType(f.Type)) {
		return
	}

	var isChecked bool
	f.received, isChecked = e.source.checkOnly(f.Object)
	if !isChecked {
		f.received = e.source.decode(f.Object)
	}
}

// errDoubtfulKind says that the first object of a watch has another kind than the
// informer has guessed. Only the client's scheme can tell which one is wrong.
var errDoubtfulKind = errors.New("the watch has sent an unexpected kind")

func (e *encodedEvents) next() (event protocol.Event, received receivedObject, err error) {
	frame := e.frames.next()
	if errors.Is(frame.err, wire.ErrWrongKind) {
		if e.isKindGuessed {
			return event, received, errDoubtfulKind
		}

		// A list repairs what this event may have replaced. But if a proxy adds one to
		// each watch, only client-go's way of skipping them keeps a watch running.
		e.source.leavesWatchesToClient = true
	}
	if frame.err != nil {
		return event, received, frame.err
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
	if frame.Object == nil {
		return event, received, nil
	}

	e.isKindGuessed = false
	if !isChange(event.Type) {
		what := fmt.Sprintf("an event has the unknown type %q", event.Type)
		return event, received, &wire.Error{What: what, Object: true}
	}
	return event, frame.received, nil
}

func (e *encodedEvents) Close() error {
	if e.unusedWatch != nil {
		defer e.unusedWatch.Stop()
	}
	return e.frames.Close()
}
