package follow

import (
	"cmp"
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/kube"
)

// DefaultMaxPending is the default of Options.MaxPending.
const DefaultMaxPending = 1 << 14

// Target describes the objects that one informer watches: a kind, and a
// selection of its objects.
type Target struct {
	// Resolve returns the kind. It may wait for it, and is called once.
	Resolve func(context.Context) (kube.Kind, error)
	Selection
	// OtherNamespaces are watched beside Selection.Namespace, by the same informer.
	OtherNamespaces []string
	// AnyVersion continues with another version of the kind when the server no
	// longer serves the first one.
	AnyVersion bool
}

// Options configures a Follower. It needs a Client, and either Printer and Out or
// Handle.
type Options struct {
	// How to list and watch.

	Client *kube.Client
	// Scopes holds the sets of namespaces that the informers are limited to. It
	// is required if a target has a Selection.Scope or OtherNamespaces. The
	// caller must call Scopes.Run beside Follower.Run.
	Scopes *Scopes
	// Reflector tunes lists and watches. The Follower sets its callbacks.
	Reflector reflector.Options
	// JSON requests JSON from the server instead of protobuf.
	JSON bool
	// AllowStale lets reads of a cache succeed although its watch keeps failing.
	AllowStale bool
	// ByKey is for callers that need the events of an object in order. It rejects
	// targets that differ only in their selectors; see Selections.Add.
	ByKey bool

	// What to do with events.

	// Printer formats the events for Out.
	Printer *printer.Printer
	// Out receives one Write for each event.
	Out io.Writer
	// Handle receives the events instead of Printer and Out, one at a time for
	// each target.
	Handle func(kube.Kind, informer.Event)
	// SkipExisting leaves the objects of the first list out of Out.
	SkipExisting bool
	// HideManagedFields leaves metadata.managedFields out of the output. They are
	// then not even cached, unless Dash is set.
	HideManagedFields bool
	// MaxPending is the number of events of a target that may wait for Out or
	// Handle before changes of one object are merged; 0 means DefaultMaxPending.
	MaxPending int

	// How to report on connections.

	// Say is called with each notice. It must be safe for concurrent use and
	// return quickly. It may be nil.
	Say func(string)
	// Lang is the language of the notices. The default is English.
	Lang text.Lang
	// KubectlFlags is appended to the kubectl commands that notices advise; see
	// cmdutil.Env.
	KubectlFlags string
	// PluginHint returns advice for the text of an error if the credential plugin
	// has failed, and otherwise "". It may be nil.
	PluginHint func(failure string) string
	// SlowAfter is how long a first list may take before the wait is reported to
	// Say; 0 means that it is never reported.
	SlowAfter time.Duration
	// Dash is the dashboard that shows the informers. It may be nil.
	Dash *dash.Dashboard

	// When to give up.

	// NoWait ends the Follower instead of waiting for a missing object, permission
	// or resource, or for new credentials. Lost connections are still
	// re-established.
	NoWait bool
	// ListsSuffice is for callers that need only the existing objects. If the
	// list succeeds but the watch is forbidden, there is no error or notice.
	ListsSuffice bool
	// SkipForbiddenNamespaces applies to an informer that watches several
	// namespaces one by one. A forbidden namespace then gets a notice instead of
	// ending the Follower, regardless of NoWait and Tries. It is not skipped if
	// the informer can list none of its namespaces at the start.
	SkipForbiddenNamespaces bool
	// OptionalNames accepts a target that names an object that does not exist.
	// Otherwise such a target causes a notice or, with NoWait, an error.
	OptionalNames bool
	// Tries is how often a target's first list may fail before Run returns a
	// *RefusedError; 0 means no limit.
	Tries int

	// Callbacks, each of which may be nil.

	// Attach is called for each informer before it runs.
	Attach func(*listwatch.Source, *informer.Informer) error
	// Ready is called for each target once its existing objects have been printed
	// or passed to Handle, or as soon as the target turns out to duplicate
	// another. Calls for different targets may overlap.
	Ready func()
	// Printed is called after each event that was written to Out.
	Printed func(informer.Event)
	// OnStale is called with the name of a kind when its cache becomes stale,
	// which means that it may be far behind the server. It must return quickly.
	OnStale func(kind string)
	// OnSkipped is called for each object or event that cannot be read. It must
	// return quickly.
	OnSkipped func()
}

// Follower watches targets and prints their events.
type Follower struct {
	options     Options
	synced      atomic.Int32 // the result of Synced
	mergeNotice sync.Once    // the user is told only once that events are merged

	// mu guards taken and the Printer. It is held while Out writes, so that the
	// events of different targets do not interleave.
	mu    sync.Mutex
	taken Selections // the selections that are already watched; see claim
}

