package follow

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// stream connects one informer to its Follower. It passes on the informer's
// events, and turns the states of its watches into notices (see status.go). An
// informer has several watches if it watches several namespaces one by one.
type stream struct {
	follower *Follower
	source   *listwatch.Source
	informer *informer.Informer
	// kind is the kind at the start. With Target.AnyVersion, source.Kind may
	// later return another version.
	kind kube.Kind
	// name is set if the target selects a single object by its name.
	name string
	// cancel ends the whole Follower. It is set before run is called.
	cancel context.CancelCauseFunc

	// mu guards the fields below, because several watches report their states
	// concurrently.
	mu sync.Mutex
	// reporters holds a reporter for each watch, by informer.WatchStatus.Namespace.
	reporters map[string]*connectionReporter
	// isMissing is true between the notice that an optional kind is missing and
	// the notice that it has appeared.
	isMissing bool
	// isStale is true while the cache of any watch may be far behind the server.
	// handleStale uses it to report that only once.
	isStale bool
	// hasReportedOutage is set from the notice that one namespace is cut off until
	// none is: see isCutOff.
	hasReportedOutage bool
}

// newStream returns a stream with a new informer for source. The informer is
// limited to the namespaces of within, unless that is the zero value. newStream
// starts nothing.
func (f *Follower) newStream(source *listwatch.Source, within scope.Scope) *stream {
	s := &stream{follower: f, kind: source.Kind(), source: source}
	tuning := f.options.Reflector
	tuning.OnStatus = s.handleStatus
	tuning.OnStale = s.handleStale
	tuning.OnBadObject = s.reportBadObject
	s.informer = informer.New(source, informer.Options{
		Scope:      within,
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
	var reporting sync.WaitGroup
	defer reporting.Wait()
	reporting.Go(func() {
		s.follower.options.Dash.ShowInformer(ctx, func() telemetry.Informer {
			return telemetry.Informer{
				Kind:    s.kind,
				Options: s.source.Options(),
				Status:  s.informer.Status(),
				All:     s.informer.Store().All(),
			}
		})
	})
	reporting.Go(func() { s.reportSlowList(ctx) })
	return s.informer.Run(ctx)
}

// reportSlowList prints a notice if the first list is still under way after
// Options.SlowAfter. It ignores watches that wait after a failure, because
// reportWatch has explained those.
func (s *stream) reportSlowList(ctx context.Context) {
	limit := s.follower.options.SlowAfter
	if limit == 0 || sleep.For(ctx, limit) != nil {
		return
	}
	isListing := func(w informer.WatchStatus) bool {
		return !w.Synced && w.Phase != reflector.PhaseWaiting
	}
	if slices.ContainsFunc(s.informer.Watches(), isListing) {
		s.follower.printNotice(text.WaitingForList, "kind", displayName(s.kind))
	}
}

// handleEvent passes an event to Options.Handle, or else prints it. The calls
// for one stream do not overlap, but those for different streams may.
func (s *stream) handleEvent(e informer.Event) {
	f := s.follower
	if f.options.Handle != nil {
		f.options.Handle(s.source.Kind(), e)
		return
	}

	if e.Type == watch.EventDeleted && e.Cause == watch.CauseScope {
		// The object was not deleted, but its namespace is no longer watched.
		// Scopes prints a notice about that.
		return
	}

	// An initial event into which later changes were merged is printed even
	// with SkipExisting, or those changes would be lost.
	isUnchanged := e.Cause == watch.CauseInitial && e.Merged == 0
	if isUnchanged && f.options.SkipExisting {
		return
	}

	event := toPrinterEvent(f.options.Printer, s.kind, e, time.Now())
	if f.options.HideManagedFields {
		unstructured.RemoveNestedField(event.Object, "metadata", "managedFields")
	}
	if event.Err != nil {
		f.printNotice(text.ObjectUndecodable,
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

// print formats an event and writes it to Out. Before the first event that
// stands for several changes, it tells the user that changes are being merged.
func (f *Follower) print(event printer.Event) error {
	if event.Merged > 0 {
		f.mergeNotice.Do(func() { f.printNotice(text.ChangesMerged) })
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

// reportReady waits until handler has seen the existing objects, and then calls
// Options.Ready.
//
// If the target names an object that does not exist, the user is told first, or
// with Options.NoWait the Follower is ended instead. Options.OptionalNames
// turns both off.
func (s *stream) reportReady(ctx context.Context, handler *informer.Handler) {
	if handler.WaitSync(ctx) != nil {
		return // ctx has ended
	}

	lacksNamedObject := s.name != "" && s.informer.Store().Len() == 0
	if lacksNamedObject && !s.follower.options.OptionalNames {
		if s.follower.options.NoWait {
			s.cancel(&RefusedError{Err: &watcherr.Error{
				Type:    watcherr.NotFound,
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

// isFullyListed reports whether the first list is complete in all namespaces.
func (s *stream) isFullyListed() bool {
	return s.informer.Status().Reflector.Synced && len(s.informer.Unlisted()) == 0
}
