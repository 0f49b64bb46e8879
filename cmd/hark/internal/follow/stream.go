package follow

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// stream is one followed target.
type stream struct {
	follower *Follower
	kind     kube.Kind // in the version that was found first
	source   *listwatch.Source
	informer *informer.Informer
	// name is that of the only selected object, or "".
	name string
	// cancel ends the whole Follower. It is set before run is called.
	cancel context.CancelCauseFunc

	// mu guards the fields below, because several watches report their states
	// concurrently.
	mu sync.Mutex
	// links has a reporter for each watch, by its watch.PartStatus.Namespace.
	links map[string]*connectionReporter
	// isMissing is true between the notice that an optional kind is missing and
	// the notice that it has appeared.
	isMissing bool
	// isStale is set from the call of Options.OnStale until no watch is stale.
	isStale bool
}

// newStream returns the stream of a source.
func (f *Follower) newStream(source *listwatch.Source, scope scope.Scope) *stream {
	s := &stream{follower: f, kind: source.Kind(), source: source}
	tuning := f.options.Reflector
	tuning.OnStatus = s.handleStatus
	tuning.OnStale = s.handleStale
	tuning.OnBadObject = s.reportBadObject
	s.informer = informer.New(source, informer.Options{
		Scope:      scope,
		Reflector:  tuning,
		Optional:   source.Options().Optional,
		AllowStale: source.Options().AllowStale,
		Restores:   source.Restores(),
		OnPanic:    func(p *informer.PanicError) { s.cancel(fmt.Errorf("%w\n%s", p, p.Stack)) },
	})
	return s
}

// run runs the informer and shows it on the dashboard, until ctx ends.
func (s *stream) run(ctx context.Context) error {
	i := s.informer
	var showing sync.WaitGroup
	defer showing.Wait()
	showing.Go(func() {
		s.follower.options.Dash.ShowInformer(ctx, func() telemetry.Informer {
			return telemetry.Informer{
				Kind:    s.kind,
				Options: s.source.Options(),
				Status:  i.Status(),
				All:     i.Store().All(),
			}
		})
	})
	showing.Go(func() { s.reportSlowList(ctx) })
	return i.Run(ctx)
}

// reportSlowList prints a notice if the first list is still under way after
// Options.SlowAfter. It ignores watches that wait after a failure, because
// reportWatch has explained those.
func (s *stream) reportSlowList(ctx context.Context) {
	limit := s.follower.options.SlowAfter
	if limit == 0 || sleep.For(ctx, limit) != nil {
		return
	}
	isListing := func(w informer.WatchStatus) bool { return !w.Synced && w.Phase != reflector.PhaseWaiting }
	if slices.ContainsFunc(s.informer.Watches(), isListing) {
		s.follower.printNotice(text.WaitingForList, "kind", cmp.Or(s.kind.GVK.Kind, s.kind.String()))
	}
}

// handleEvent handles one event. Calls do not overlap.
func (s *stream) handleEvent(e informer.Event) {
	f := s.follower
	if f.options.Handle != nil {
		f.options.Handle(s.source.Kind(), e)
		return
	}

	if e.Type == watch.EventDeleted && e.Cause == watch.CauseScope {
		// The object still exists. A notice has said why its namespace is no
		// longer watched.
		return
	}
	isUnchanged := e.Cause == watch.CauseInitial && e.Merged == 0
	if isUnchanged && f.options.SkipExisting {
		return
	}

	event := toPrinterEvent(f.options.Printer, s.kind, e, time.Now())
	if f.options.HideManagedFields {
		unstructured.RemoveNestedField(event.Object, "metadata", "managedFields")
	}
	if event.Err != nil {
		f.printNotice(text.Undecodable,
			"kind", s.kind.GVK.Kind, "key", e.Key.String(), "reason", event.Err.Error())
	}

	if err := f.print(event); err != nil {
		s.cancel(err)
		return
	}
	if f.options.Printed != nil {
		f.options.Printed(e)
	}
}

