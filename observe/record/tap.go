package record

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/redact"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Tap records one stream. Its methods are safe for concurrent use, but the events
// of one object must be recorded in order.
type Tap struct {
	recorder *Recorder
	stream   Stream
	index    int

	// Guarded by recorder.mu.
	waits <-chan struct{} // closed when all existing objects were recorded; nil after the Synced line
	// announced is set while the stream is in Options.Streams and not registered
	// yet.
	announced bool
}

// waiting is the number of events that may wait for the Recorder. Further changes of an object are
// merged. The recording contains the number of merged changes.
const waiting = 1 << 14

// AddInformer records the events of an informer, beginning with the objects that exist.
// Pass the kind and options of the informer's source, and run the Recorder. AddInformer
// returns the error of Handle.
func (r *Recorder) AddInformer(i *informer.Informer, kind kube.Kind, o kube.SourceOptions) (*informer.Registration, error) {
	t := r.Tap(kind, o)
	known := make(chan struct{}) // registration is set
	var registration *informer.Registration
	first := sync.OnceFunc(func() {
		<-known
		t.Await(registration.Synced())
	})
	registration, err := i.Handle(func(e informer.Event) {
		first()
		t.Record(time.Now(), e)
	}, informer.HandlerOptions{Name: "record", MaxPending: waiting})
	if err != nil {
		return nil, err
	}
	close(known)
	first()
	return registration, nil
}

// Await takes a channel that is closed when all existing objects have been
// recorded, such as informer.Registration.Synced. Call it once.
func (t *Tap) Await(synced <-chan struct{}) {
	t.recorder.mu.Lock()
	defer t.recorder.mu.Unlock()
	t.waits = synced
}

// writePendingSyncedLines writes the Synced lines of streams without new events.
func (r *Recorder) writePendingSyncedLines() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.taps {
		t.writeLineIfSynced(time.Now())
	}
}

// writeLineIfSynced writes the Synced line once the awaited channel is closed. The
// caller holds the recorder's mu.
func (t *Tap) writeLineIfSynced(at time.Time) {
	select {
	case <-t.waits:
		t.waits = nil
		t.recorder.appendLine(&line{Record: syncedLine, Time: at, Stream: &t.index})
	default:
	}
}

// Record records an event with its time. Events of a resync (watch.CauseResync)
// are left out.
func (t *Tap) Record(at time.Time, e informer.Event) {
	if e.Cause == watch.CauseResync {
		return
	}
	r := t.recorder
	select {
	case <-r.failed:
		return
	default:
	}
	l := t.lineFor(e.Key, e.Object())
	l.Time, l.Type, l.Cause = at, string(e.Type), e.Cause.String()
	l.FinalStateUnknown, l.Merged = e.FinalStateUnknown, e.Merged
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failure != nil {
		return
	}
	t.writeLineIfSynced(at)
	r.stats.Events++
	r.appendLine(l)
}

// lineFor returns the line of an object, or nil if its state is unknown.
func (t *Tap) lineFor(k watch.Key, object *watch.Object) *line {
	l := &line{Record: eventLine, Stream: &t.index, Namespace: k.Namespace, Name: k.Name}
	if object == nil {
		return l
	}
	l.ResourceVersion = object.ResourceVersion()
	document, err := t.recorder.encodeObject(t.stream.Kind, object)
	if err != nil {
		l.Error = err.Error()
		document = metadataOnly(t.stream.Kind, object)
	}
	l.Object = document
	return l
}

// encodeObject returns the recorded form of an object.
func (r *Recorder) encodeObject(kind kube.Kind, object *watch.Object) ([]byte, error) {
	document, err := kind.JSON(object)
	if err != nil {
		return nil, err
	}
	secret := redact.Applies(kind.GVK.Group, kind.GVK.Kind)
	if secret || len(r.paths) > 0 {
		if document, err = r.redactObject(document, secret); err != nil {
			return nil, fmt.Errorf("redact %s: %w", object, err)
		}
	}
	if len(document) > wire.DefaultMaxObject {
		return nil, fmt.Errorf("%s is %d bytes long, more than the limit of %d", object, len(document), wire.DefaultMaxObject)
	}
	return document, nil
}

// redactObject removes the values to hide. Other objects are returned unchanged.
func (r *Recorder) redactObject(document []byte, secret bool) ([]byte, error) {
	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber() // do not change numbers
	var decoded map[string]any
	if err := decoder.Decode(&decoded); err != nil {
		return nil, errors.New("it is not a JSON object") // err might contain secret text
	}
	if secret {
		r.marker.Secret(decoded)
	}
	if !r.marker.Paths(decoded, r.paths) && !secret {
		return document, nil
	}
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(decoded)
	return bytes.TrimSuffix(out.Bytes(), []byte{'\n'}), err
}

// metadataOnly returns an object that has only its kind, name and version.
func metadataOnly(kind kube.Kind, object *watch.Object) []byte {
	k := object.Key()
	m := metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{
		Namespace: k.Namespace, Name: k.Name, UID: types.UID(object.UID()), ResourceVersion: object.ResourceVersion(),
	}}
	m.SetGroupVersionKind(kind.GVK)
	document, _ := json.Marshal(m) // strings always encode
	return document
}
