package dash

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/gocampus/hark/internal/client/neterr"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
)

// This file converts the status of informers into the documents of package
// dashapi. In doing so, it sums up an informer's phase and last error in one
// word, its state, which the page displays and problems.go uses as the code of
// a problem. The file also shows informers that belong to no observed
// controller.

// informerSet is a changing set of informers that belong to no controller.
type informerSet struct {
	// status returns the current informers in Status.Informers.
	status func() telemetry.Status
	// samples holds their recent totals of events, from which rates are derived.
	samples samples
}

// ShowInformer shows an informer that no controller uses. It blocks until ctx
// ends, and then removes the informer from the dashboard. status returns the
// informer's current state, and must be safe for concurrent use. On a nil
// Dashboard, ShowInformer returns at once.
func (d *Dashboard) ShowInformer(ctx context.Context, status func() telemetry.Informer) {
	if d == nil {
		return
	}
	d.showInformers(ctx, func() telemetry.Status {
		return telemetry.Status{Informers: []telemetry.Informer{status()}}
	})
}

// showInformers shows a set of informers, and samples their rates of events,
// until ctx ends.
func (d *Dashboard) showInformers(ctx context.Context, status func() telemetry.Status) {
	set := &informerSet{status: status}
	d.mu.Lock()
	d.informers = append(d.informers, set)
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.informers = slices.DeleteFunc(d.informers, func(other *informerSet) bool {
			return other == set
		})
	}()

	wait.NonSlidingUntil(func() {
		set.samples.add(sample{time: time.Now(), events: eventTotals(status())}, samplesForRates)
	}, sampleInterval, ctx.Done())
}

// maxUnobserved limits the controllers that the notice "unobserved" names.
const maxUnobserved = 10

// unobservedNotices returns notices about controllers that the dashboard cannot
// see, such as those of controller-runtime without harkctrl.Wrap. Without a
// notice, the page would claim that all is well while they fail, or while they
// wait for this process to become the leader. shown holds the controllers that
// the dashboard does see.
func (d *Dashboard) unobservedNotices(
	caches []telemetry.Status, shown []dashapi.Controller,
) (notices []dashapi.Attention) {
	byName := map[string]dashapi.Unobserved{}
	isStandby := false
	for _, status := range caches {
		isStandby = isStandby || status.AwaitsElection
		for _, c := range status.Unobserved {
			byName[c.Name] = dashapi.Unobserved(c)
		}
	}

	// A controller that is shown on standby already tells the reader that this
	// process does not lead.
	showsStandby := func(c dashapi.Controller) bool { return c.State == standby }
	if isStandby && !slices.ContainsFunc(shown, showsStandby) {
		notices = append(notices, dashapi.Attention{
			Code:        "not-elected",
			Controllers: []string{d.options.Program},
			Since:       d.started,
		})
	}

	if len(byName) == 0 {
		return notices
	}
	all := slices.SortedFunc(maps.Values(byName), func(a, b dashapi.Unobserved) int {
		return cmp.Or(b.Failures-a.Failures, cmp.Compare(a.Name, b.Name))
	})
	return append(notices, dashapi.Attention{
		Code:       "unobserved",
		Keys:       len(all),
		Unobserved: all[:min(len(all), maxUnobserved)],
	})
}

// informerDocument converts the status of an informer. The result lacks
// EventsPerSecond, and its ID may not be unique. Dashboard.surveyInformers
// and survey.sums complete both.
func informerDocument(status telemetry.Informer) dashapi.Informer {
	kind := status.Kind
	r := status.Reflector
	doc := dashapi.Informer{
		ID:              kind.String(),
		Resource:        kind.String(),
		Scope:           describeSelection(kind, status.Options, status.Scope),
		Version:         kind.GVR.GroupVersion().String(),
		Content:         listwatch.DescribeContent(status.Options),
		Phase:           r.Phase.String(),
		Synced:          r.Synced,
		Stale:           r.Stale && r.Phase != reflector.PhaseStopped,
		AllowStale:      status.Options.AllowStale,
		Failures:        r.Failures,
		Retry:           r.Retry,
		LastEvent:       r.LastEvent,
		ResourceVersion: r.ResourceVersion,
		Objects:         status.Objects,
		Bytes:           status.Bytes,
		Counts: dashapi.InformerCounts{
			Lists:          r.Counts.Lists,
			Watches:        r.Counts.Watches,
			Relists:        r.Counts.Relists,
			Events:         r.Counts.Events,
			Bookmarks:      r.Counts.Bookmarks,
			BadObjects:     r.Counts.BadObjects,
			Contradictions: r.Counts.Contradictions,
			Timeouts:       r.Counts.Timeouts,
		},
		Handlers: []dashapi.Handler{},
	}

	setInformerState(&doc, &status)
	if r.Reason != nil {
		doc.Reason = reasonDocument(r.Reason, status.Watches)
	}

	for _, h := range status.Handlers {
		doc.Handlers = append(doc.Handlers, dashapi.Handler{
			Controller: h.Name,
			Synced:     h.Synced,
			Pending:    h.Pending,
			Delivered:  h.Delivered,
			Panics:     h.Panics,
		})
	}
	return doc
}

