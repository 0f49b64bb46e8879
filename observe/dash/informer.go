package dash

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/dashapi"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// informerView is an informer that no controller uses.
type informerView struct {
	status  func() observe.Informer
	samples samples
}

// ShowInformer shows an informer that no controller uses, until ctx ends. status
// returns its state.
func (d *Dashboard) ShowInformer(ctx context.Context, status func() observe.Informer) {
	if d == nil {
		return
	}
	l := &informerView{status: status}
	d.mu.Lock()
	d.informers = append(d.informers, l)
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.informers = slices.DeleteFunc(d.informers, func(other *informerView) bool { return other == l })
	}()
	ticker := time.NewTicker(step)
	defer ticker.Stop()
	for {
		s := informerOf(status())
		l.samples.add(sample{time: time.Now(), events: map[string]uint64{identity(&s): s.Counts.Events}})
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// informerOf converts the state of an informer for the documents.
func informerOf(status observe.Informer) dashapi.Informer {
	kind, s := status.Kind, status.Status
	r := s.Reflector
	i := dashapi.Informer{
		ID: kind.String(), Resource: kind.String(), Scope: scope(kind, status.Options), Version: kind.GVR.GroupVersion().String(),
		State: r.Phase.String(), Phase: r.Phase.String(), Since: r.Since, Synced: r.Synced,
		Failures: r.Failures, Retry: r.Retry, LastEvent: r.LastEvent, ResourceVersion: r.ResourceVersion, Objects: s.Objects, Bytes: s.Bytes,
		Counts: dashapi.InformerCounts{
			Lists: r.Counts.Lists, Watches: r.Counts.Watches, Relists: r.Counts.Relists, Events: r.Counts.Events,
			Bookmarks: r.Counts.Bookmarks, BadObjects: r.Counts.BadObjects, Contradictions: r.Counts.Contradictions, Timeouts: r.Counts.Timeouts,
		},
		Handlers: []dashapi.Handler{},
	}
	switch r.Phase {
	case watch.PhaseStreaming, watch.PhaseIdle, watch.PhaseWaiting:
		i.State = "listing"
	case watch.PhaseChecking:
		i.State = "watching"
	}
	if r.Reason != nil {
		i.Reason = &dashapi.Reason{Kind: r.Reason.Kind.String(), Message: r.Reason.Error()}
		if state := trouble(r.Reason); state != "" && i.Phase != "stopped" {
			i.State, i.Since = state, r.Failing
			if state == "silent" && !r.LastEvent.IsZero() {
				i.Since = r.LastEvent
			}
		}
	}
	for _, h := range s.Handlers {
		i.Handlers = append(i.Handlers, dashapi.Handler{Controller: h.Name, Synced: h.Synced, Pending: h.Pending, Delivered: h.Delivered, Panics: h.Panics})
	}
	return i
}

// scope says which objects are selected.
func scope(kind kube.Kind, o kube.SourceOptions) string {
	parts := []string{"all namespaces"}
	switch {
	case !kind.Namespaced:
		parts[0] = "cluster"
	case o.Namespace != "":
		parts[0] = "namespace " + o.Namespace
	}
	for _, selector := range []string{o.LabelSelector, o.FieldSelector} {
		if selector != "" {
			parts = append(parts, selector)
		}
	}
	return strings.Join(parts, ", ")
}

// trouble returns the state of an informer after a failure, or "" if the informer
// recovers at once.
func trouble(reason *watch.Error) string {
	switch reason.Kind {
	case watch.KindForbidden:
		return "forbidden"
	case watch.KindUnauthorized:
		return "unauthorized"
	case watch.KindNotFound:
		return "missing"
	case watch.KindTooManyRequests:
		return "throttled"
	case watch.KindUnavailable, watch.KindInvalid, watch.KindMalformed:
		timeout, ok := errors.AsType[net.Error](error(reason))
		if ok && timeout.Timeout() || reason.Code == 0 && reason.Err == nil {
			return "silent"
		}
		return "unreachable"
	}
	return ""
}

// inTrouble reports whether an informer does not receive changes now.
func inTrouble(i *dashapi.Informer) bool {
	switch i.State {
	case "watching", "listing", "stopped":
		return false
	}
	return true
}
