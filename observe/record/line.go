package record

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// The kinds of line. Unknown kinds are skipped, so that new ones can be added to
// the schema.
const (
	headerLine = "header"
	newStream  = "stream"
	eventLine  = "event"
	syncedLine = "synced" // all existing objects of a stream were recorded
	endLine    = "end"    // the recording was closed properly
)

// line is one line of a recording.
type line struct {
	Schema string    `json:"schema"`
	Record string    `json:"record"`
	Time   time.Time `json:"time"`

	// Of a header.
	ID       string       `json:"id,omitempty"`
	Server   string       `json:"server,omitempty"`
	Redacted []string     `json:"redacted,omitempty"`
	Streams  []streamLine `json:"streams,omitempty"`

	// Fields of a new stream. Other lines refer to it by its index.
	New    *streamLine `json:"new,omitempty"`
	Stream *int        `json:"stream,omitempty"`

	// Of an event.
	Type              string          `json:"type,omitempty"`
	Cause             string          `json:"cause,omitempty"`
	Namespace         string          `json:"namespace,omitempty"`
	Name              string          `json:"name,omitempty"`
	ResourceVersion   string          `json:"resourceVersion,omitempty"`
	FinalStateUnknown bool            `json:"finalStateUnknown,omitempty"`
	Merged            int             `json:"merged,omitempty"`
	Error             string          `json:"error,omitempty"`
	Object            json.RawMessage `json:"object,omitempty"`
}

// appendTo appends the line and its line feed.
func (l *line) appendTo(dst []byte) ([]byte, error) {
	l.Schema = Schema
	buffer := bytes.NewBuffer(dst)
	encoder := json.NewEncoder(buffer)
	encoder.SetEscapeHTML(false) // do not change the objects
	if err := encoder.Encode(l); err != nil {
		return dst, err
	}
	return buffer.Bytes(), nil
}

// parseLine reads one line, without its line feed.
func parseLine(raw []byte) (*line, error) {
	var l line
	if err := json.Unmarshal(raw, &l); err != nil {
		return nil, err
	}
	switch {
	case l.Schema == Schema:
		return &l, nil
	case strings.HasPrefix(l.Schema, "hark.record/"):
		return nil, fmt.Errorf("the schema is %s, which only a newer version can read; this one reads %s", l.Schema, Schema)
	}
	return nil, errNotRecording
}

var errNotRecording = errors.New("this is not a recording of hark")

// toEvent returns the event of a line. streams is the number of known streams.
func (l *line) toEvent(streams int) (Event, error) {
	e := Event{
		Time: l.Time, Type: watch.EventType(l.Type), Key: watch.Key{Namespace: l.Namespace, Name: l.Name},
		FinalStateUnknown: l.FinalStateUnknown, Merged: l.Merged, Err: l.Error,
	}
	switch {
	case l.Stream == nil || *l.Stream < 0 || *l.Stream >= streams:
		return Event{}, errors.New("the event names an unknown stream")
	case e.Type != watch.EventAdded && e.Type != watch.EventModified && e.Type != watch.EventDeleted:
		return Event{}, fmt.Errorf("unknown event type %q", l.Type)
	case e.Key.Name == "":
		return Event{}, errors.New("the event has no name")
	}
	e.Stream = *l.Stream
	var err error
	if e.Cause, err = parseCause(l.Cause); err != nil {
		return Event{}, err
	}
	if l.Object == nil || bytes.Equal(l.Object, []byte("null")) {
		if e.Type != watch.EventDeleted {
			return Event{}, errors.New("the event has no object")
		}
		return e, nil
	}
	object, err := wire.NewObject(wire.JSON, l.Object)
	e.Object = (*watch.Object)(object)
	switch {
	case err != nil:
		return Event{}, err
	case e.Object.Key() != e.Key:
		return Event{}, fmt.Errorf("the event is about %s, but its object is %s", e.Key, e.Object.Key())
	}
	return e, nil
}

// parseCause reads what Cause.String writes.
func parseCause(text string) (watch.Cause, error) {
	for _, cause := range [...]watch.Cause{watch.CauseInitial, watch.CauseWatch, watch.CauseRelist} {
		if cause.String() == text {
			return cause, nil
		}
	}
	return 0, fmt.Errorf("unknown cause %q", text)
}
