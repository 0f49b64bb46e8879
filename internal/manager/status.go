package manager

import (
	"errors"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Observed returns the controller as the dashboard, metrics and traces see it.
func (c *Controller) Observed() telemetry.Controller { return observedController{c} }

// observedController implements telemetry.Controller and telemetry.ReadTracker,
// which document its methods. Observers may call it at any time, even before
// the controller has connected to its informers. The primary kind is not known
// then and must not be read, so Keys and Object report nothing.
type observedController struct{ *Controller }

func (c observedController) Status() telemetry.Status { return c.status() }

func (c observedController) Keys() []telemetry.KeyStatus {
	if !chans.IsClosed(c.cache.connected) {
		return nil
	}
	return c.core.Keys(c.cache.primary().kind.String())
}

func (c observedController) Objects(yield func(watch.Key) bool) {
	for _, key := range c.core.ObjectKeys() {
		if !yield(key.Key) {
			return
		}
	}
}

func (c observedController) Object(key watch.Key) (*wire.Object, bool) {
	if !chans.IsClosed(c.cache.connected) {
		return nil, false
	}
	object := c.core.Object(c.cache.queueKey(key))
	return object, object != nil
}

// Reads needs no check for a nil tracker, because that reports no reads. The
// same goes for MissingObjects.
func (c observedController) Reads(key watch.Key) []telemetry.Read { return c.tracker.Of(key) }

func (c observedController) MissingObjects() map[watch.Key]telemetry.Read {
	return c.tracker.MissingObjects()
}

// Requeue enqueues the key as urgent, because a person has asked for it.
func (c observedController) Requeue(key watch.Key) error {
	return c.Enqueue(key, workqueue.AddOptions{Class: workqueue.Urgent})
}

// status returns the status of the core, which is the controller.Controller
// that owns the queue. Until the controller has connected, the core lacks its
// informers, so the status shows Controller.pendingInformers instead.
func (c *Controller) status() telemetry.Status {
	// Check the channel before asking the core. In the other order, the
	// controller could connect in between, and a status without all informers
	// would be returned as complete.
	connected := chans.IsClosed(c.cache.connected)
	s := c.core.Status()
	if client := c.manager.client; client != nil {
		s.Host = telemetry.HostOf(client)
	}
	if connected {
		return s
	}

	c.mu.Lock()
	s.Informers = slices.Clone(c.pendingInformers)
	c.mu.Unlock()
	if len(s.Informers) > 0 {
		s.Kind = s.Informers[0].Kind // the primary kind comes first
	}
	s.Waiting = telemetry.WaitingFor(s.Informers)
	return s
}

// setKindStatus updates the element of Controller.pendingInformers for a kind
// that has no informer yet. reason is the error of looking the kind up on the
// server, or nil if there is none.
//
// The first call for a kind appends its element. So prepare makes these calls
// in the order of Cache.kinds.
func (c *Controller) setKindStatus(watched *watchedKind, reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	at := slices.Index(c.cache.kinds, watched)
	if at == len(c.pendingInformers) {
		// This is the first call for the kind. Its first Watch stands for all,
		// and the server has not described the kind yet, so it is guessed.
		options := watched.watches[0].sourceOptions(&c.manager.options)
		if names := c.ruleFor(watched.watches[0]).Names.List(); len(names) == 1 {
			options.Namespace = names[0]
		}
		c.pendingInformers = append(c.pendingInformers, telemetry.Informer{
			Name:    watched.gvk.GroupKind().String(),
			Kind:    listwatch.GuessKind(watched.gvk),
			Options: options,
		})
	}

	status := &c.pendingInformers[at].Reflector
	if reason == nil {
		*status = reflector.Status{}
		return
	}

	// Failing is the time of the first failure in a row, so later ones leave it
	// unchanged.
	if status.Reason == nil {
		status.Phase = reflector.PhaseWaiting
		status.Failing = time.Now()
	}
	status.Reason = asWatchError(reason)
}

// asWatchError converts the error of looking up a kind, so that the status can
// show it like the failure of a watch.
func asWatchError(err error) *watcherr.Error {
	if known, ok := errors.AsType[*watcherr.Error](err); ok {
		return known
	}

	converted := &watcherr.Error{Message: err.Error(), Err: err}
	if _, missing := errors.AsType[*kube.NoKindError](err); missing {
		converted.Type = watcherr.NotFound
	}
	return converted
}