// print writes one event.
func (f *Follower) print(event printer.Event) error {
	if event.Merged > 0 {
		f.mergeNotice.Do(func() { f.printNotice(text.Merged) })
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	out, err := f.options.Printer.Append(nil, event)
	if err != nil {
		return err
	}
	_, err = f.options.Out.Write(out)
	return err
}

// handleStatus handles a new state of any watch.
func (s *stream) handleStatus(reflector.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()

	watches := s.informer.Watches()
	if s.source.Options().Optional {
		watches = s.reportPresence(watches)
	}

	// Building a new map drops the reporters of watches that have ended.
	links := make(map[string]*connectionReporter, len(watches))
	for _, w := range watches {
		link := s.links[w.Namespace]
		if link == nil {
			link = &connectionReporter{
				kind:      s.source.Kind(),
				namespace: cmp.Or(w.Namespace, s.source.Options().Namespace),
				isPart:    w.Namespace != "",
				lang:      s.follower.options.Lang,
			}
		}
		links[w.Namespace] = link
		s.reportWatch(link, w.Status)
	}
	s.links = links
}

// handleStale calls Options.OnStale when the first of the watches becomes stale.
func (s *stream) handleStale() {
	s.mu.Lock()
	defer s.mu.Unlock()

	wasStale := s.isStale
	s.isStale = slices.ContainsFunc(s.informer.Watches(), func(w informer.WatchStatus) bool {
		return w.Stale
	})
	if onStale := s.follower.options.OnStale; s.isStale && !wasStale && onStale != nil {
		onStale(cmp.Or(s.kind.GVK.Kind, s.kind.String()))
	}
}

// reportPresence prints one notice for all watches when an optional kind is
// missing or has appeared. A missing optional kind is not a failure, so the
// watches that report it are left out of the result.
func (s *stream) reportPresence(watches []informer.WatchStatus) []informer.WatchStatus {
	missesKind := func(w informer.WatchStatus) bool {
		return w.Reason != nil && w.Reason.Type == watch.ErrorNotFound
	}
	isWatching := func(w informer.WatchStatus) bool {
		return w.Phase == reflector.PhaseWatching && w.Reason == nil
	}

	isMissing := slices.ContainsFunc(watches, missesKind)
	switch {
	case isMissing && !s.isMissing:
		s.isMissing = true
		s.follower.printNotice(text.OptionalMissing, "kind", s.kind.String())
	case !isMissing && s.isMissing && slices.ContainsFunc(watches, isWatching):
		s.isMissing = false
		s.follower.printNotice(text.KindAppeared, "kind", s.kind.String())
	}
	return slices.DeleteFunc(watches, missesKind)
}

// reportWatch reports the state of one watch, and ends the Follower if the server
// refuses a request and a retry cannot help.
func (s *stream) reportWatch(link *connectionReporter, status reflector.Status) {
	if status.Synced && !s.kind.Watchable {
		return // the list is all that this kind offers
	}

	isForbidden := status.Reason != nil && status.Reason.Type == watch.ErrorForbidden
	mayOnlyList := isForbidden && status.Synced && isAboutWatch(status.Reason)
	if mayOnlyList && s.follower.options.ListsSuffice {
		return
	}

	isSkipped := isForbidden && link.isPart && s.follower.options.SkipForbiddenNamespaces &&
		s.mayListAnything()
	isFinal := isPermanent(status, s.follower.options.NoWait) || s.shouldGiveUp(status)
	if isFinal && !isSkipped {
		refused := &RefusedError{Err: status.Reason}
		if isForbidden {
			refused.Check = link.permissionCheckCommand(status.Reason)
		}
		s.cancel(refused)
		return
	}

	for _, line := range link.nextNotice(status) {
		s.follower.options.Say(text.Printable(line))
	}
}

// mayListAnything reports whether the informer is synced, or may still become so
// without the server changing its answers.
func (s *stream) mayListAnything() bool {
	return chans.IsClosed(s.informer.Synced()) || !s.informer.CannotListAnyPart()
}

// shouldGiveUp reports whether the first list has failed too often.
func (s *stream) shouldGiveUp(status reflector.Status) bool {
	limit := s.follower.options.Tries
	return limit > 0 && !status.Synced && status.Reason != nil && status.Failures >= limit
}

// isPermanent reports whether a retry cannot help after this error of a first
// request: the request itself is invalid, or the credentials are. Credentials of
// a watch that has worked may be renewed. With NoWait a missing permission or
// resource is final too.
func isPermanent(status reflector.Status, noWait bool) bool {
	if status.Phase != reflector.PhaseWaiting || status.Reason == nil {
		return false
	}
	switch status.Reason.Type {
	case watch.ErrorForbidden, watch.ErrorNotFound:
		return noWait
	case watch.ErrorUnauthorized:
		return noWait || !status.Synced
	case watch.ErrorInvalid:
		return !status.Synced
	}
	return false
}

func (s *stream) reportBadObject(bad *watch.Error) {
	s.follower.printNotice(text.BadObject, "kind", s.kind.GVK.Kind, "reason", bad.Error())
}

// waitInitialPrinted waits until the existing objects have been printed. If a
// single named object does not exist, it prints a message, or ends the Follower
// with NoWait.
func (s *stream) waitInitialPrinted(
	ctx context.Context, i *informer.Informer, handler *informer.Handler,
) {
	if handler.WaitSync(ctx) != nil {
		return // ctx has ended
	}

	if s.name != "" && i.Store().Len() == 0 && !s.follower.options.OptionalNames {
		if s.follower.options.NoWait {
			s.cancel(&RefusedError{Err: &watch.Error{
				Type:    watch.ErrorNotFound,
				Code:    http.StatusNotFound,
				Message: fmt.Sprintf("%s %q not found", s.kind, s.name),
			}})
			return
		}
		s.follower.printNotice(text.WaitingForName, "name", s.kind.String()+"/"+s.name)
	}

	if s.follower.options.Ready != nil {
		s.follower.options.Ready()
	}
}