// setInformerState sets doc.State and doc.Since. doc.Stale must be set already.
// The state starts as a simplified phase of the reflector, and each of the
// later steps may override it.
func setInformerState(doc *dashapi.Informer, status *telemetry.Informer) {
	r := &status.Reflector
	doc.State = r.Phase.String()
	doc.Since = r.Since
	switch r.Phase {
	case reflector.PhaseStreaming, reflector.PhaseIdle, reflector.PhaseWaiting:
		doc.State = "listing"
	case reflector.PhaseChecking:
		doc.State = "watching"
	}

	// A failure says more than the phase, unless the informer has stopped.
	if r.Reason != nil && r.Phase != reflector.PhaseStopped {
		if state := failureState(r.Reason); state != "" {
			doc.State = state
			doc.Since = r.Failing

			// Silence is noticed only after a timeout, so date it from the last
			// event. If requests were failing even before that, keep the earlier
			// time.
			wasQuietBefore := !r.LastEvent.IsZero() && r.LastEvent.Before(r.Failing)
			if state == "silent" && wasQuietBefore {
				doc.Since = r.LastEvent
			}
		}
	}

	// It is no failure if the server lacks a kind that the program has declared
	// optional.
	if status.IsMissingOptional() && doc.State == "missing" {
		doc.State = "optional"
	}

	// A stale cache may be far behind the server. Show that as the state only if
	// no failure is shown, because a failure also tells why the cache is stale.
	if doc.Stale && !isFailing(doc) {
		doc.State = "stale"
		if r.Reason != nil {
			doc.Since = r.Failing
		}
	}
}

// reasonDocument describes why an informer fails. An informer may have a watch
// for each of several namespaces. If more than one of those fails, the message
// names up to maxNamespaces of them.
func reasonDocument(reason *watcherr.Error, watches []informer.WatchStatus) *dashapi.Reason {
	message := reason.Error()
	if namespaces := failingNamespaces(watches); len(namespaces) > 1 {
		named := namespaces[:min(len(namespaces), maxNamespaces)]
		message += fmt.Sprintf(" (%d namespaces fail: %s)",
			len(namespaces), strings.Join(named, ", "))
	}
	return &dashapi.Reason{Kind: reason.Type.String(), Message: message}
}

// maxNamespaces limits the failing namespaces that a reason names.
const maxNamespaces = 10

// failingNamespaces returns the namespaces whose own watches fail.
func failingNamespaces(watches []informer.WatchStatus) (namespaces []string) {
	for _, w := range watches {
		if w.Reason != nil && w.Namespace != "" {
			namespaces = append(namespaces, w.Namespace)
		}
	}
	return namespaces
}

// describeSelection says which objects an informer caches, as in "namespace
// shop, app=web". If the informer follows a changing set of namespaces, scope
// describes that set. Otherwise scope is "".
//
// recorder.explainUnknownKey compares the result with "all namespaces" and
// "cluster".
func describeSelection(kind kube.Kind, o listwatch.Options, scope string) string {
	parts := []string{"all namespaces"}
	switch {
	case !kind.Namespaced:
		parts[0] = "cluster"
	case o.Namespace != "":
		parts[0] = "namespace " + o.Namespace
	case scope != "":
		parts[0] = scope
	}

	for _, selector := range []string{o.LabelSelector, o.FieldSelector} {
		if selector != "" {
			parts = append(parts, selector)
		}
	}
	return strings.Join(parts, ", ")
}

// failureState returns the state of an informer whose last request failed with
// reason. It returns "" for errors from which an informer recovers in its
// normal course, such as an expired resourceVersion. Each other result must be
// listed in codesBySeverity.
func failureState(reason *watcherr.Error) string {
	switch reason.Type {
	case watcherr.Forbidden:
		return "forbidden"
	case watcherr.Unauthorized:
		return "unauthorized"
	case watcherr.NotFound:
		return "missing"
	case watcherr.TooManyRequests:
		return "throttled"
	case watcherr.Malformed:
		return "undecodable"
	case watcherr.Unavailable, watcherr.Invalid:
		if reason.Code >= http.StatusBadRequest {
			return "server-error"
		}
		// There is no error status from the server. Tell a server that does not
		// answer in time from one that cannot be reached at all.
		hasNoDetails := reason.Code == 0 && reason.Err == nil
		if neterr.IsTimeout(reason) || hasNoDetails {
			return "silent"
		}
		return "unreachable"
	}
	return ""
}

// isFailing reports whether an informer should be receiving changes, but is
// not.
func isFailing(i *dashapi.Informer) bool {
	switch i.State {
	case "watching", "listing", "stopped", "optional":
		return false
	}
	return true
}