// New returns a Follower. It does nothing before Run.
func New(o Options) *Follower {
	o.MaxPending = cmp.Or(o.MaxPending, DefaultMaxPending)
	if o.Say == nil {
		o.Say = func(string) {}
	}
	return &Follower{options: o, taken: Selections{}}
}

// Run follows the targets until ctx ends, and returns its cause. It ends
// earlier at the first error of any target:
//
//   - a *RefusedError, if the server refuses a request and the options rule out
//     a retry;
//   - the error of Target.Resolve, Options.Attach, the Printer or Out;
//   - an error for targets that overlap, or for a panic in a handler.
func (f *Follower) Run(ctx context.Context, targets []Target) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var running sync.WaitGroup
	for _, target := range targets {
		running.Go(func() {
			if err := f.runInformer(ctx, cancel, target); err != nil {
				cancel(err)
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}

// Synced returns, after Run, the number of targets whose first list was
// complete, in all namespaces of their scope.
func (f *Follower) Synced() int { return int(f.synced.Load()) }

// RefusedError is returned when a list or watch fails, and the Follower does
// not try again. Either a retry would not help, or Options.NoWait or
// Options.Tries rules it out.
type RefusedError struct {
	Err *watcherr.Error
	// Check is a command that shows the missing permission, or "".
	Check string
}

// Error implements error.
func (e *RefusedError) Error() string { return e.Err.Error() }

// Unwrap returns e.Err.
func (e *RefusedError) Unwrap() error { return e.Err }

// runInformer runs the informer of one target until ctx ends. Calling cancel
// ends the whole Follower.
func (f *Follower) runInformer(
	ctx context.Context, cancel context.CancelCauseFunc, target Target,
) error {
	kind, err := target.Resolve(ctx)
	if err != nil {
		return err
	}

	namespaces, err := f.claim(kind, target)
	if err != nil {
		return err
	}
	if len(namespaces) == 0 {
		// Another target has turned out to select the same objects.
		f.synced.Add(1)
		if f.options.Ready != nil {
			f.options.Ready()
		}
		return nil
	}

	stream := f.streamFor(kind, target, namespaces)
	stream.cancel = cancel
	handler, err := stream.informer.Handle(stream.handleEvent, informer.HandlerOptions{
		Name:       kind.String(),
		MaxPending: f.options.MaxPending,
	})
	if err != nil {
		return err
	}
	if f.options.Attach != nil {
		if err := f.options.Attach(stream.source, stream.informer); err != nil {
			return err
		}
	}

	var waiting sync.WaitGroup
	waiting.Go(func() { stream.reportReady(ctx, handler) })
	err = stream.run(ctx)
	waiting.Wait()

	if stream.isFullyListed() {
		f.synced.Add(1)
	}
	return err
}

// streamFor returns a stream that watches a target in the given namespaces.
func (f *Follower) streamFor(kind kube.Kind, target Target, namespaces []string) *stream {
	options := target.SourceOptions()
	options.JSON = f.options.JSON
	options.DropManagedFields = f.options.HideManagedFields && f.options.Dash == nil
	options.AllowStale = f.options.AllowStale
	options.AnyVersion = target.AnyVersion

	// A source can request either one namespace or all of them. To watch several,
	// the source stays unrestricted, and the informer gets a scope: a set of
	// namespaces that it watches one by one.
	options.Namespace = ""
	if len(namespaces) == 1 {
		options.Namespace = namespaces[0]
		namespaces = nil
	}
	source := listwatch.New(f.options.Client, kind, options).Within(namespaces)
	var within scope.Scope
	if kind.Namespaced {
		within = f.options.Scopes.scopeOf(target.Scope, namespaces)
	}

	s := f.newStream(source, within)
	s.name = target.Name
	return s
}

// claim returns the namespaces of a target that no earlier target watches with
// the same selection, and records them in f.taken. "" stands for all
// namespaces. It returns an error if the target overlaps an earlier one in any
// other way.
//
// This cannot be checked before Run, because the kind of a target may be
// unknown until its CRD is installed.
func (f *Follower) claim(kind kube.Kind, target Target) (namespaces []string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	s := target.Selection
	for _, namespace := range append([]string{s.Namespace}, target.OtherNamespaces...) {
		s.Namespace = namespace
		added, err := f.taken.Add(kind, s, f.options.ByKey)
		if err != nil {
			return nil, err
		}
		if added {
			namespaces = append(namespaces, namespace)
		}
	}
	return namespaces, nil
}

// printNotice writes a line about a connection.
func (f *Follower) printNotice(m text.Message, pairs ...string) {
	f.options.Say(text.Printable(f.options.Lang.Say(m, pairs...)))
}
