package dash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// informerSet is a changing set of informers that belong to no controller.
type informerSet struct {
	status  func() telemetry.Status
	samples samples
}

// ShowInformer shows an informer that no controller uses, until ctx ends. status
// returns its state.
func (d *Dashboard) ShowInformer(ctx context.Context, status func() telemetry.Informer) {
	if d == nil {
		return
	}
	d.showInformers(ctx, func() telemetry.Status {
		return telemetry.Status{Informers: []telemetry.Informer{status()}}
	})
}

func (d *Dashboard) showInformers(ctx context.Context, status func() telemetry.Status) {
	l := &informerSet{status: status}
	d.mu.Lock()
	d.informers = append(d.informers, l)
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.informers = slices.DeleteFunc(d.informers, func(other *informerSet) bool {
			return other == l
		})
	}()

	wait.NonSlidingUntil(func() {
		events := map[string]uint64{}
		for _, i := range status().Informers {
			events[informerID(new(informerDocument(i)))] = i.Reflector.Counts.Events
		}
		l.samples.add(sample{time: time.Now(), events: events})
	}, step, ctx.Done())
}

// maxUnobserved limits the controllers that the notice "unobserved" names.
const maxUnobserved = 10

// unobservedNotices returns notices about controllers that the dashboard cannot
// see, so that it does not claim that all is well.
func (d *Dashboard) unobservedNotices(shown []dashapi.Controller) (notices []dashapi.Attention) {
	_, sets := d.controllersAndInformers()
	byName := map[string]dashapi.Unobserved{}
	isStandby := false
	for _, set := range sets {
		status := set.status()
		isStandby = isStandby || status.AwaitsElection
		for _, c := range status.Unobserved {
			byName[c.Name] = dashapi.Unobserved(c)
		}
	}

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

// informerDocument converts the state of an informer for the documents.
func informerDocument(status telemetry.Informer) dashapi.Informer {
	kind, s := status.Kind, status.Status
	r := s.Reflector
	i := dashapi.Informer{
		ID:              kind.String(),
		Resource:        kind.String(),
		Scope:           describeSelection(kind, status.Options, s.Scope),
		Version:         kind.GVR.GroupVersion().String(),
		Content:         listwatch.DescribeContent(status.Options),
		State:           r.Phase.String(),
		Phase:           r.Phase.String(),
		Since:           r.Since,
		Synced:          r.Synced,
		Stale:           r.Stale && r.Phase != reflector.PhaseStopped,
		AllowStale:      status.Options.AllowStale,
		Failures:        r.Failures,
		Retry:           r.Retry,
		LastEvent:       r.LastEvent,
		ResourceVersion: r.ResourceVersion,
		Objects:         s.Objects,
		Bytes:           s.Bytes,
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

	// The state is a simplified phase, unless a failure overrides it.
	switch r.Phase {
	case reflector.PhaseStreaming, reflector.PhaseIdle, reflector.PhaseWaiting:
		i.State = "listing"
	case reflector.PhaseChecking:
		i.State = "watching"
	}
	if r.Reason != nil {
		i.Reason = &dashapi.Reason{Kind: r.Reason.Type.String(), Message: r.Reason.Error()}
		if state := failureState(r.Reason); state != "" && i.Phase != "stopped" {
			i.State = state
			i.Since = r.Failing

			// Silence begins before it is noticed, but another failure may have
			// begun even earlier.
			wasQuietBefore := !r.LastEvent.IsZero() && r.LastEvent.Before(r.Failing)
			if state == "silent" && wasQuietBefore {
				i.Since = r.LastEvent
			}
		}
	}

	if others := failingNamespaces(s.Watches); i.Reason != nil && len(others) > 1 {
		i.Reason.Message += fmt.Sprintf(" (%d namespaces fail: %s)",
			len(others), strings.Join(others[:min(len(others), maxNamespaces)], ", "))
	}

	if status.IsMissingOptional() && i.State == "missing" {
		i.State = "optional"
	}
	if i.Stale && !isFailing(&i) {
		i.State = "stale"
		if r.Reason != nil {
			i.Since = r.Failing
		}
	}

	for _, h := range s.Handlers {
		i.Handlers = append(i.Handlers, dashapi.Handler{
			Controller: h.Name,
			Synced:     h.Synced,
			Pending:    h.Pending,
			Delivered:  h.Delivered,
			Panics:     h.Panics,
		})
	}
	return i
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

// describeSelection says which objects are selected. scope is that of
// watch.InformerStatus.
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

// failureState returns the state of an informer after a failure, or "" if the
// informer recovers at once.
func failureState(reason *watch.Error) string {
	switch reason.Type {
	case watch.ErrorForbidden:
		return "forbidden"
	case watch.ErrorUnauthorized:
		return "unauthorized"
	case watch.ErrorNotFound:
		return "missing"
	case watch.ErrorTooManyRequests:
		return "throttled"
	case watch.ErrorMalformed:
		return "undecodable"
	case watch.ErrorUnavailable, watch.ErrorInvalid:
		if reason.Code >= http.StatusBadRequest {
			return "server-error"
		}
		timeout, ok := errors.AsType[net.Error](error(reason))
		timedOut := ok && timeout.Timeout()
		hasNoDetails := reason.Code == 0 && reason.Err == nil
		if timedOut || hasNoDetails {
			return "silent"
		}
		return "unreachable"
	}
	return ""
}

// isFailing reports whether an informer does not receive changes now, though it
// should.
func isFailing(i *dashapi.Informer) bool {
	switch i.State {
	case "watching", "listing", "stopped", "optional":
		return false
	}
	return true
}
