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
	link     connectionReporter
	tap      *record.Tap // nil when nothing is recorded
}

func (f *Follower) newStream(kind kube.Kind, source *kube.Source, name string, cancel context.CancelCauseFunc) *stream {
	return &stream{
		follower: f, kind: kind, source: source, name: name, cancel: cancel,
		link: connectionReporter{kind: kind, namespace: source.Options().Namespace, lang: f.options.Lang},
	}
}

// PrintedKind converts a kind for the printer.
func PrintedKind(kind kube.Kind) printer.Kind {
	return printer.Kind{Group: kind.GVK.Group, Version: kind.GVK.Version, Kind: kind.GVK.Kind}
}

// handleEvent records and handles one event. Calls do not overlap.
func (s *stream) handleEvent(e informer.Event) {
	f := s.follower
	now := time.Now()
	if f.options.Handle != nil {
		s.record(now, e)
		f.options.Handle(s.source.Kind(), e)
		return
	}
	event := ToPrinterEvent(f.options.Printer, s.kind, e, now)
	if f.options.HideManagedFields {
		unstructured.RemoveNestedField(event.Object, "metadata", "managedFields")
	}
	if event.Err != nil {
		f.printNotice(text.Undecodable, "kind", s.kind.GVK.Kind, "key", e.Key.String(), "reason", event.Err.Error())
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
		f.printNotice(text.Merged)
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

// handleStatus reports the state of the connection, and ends the Follower if the server
// refuses a request and a retry cannot help.
func (s *stream) handleStatus(now watch.Status) {
	if isPermanent(now, s.follower.options.NoWait) || s.shouldGiveUp(now) {
		refused := &RefusedError{Err: now.Reason}
		if now.Reason.Type == watch.ErrorForbidden {
			refused.Check = s.link.permissionCheckCommand(now.Reason)
		}
		s.cancel(refused)
		return
	}
	for _, line := range s.link.nextNotice(now) {
		s.follower.printNotice(line.message, line.pairs...)
	}
}

// shouldGiveUp reports whether the first list has failed too often.
func (s *stream) shouldGiveUp(now watch.Status) bool {
	limit := s.follower.options.Tries
	return limit > 0 && !now.Synced && now.Reason != nil && now.Failures >= limit
}

// isPermanent reports whether a retry cannot help after this error of a first request:
// the request itself is invalid, or the credentials are. Credentials of a watch
// that has worked may be renewed. With NoWait a missing permission or resource is
// final too.
func isPermanent(now watch.Status, noWait bool) bool {
	if now.Phase != watch.PhaseWaiting || now.Reason == nil {
		return false
	}
	switch now.Reason.Type {
	case watch.ErrorForbidden, watch.ErrorNotFound:
		return noWait
	case watch.ErrorUnauthorized:
		return noWait || !now.Synced
	case watch.ErrorInvalid:
		return !now.Synced
	}
	return false
}

func (s *stream) badObject(bad *watch.Error) {
	s.follower.printNotice(text.BadObject, "kind", s.kind.GVK.Kind, "reason", bad.Error())
}

// waitInitialPrinted waits until the existing objects have been printed. If a single named object does not
// exist, it prints a message, or ends the Follower with NoWait.
func (s *stream) waitInitialPrinted(ctx context.Context, i *informer.Informer, handler *informer.Registration) {
	if handler.WaitSync(ctx) != nil {
		return // ctx has ended
	}
	if s.name != "" && i.Store().Len() == 0 {
		if s.follower.options.NoWait {
			s.cancel(&RefusedError{Err: &watch.Error{
				Type: watch.ErrorNotFound, Code: http.StatusNotFound, Message: fmt.Sprintf("%s %q not found", s.kind, s.name),
			}})
			return
		}
		s.follower.printNotice(text.WaitingForName, "name", s.kind.String()+"/"+s.name)
	}
	if s.follower.options.Ready != nil {
		s.follower.options.Ready()
	}
}
