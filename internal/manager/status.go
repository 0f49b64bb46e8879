package manager

import (
	"errors"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Observed returns the controller as the dashboard, metrics and traces see it.
func (c *Controller) Observed() telemetry.Controller { return observedController{c} }

// observedController implements telemetry.Controller and telemetry.ReadTracker.
// Observers may call it at any time, even before the controller has connected
// to its informers. It then reports no keys and no objects.
type observedController struct{ *Controller }

func (c observedController) Status() telemetry.Status { return c.status() }

func (c observedController) Keys() []telemetry.KeyStatus {
	if !chans.IsClosed(c.cache.connected) {
		return nil
	}
	return c.core.Keys(c.cache.primary().kind.String())
}

func (c observedController) Objects(yield func(watch.Key) bool) {
	for _, k := range c.core.ObjectKeys() {
		if !yield(k.Key) {
			return
		}
	}
}

func (c observedController) Object(k watch.Key) (*wire.Object, bool) {
	if !chans.IsClosed(c.cache.connected) {
		return nil, false
	}
	object := c.core.Object(c.cache.queueKey(k))
	return object, object != nil
}

func (c observedController) Reads(k watch.Key) []telemetry.Read { return c.tracker.Of(k) }

func (c observedController) MissingObjects() map[watch.Key]telemetry.Read {
	return c.tracker.MissingObjects()
}

func (c observedController) Requeue(k watch.Key) error {
	return c.Enqueue(k, workqueue.AddOptions{Class: workqueue.Urgent})
}

// status returns the status of the core, with the kinds that have no informer yet.
func (c *Controller) status() telemetry.Status {
	// Look at the channel first. If it is closed, the status that follows is
	// sure to have all informers.
	connected := chans.IsClosed(c.cache.connected)
	s := c.core.Status()
	if connected {
		return s
	}

	c.mu.Lock()
	s.Informers = slices.Clone(c.missing)
	c.mu.Unlock()
	if len(s.Informers) > 0 {
		s.Kind = s.Informers[0].Kind
	}
	s.Waiting = telemetry.WaitingFor(s.Informers)
	return s
}

// setKindStatus shows a kind that has no informer yet in the status. reason
// says why the server has not confirmed the kind, and may be nil. The first
// calls must follow the order of Cache.kinds.
func (c *Controller) setKindStatus(k *watchedKind, reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	at := slices.Index(c.cache.kinds, k)
	if at == len(c.missing) {
		// This is the first report for the kind.
		options := k.watches[0].sourceOptions()
		if names := c.ruleFor(k.watches[0]).Names.List(); len(names) == 1 {
			options.Namespace = names[0]
		}
		c.missing = append(c.missing, telemetry.Informer{
			Name:    k.gvk.GroupKind().String(),
			Kind:    listwatch.GuessKind(k.gvk),
			Options: options,
		})
	}

	status := &c.missing[at].Reflector
	if reason == nil {
		*status = reflector.Status{}
		return
	}

	// Failing keeps the time of the first failure in a row.
	if status.Reason == nil {
		status.Phase = reflector.PhaseWaiting
		status.Failing = time.Now()
	}
	status.Reason = asWatchError(reason)
}

// asWatchError converts the error of looking up a kind, so that the status can
// show it like the failure of a watch.
func asWatchError(err error) *watch.Error {
	if known, ok := errors.AsType[*watch.Error](err); ok {
		return known
	}

	converted := &watch.Error{Message: err.Error(), Err: err}
	if _, missing := errors.AsType[*kube.NoKindError](err); missing {
		converted.Type = watch.ErrorNotFound
	}
	return converted
}
