package printer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
)

// eventJSON is the document that -o json and -o yaml print for an event, with
// the fields in this order. Most fields are those of Event. Scripts depend on
// this document, so see Schema before changing it.
type eventJSON struct {
	Schema          string         `json:"schema"`
	Time            string         `json:"time"` // RFC 3339 with nanoseconds, in UTC
	Type            string         `json:"type"`
	Cause           string         `json:"cause"`
	Description     string         `json:"description,omitempty"` // with --explain
	APIVersion      string         `json:"apiVersion"`
	Kind            string         `json:"kind"`
	Namespace       string         `json:"namespace,omitempty"`
	Name            string         `json:"name"`
	ResourceVersion string         `json:"resourceVersion"`
	Object          map[string]any `json:"object"` // null when it cannot be decoded or printed
	Error           string         `json:"error,omitempty"`
	Merged          int            `json:"merged,omitempty"`

	// Changes is set with --diff, if both states of the object are known. It is a
	// pointer so that omitempty leaves it out in all other cases, but keeps
	// "changes":[] for a modification without changed fields.
	Changes *[]diff.Change `json:"changes,omitempty"`
}

// toEventJSON returns the document for an event that is already redacted.
func (p *Printer) toEventJSON(event Event, changes []diff.Change) eventJSON {
	document := eventJSON{
		Schema:          Schema,
		Time:            event.Time.UTC().Format(time.RFC3339Nano),
		Type:            string(event.Type),
		Cause:           event.Cause.String(),
		APIVersion:      event.Kind.GroupVersion().String(),
		Kind:            event.Kind.Kind,
		Namespace:       event.Key.Namespace,
		Name:            event.Key.Name,
		ResourceVersion: event.ResourceVersion,
		Description:     p.explainChanges(event, changes),
		Object:          event.Object,
		Merged:          event.Merged,
	}
	if event.Err != nil {
		document.Error = event.Err.Error()
	}

	// changes is nil if no field differs, which would be encoded as null. The
	// copy is never nil.
	if p.options.Diff && event.hasBothStates() {
		document.Changes = new(append([]diff.Change{}, changes...))
	}
	return document
}

// appendJSON appends the event as one line of JSON. The line may go to a
// terminal, so characters that are not printable are escaped, whereas <, > and
// & stay readable.
func (p *Printer) appendJSON(dst []byte, event Event, changes []diff.Change) ([]byte, error) {
	buffer := &bytes.Buffer{}
	encoder := json.NewEncoder(buffer)
	encoder.SetEscapeHTML(false)
	document := p.toEventJSON(event, changes)
	if encoder.Encode(document) != nil {
		// An API server accepts as many levels as encoding/json, but the document
		// adds its own. One such object must not end the output for all others.
		document.Object = nil
		document.Changes = nil
		document.Error = "the object is nested too deeply to be printed"
		if err := encoder.Encode(document); err != nil {
			return dst, fmt.Errorf("printer: %s: %w", event.Key, err)
		}
	}
	return append(dst, text.PrintableJSON(buffer.Bytes())...), nil
}
