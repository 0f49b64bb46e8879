package follow

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
)

// stream is one followed target.
type stream struct {
	follower *Follower
	kind     kube.Kind // in the version that was found first
	source   *kube.Source
	name     string
	cancel   context.CancelCauseFunc // ends the whole Follower
	link     link
	tap      *record.Tap // nil when nothing is recorded
}

func (f *Follower) stream(kind kube.Kind, source *kube.Source, name string, cancel context.CancelCauseFunc) *stream {
	return &stream{
		follower: f, kind: kind, source: source, name: name, cancel: cancel,
		link: link{kind: kind, namespace: source.Options().Namespace, lang: f.options.Lang},
	}
}

// PrintedKind converts a kind for the printer.
func PrintedKind(kind kube.Kind) printer.Kind {
	return printer.Kind{Group: kind.GVK.Group, Version: kind.GVK.Version, Kind: kind.GVK.Kind}
}

// event records and handles one event. Calls do not overlap.
func (s *stream) event(e informer.Event) {
	f := s.follower
	now := time.Now()
	if f.options.Handle != nil {
		s.record(now, e)
		f.options.Handle(s.source.Kind(), e)
		return
	}
	event := Printed(f.options.Printer, s.kind, e, now)
	if f.options.HideManagedFields {
		unstructured.RemoveNestedField(event.Object, "metadata", "managedFields")
	}
	if event.Err != nil {
		f.say(text.Undecodable, "kind", s.kind.GVK.Kind, "key", e.Key.String(), "reason", event.Err.Error())
	}
	if err := f.print(event, func() { s.record(now, e) }); err != nil {
		s.cancel(err)
		return
	}
	if f.options.Printed != nil {
		f.options.Printed(e)
	}
}

// record passes an event to Options.Record.
func (s *stream) record(at time.Time, e informer.Event) {
	if s.tap != nil {
		s.tap.Record(at, e)
	}
}

// print writes one event. Events are recorded in the order in which they are
// printed.
func (f *Follower) print(event printer.Event, record func()) error {
	if event.Merged > 0 && f.firstMerge() {
		f.say(text.Merged)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	record()
	out, err := f.options.Printer.Append(f.buffer[:0], event)
	if err != nil {
		return err
	}
	f.buffer = out
	if cap(f.buffer) > largestBuffer {
		f.buffer = nil
	}
	_, err = f.options.Out.Write(out)
	return err
}

// largestBuffer limits the memory that is kept between events.
const largestBuffer = 1 << 20

func (f *Follower) firstMerge() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := !f.merged
	f.merged = true
	return first
}

// status reports the state of the connection, and ends the Follower if the server
// refuses a request and a retry cannot help.
func (s *stream) status(now watch.Status) {
	if final(now, s.follower.options.NoWait) || s.shouldGiveUp(now) {
		refused := &RefusedError{Err: now.Reason}
		if now.Reason.Kind == watch.KindForbidden {
			refused.Check = s.link.check(now.Reason)
		}
		s.cancel(refused)
		return
	}
	for _, line := range s.link.next(now) {
		s.follower.say(line.message, line.pairs...)
	}
}

// shouldGiveUp reports whether the first list has failed too often.
func (s *stream) shouldGiveUp(now watch.Status) bool {
	limit := s.follower.options.Tries
	return limit > 0 && !now.Synced && now.Reason != nil && now.Failures >= limit
}

// final reports whether a retry cannot help after this error of a first request:
// the request itself is invalid, or the credentials are. Credentials of a watch
// that has worked may be renewed. With NoWait a missing permission or resource is
// final too.
func final(now watch.Status, noWait bool) bool {
	if now.Phase != watch.PhaseWaiting || now.Reason == nil {
		return false
	}
	switch now.Reason.Kind {
	case watch.KindForbidden, watch.KindNotFound:
		return noWait
	case watch.KindUnauthorized:
		return noWait || !now.Synced
	case watch.KindInvalid:
		return !now.Synced
	}
	return false
}

func (s *stream) badObject(bad *watch.Error) {
	s.follower.say(text.BadObject, "kind", s.kind.GVK.Kind, "reason", bad.Error())
}

// ready waits until the existing objects have been printed. If a single named object does not
// exist, it prints a message, or ends the Follower with NoWait.
func (s *stream) ready(ctx context.Context, i *informer.Informer, handler *informer.Registration) {
	if handler.WaitSync(ctx) != nil {
		return // ctx has ended
	}
	if s.name != "" && i.Store().Len() == 0 {
		if s.follower.options.NoWait {
			s.cancel(&RefusedError{Err: &watch.Error{
				Kind: watch.KindNotFound, Code: http.StatusNotFound, Message: fmt.Sprintf("%s %q not found", s.kind, s.name),
			}})
			return
		}
		s.follower.say(text.WaitingForName, "name", s.kind.String()+"/"+s.name)
	}
	if s.follower.options.Ready != nil {
		s.follower.options.Ready()
	}
}
