package printer

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/printer/explain"
	"github.com/gocampus/hark/cmd/hark/internal/printer/status"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/display/shorten"
	"github.com/gocampus/hark/watch"
)

// This file implements the format Text, in which an event is one line for
// people to read. Names and values come from the cluster, so they pass through
// text.Printable, which keeps them from controlling the terminal.

// timeLayout is the format of the time at the beginning of a line.
const timeLayout = "15:04:05"

// maxValueBytes limits the old or new value of a changed field. It has room for
// a typical message about an image that cannot be pulled.
const maxValueBytes = 480

// The ANSI escape sequences for colours.
const (
	red        = "\x1b[31m"
	green      = "\x1b[32m"
	yellow     = "\x1b[33m"
	resetColor = "\x1b[0m"
)

// verbs are the words for the event types, with their colours. They are the same
// in all languages and equally long, so that the keys are aligned.
var verbs = map[watch.EventType]struct{ word, color string }{
	watch.EventAdded:    {word: "Added   ", color: green},
	watch.EventModified: {word: "Modified", color: yellow},
	watch.EventDeleted:  {word: "Deleted ", color: red},
}

// appendText appends the line of an event, followed by its changed fields if
// Options.Diff is set. The line looks like this:
//
//	[15:04:05] Modified default/tmp 1/1 Running
func (p *Printer) appendText(dst []byte, event Event, changes []diff.Change) []byte {
	dst = append(dst, '[')
	dst = event.Time.AppendFormat(dst, timeLayout)
	dst = append(dst, "] "...)
	dst = p.appendEventType(dst, event.Type)
	dst = append(dst, ' ')
	dst = p.kinds.appendTo(dst, event.Kind)
	dst = append(dst, text.Printable(event.Key.String())...)

	dst = p.appendStatus(dst, event)
	if summary := p.explainChanges(event, changes); summary != "" {
		dst = append(dst, p.options.Lang.Colon()...)
		dst = append(dst, text.Printable(summary)...)
	}
	dst = append(dst, '\n')

	if p.options.Diff {
		for _, change := range changes {
			dst = AppendChange(dst, change)
		}
	}
	return dst
}

// appendEventType appends the word for an event type, padded to a fixed width.
// A type that has no entry in verbs is appended as it is, without a colour.
func (p *Printer) appendEventType(dst []byte, t watch.EventType) []byte {
	verb, known := verbs[t]
	switch {
	case !known:
		return append(dst, text.Pad(text.Printable(string(t)), len("Modified"))...)
	case p.options.Color:
		dst = append(dst, verb.color...)
		dst = append(dst, verb.word...)
		return append(dst, resetColor...)
	}
	return append(dst, verb.word...)
}

// appendStatus appends the status of the object, and "deleting" if the object is
// marked for deletion and the status does not show it.
func (p *Printer) appendStatus(dst []byte, event Event) []byte {
	summary := p.statusOf(event)
	if summary != "" {
		dst = append(dst, ' ')
		dst = append(dst, text.Printable(summary)...)
	}

	if isDeleting(event) && !saysTerminating(summary) {
		dst = append(dst, " deleting"...)
	}
	return dst
}

// saysTerminating reports whether a status contains "Terminating", which is
// kubectl's word for a pod or namespace that is being deleted. The name of a
// field, as in "podsTerminating=0", does not count.
func saysTerminating(summary string) bool {
	for word := range strings.FieldsSeq(summary) {
		value := word[strings.Index(word, "=")+1:]
		if strings.Contains(value, "Terminating") {
			return true
		}
	}
	return false
}

// showsStatus reports whether the line for an event shows the object's status.
// A deleted object no longer has one.
func showsStatus(event Event) bool { return event.Type != watch.EventDeleted }

// statusOf returns the status for the line of an event, or "" if it has none.
func (p *Printer) statusOf(event Event) string {
	switch {
	case event.Pod != nil:
		return status.OfPod(event.Pod)
	case event.Object == nil || !showsStatus(event):
		return ""
	case p.options.Status != nil:
		return p.options.Status(event)
	}
	return status.Of(event.Kind.Group, event.Kind.Kind, event.Object, event.Time)
}

// isDeleting reports whether an object is marked for deletion and still exists.
func isDeleting(event Event) bool { return event.Deleting && event.Type != watch.EventDeleted }

// explainChanges returns sentences about an addition or a modification, joined
// on one line. It returns "" if Options.Explain is not set, if a state that it
// needs is missing, or if package explain has nothing to say.
func (p *Printer) explainChanges(event Event, changes []diff.Change) string {
	if !p.options.Explain || event.Object == nil {
		return ""
	}

	var sentences []string
	switch kind := event.Kind; {
	case event.Type == watch.EventAdded:
		sentences = explain.Added(p.options.Lang, kind.Group, kind.Kind, event.Object)
	case event.Type == watch.EventModified && event.Old != nil:
		sentences = explain.Modified(
			p.options.Lang, kind.Group, kind.Kind, event.Old, event.Object, changes)
	}
	return p.options.Lang.Sentences(sentences)
}

// AppendChange appends one indented line for a changed field. Its sign is ~ for
// a changed field, + for an added one, and - for a removed one:
//
//	~ spec.replicas: 1 → 2
func AppendChange(dst []byte, change diff.Change) []byte {
	path := text.Printable(change.Path)
	switch change.Op {
	case diff.Added:
		return fmt.Appendf(dst, "    + %s: %s\n", path, formatValue(change.New))
	case diff.Removed:
		return fmt.Appendf(dst, "    - %s: %s\n", path, formatValue(change.Old))
	}
	return fmt.Appendf(
		dst, "    ~ %s: %s → %s\n", path, formatValue(change.Old), formatValue(change.New))
}

// formatValue formats a value as compact JSON, shortened to maxValueBytes.
func formatValue(v any) string {
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		return "?" // cannot happen: v was decoded from JSON
	}
	return shorten.Middle(text.Printable(strings.TrimSuffix(b.String(), "\n")), maxValueBytes)
}
