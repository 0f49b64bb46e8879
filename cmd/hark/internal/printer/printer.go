// Package printer formats the events that "hark watch" prints: as text lines,
// JSON lines, YAML documents or names.
//
// A Printer turns one event into bytes, without I/O or a clock. The values of
// Secrets are redacted in every format.
package printer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/watch"
)

// Schema names the format of the JSON and YAML documents, and is their first
// field. Scripts rely on it. Fields may be added under the same name, but
// removing a field or changing its meaning needs a new version.
const Schema = "hark.event/v1"

// Format is how events are written.
type Format string

// The values of the -o flag.
const (
	Text Format = "text"
	JSON Format = "json"
	YAML Format = "yaml"
	Name Format = "name"
)

// Formats lists all formats in the order of the help text.
func Formats() []Format { return []Format{Text, JSON, YAML, Name} }

// ParseFormat parses the value of an -o flag.
func ParseFormat(value string) (Format, error) {
	if slices.Contains(Formats(), Format(value)) {
		return Format(value), nil
	}
	return "", fmt.Errorf("unable to match a printer suitable for the output format %q, "+
		"allowed formats are: text,json,yaml,name", value)
}

// Kind is the group, version and kind of an object.
type Kind = schema.GroupVersionKind

// Event is a change of one object.
type Event struct {
	// Time is when the change was seen.
	Time time.Time
	// Type says whether the object was added, modified or deleted.
	Type watch.EventType
	// Cause says how the change was found, for example by the first list or by
	// a watch.
	Cause watch.Cause
	// Kind is given separately, because the items of a list do not contain their
	// kind.
	Kind Kind
	// Key is the namespace and name of the object.
	Key watch.Key
	// ResourceVersion is that of the newest known state.
	ResourceVersion string
	// Object is the newest known state, as decoded JSON. It is nil if it could
	// not be decoded, and may be left out if NeededStates says so. Append
	// redacts a Secret in place, so the map must not be shared.
	Object map[string]any
	// Pod is the same state as Object, in its Go type. It is optional, and must be
	// nil unless UsesPod says otherwise.
	Pod *corev1.Pod
	// Old is the state before a modification, with the same rules as Object.
	Old map[string]any
	// Deleting is true if the object has a deletionTimestamp. It is ignored in
	// the event for the deletion itself.
	Deleting bool
	// Err says why Object could not be decoded, or is nil.
	Err error
	// Merged is the number of earlier changes that are merged into this event,
	// because they came faster than they could be printed.
	Merged int
}

// hasBothStates reports whether there are two decoded states to compare.
func (e *Event) hasBothStates() bool { return e.Old != nil && e.Object != nil }

// Options configures a Printer. The zero value writes plain English text.
type Options struct {
	// Format is the output format. The default is Text.
	Format Format
	// Lang is the language of descriptions. The default is English.
	Lang text.Lang
	// Diff adds the changed fields to a modification.
	Diff bool
	// Explain adds sentences about the change.
	Explain bool
	// Status returns the few words about the state of an object that follow its
	// key in a text line. The default is status.Of. It is not called for a
	// deletion, or if Event.Object is nil. It may get a Secret unredacted.
	Status func(Event) string
	// Color colours the event types in text.
	Color bool
	// ShowKind adds the kind to text lines.
	ShowKind bool
	// Kinds lists the known kinds, to align their column.
	Kinds []Kind
}

// Printer formats events. It is not safe for concurrent use.
type Printer struct {
	options Options
	kinds   kindColumn
	// hasAppended is set by the first call of Append. YAML needs a separator
	// before every document but the first.
	hasAppended bool
}

// New returns a Printer.
func New(options Options) *Printer {
	options.Format = cmp.Or(options.Format, Text)
	options.Lang = cmp.Or(options.Lang, text.English)
	return &Printer{options: options, kinds: newKindColumn(options)}
}

// UsesPod reports whether Append would take the status from the Pod of an event.
// Without it, Append must convert Object to that type, which costs several times
// as much as decoding the pod. UsesPod looks only at the event's type and kind.
func (p *Printer) UsesPod(event Event) bool {
	isPod := event.Kind == corev1.SchemeGroupVersion.WithKind("Pod")
	hasDefaultStatus := p.options.Format == Text && p.options.Status == nil
	return isPod && hasDefaultStatus && showsStatus(event)
}

// NeededStates reports whether Append needs the Object and the Old of an event,
// so that the caller can avoid decoding them. It looks only at the event's
// type, and at whether it has a Pod.
func (p *Printer) NeededStates(event Event) (object, old bool) {
	old = event.Type == watch.EventModified && (p.options.Diff || p.options.Explain)
	switch p.options.Format {
	case JSON, YAML:
		return true, old
	case Text:
		if event.Pod != nil {
			return old || p.options.Explain, old
		}
		return showsStatus(event), old
	default: // Name prints only the kind and the key
		return false, false
	}
}

// Append appends the formatted event, including its final newline, to dst. For
// a Secret, it may redact event.Object and event.Old in place. It fails only if
// the event cannot be encoded as JSON or YAML.
func (p *Printer) Append(dst []byte, event Event) ([]byte, error) {
	isFirst := !p.hasAppended
	p.hasAppended = true
	if p.options.Format == Name {
		return appendName(dst, event), nil
	}

	changes := p.redactAndDiff(event)
	switch p.options.Format {
	case JSON:
		return p.appendJSON(dst, event, changes)
	case YAML:
		if !isFirst {
			dst = append(dst, "---\n"...)
		}
		return p.appendYAML(dst, event, changes)
	}
	return p.appendText(dst, event, changes), nil
}

// redactAndDiff hides the values of a Secret in those states of the event that
// the format shows, in place. For a modification of which both states are known,
// it also returns the changed fields.
func (p *Printer) redactAndDiff(event Event) []diff.Change {
	isSecret := redact.Applies(event.Kind.Group, event.Kind.Kind)
	var changes []diff.Change
	if event.Type == watch.EventModified && event.hasBothStates() {
		// Redact first, or the changes would contain the secret values.
		if isSecret {
			redact.Pair(event.Old, event.Object)
		}
		changes = diff.Compare(event.Old, event.Object)
	}

	// A line of text shows a Secret's values, labels and annotations only in its
	// changes, so it is spared the search.
	if p.options.Format == Text {
		return changes
	}

	// Pair has marked the changed values with redact.MaskChanged, so that
	// Compare could find them. The printed object should have the plain mask
	// throughout, so it is redacted even if Pair has already run.
	if isSecret && event.Object != nil {
		redact.Secret(event.Object)
	}
	return changes
}

// appendName appends the name as kubectl -o name does: pod/tmp,
// deployment.apps/web.
func appendName(dst []byte, event Event) []byte {
	name := strings.ToLower(event.Kind.GroupKind().String()) + "/" + event.Key.Name
	return fmt.Appendln(dst, text.Printable(name))
}
