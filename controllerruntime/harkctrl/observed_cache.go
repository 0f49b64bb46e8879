package harkctrl

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// observedCache shows the informers of a cache to the observers, such as the
// metrics and the dashboard. Observers know only controllers, so it implements
// telemetry.Controller as one that has neither a queue nor objects.
type observedCache struct {
	cache    *harkCache
	settings *managerSettings
}

// Status implements telemetry.Controller.
func (o observedCache) Status() telemetry.Status {
	s := telemetry.Status{
		Name:          "cache",
		Host:          o.cache.host,
		InformersOnly: true,
		Informers:     o.cache.describeInformers(),
	}
	switch {
	case slices.ContainsFunc(s.Informers, isUnsynced):
		// This comes first, because a manager joins the election only after its
		// cache has synced.
		s.Waiting = telemetry.WaitingFor(s.Informers)
	case o.settings.awaitsElection():
		s.AwaitsElection = true
	default:
		s.Synced = true
	}

	// The answer is the same for all caches, so one gives it for as long as it runs.
	// Only the manager's observers show it.
	first := o.settings.cache.Load()
	isSpokenFor := first != o.cache && !chans.IsClosed(first.stopping)
	if len(o.settings.observers) > 0 && !isSpokenFor {
		s.Unobserved = o.unwrappedControllers()
	}
	return s
}

// unwrappedControllers describes the controllers without a Wrapper, sorted by
// name. They are known only from controller-runtime's metrics.
func (o observedCache) unwrappedControllers() (all []telemetry.Unobserved) {
	runs := stockReconciles.byController()
	failures := stockFailures.byController()
	for _, name := range slices.Sorted(maps.Keys(runs)) {
		if _, isWrapped := o.settings.wrapped.Load(name); !isWrapped {
			all = append(all, telemetry.Unobserved{
				Name:     name,
				Runs:     runs[name],
				Failures: failures[name],
			})
		}
	}
	return all
}

func (observedCache) Keys() []telemetry.KeyStatus           { return nil }
func (observedCache) Objects(func(watch.Key) bool)          {}
func (observedCache) Object(watch.Key) (*wire.Object, bool) { return nil, false }
func (observedCache) Requeue(watch.Key) error {
	return errors.New("harkctrl: a cache has no queue")
}

func isUnsynced(i telemetry.Informer) bool { return !i.Reflector.Synced }

func byName(a, b telemetry.Informer) int { return cmp.Compare(a.Name, b.Name) }

// describeInformers describes the informers of the cache, sorted by name. The
// result includes each failedKind that was asked for within abandonedAfter.
// Older ones are removed from c.failed.
func (c *harkCache) describeInformers() (all []telemetry.Informer) {
	c.mu.Lock()
	informers := slices.Clone(c.informers)
	c.forgetAbandonedKinds()
	for gvk, failed := range c.failed {
		all = append(all, failed.describe(gvk))
	}
	c.mu.Unlock()

	for _, i := range informers {
		all = append(all, describeInformer(i))
	}
	slices.SortStableFunc(all, byName)
	return all
}

func describeInformer(i *dropin.SharedIndexInformer) telemetry.Informer {
	options := i.Selection().Options()
	options.AllowStale = true // As in client-go, reads succeed while the watch fails.
	return telemetry.Informer{
		Name:    i.Name(),
		Kind:    i.Kind(),
		Options: options,
		Status:  i.Status(),
		All:     i.Core().Store().All(),
	}
}

// failedKind is a kind for which the cache could not create an informer,
// usually because its CRD is missing or discovery has failed. The observers
// show it like an informer that is failing, so that the user sees what a
// controller waits for.
type failedKind struct {
	status  reflector.Status // the failures so far, as a reflector would report them
	lastTry time.Time        // when the informer was last asked for
}

// describe returns the status of the informer that the kind would have.
func (f failedKind) describe(gvk schema.GroupVersionKind) telemetry.Informer {
	kind := kube.Kind{GVK: gvk}
	kind.GVR, _ = meta.UnsafeGuessKindToResource(gvk) // the second result is the singular
	return telemetry.Informer{
		Name:      kind.String(),
		Kind:      kind,
		Reflector: f.status,
	}
}

// abandonedAfter is how long a failedKind is shown after the last attempt to
// get its informer. It must be well above 10 seconds, the interval at which
// controller-runtime's source.Kind tries again while it waits for a kind.
const abandonedAfter = time.Minute

// forgetAbandonedKinds drops the failed kinds that nobody asks for any more.
// The caller holds mu.
func (c *harkCache) forgetAbandonedKinds() {
	maps.DeleteFunc(c.failed, func(_ schema.GroupVersionKind, f failedKind) bool {
		return time.Since(f.lastTry) > abandonedAfter
	})
}

// GetInformer implements cache.Informers. It records a failure for the observers.
func (c *harkCache) GetInformer(
	ctx context.Context, example client.Object, options ...cache.InformerGetOption,
) (cache.Informer, error) {
	i, err := c.Cache.GetInformer(ctx, example, options...)
	if gvk, gvkErr := apiutil.GVKForObject(example, c.options.Scheme); gvkErr == nil {
		c.recordAttempt(gvk, err)
	}
	return i, err
}

// GetInformerForKind implements cache.Informers. It records a failure for the
// observers.
func (c *harkCache) GetInformerForKind(
	ctx context.Context, gvk schema.GroupVersionKind, options ...cache.InformerGetOption,
) (cache.Informer, error) {
	i, err := c.Cache.GetInformerForKind(ctx, gvk, options...)
	c.recordAttempt(gvk, err)
	return i, err
}

// recordAttempt records the result of an attempt to get the informer of a kind.
func (c *harkCache) recordAttempt(gvk schema.GroupVersionKind, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// After a timeout the informer exists, and reports by itself why it has not
	// synced.
	if err == nil || apierrors.IsTimeout(err) {
		delete(c.failed, gvk)
		return
	}

	before := c.failed[gvk].status
	c.failed[gvk] = failedKind{lastTry: time.Now(), status: reflector.Status{
		Phase:    reflector.PhaseWaiting,
		Reason:   reasonOf(err),
		Failures: before.Failures + 1,
		Failing:  cmp.Or(before.Failing, time.Now()),
	}}
}

// reasonOf translates an error of GetInformer into the form in which a
// reflector reports why it fails.
func reasonOf(err error) *watcherr.Error {
	reason := &watcherr.Error{Type: watcherr.Unavailable, Err: err}
	if refusal, ok := errors.AsType[*apierrors.StatusError](err); ok {
		reason.Code = int(refusal.ErrStatus.Code)
	}
	if meta.IsNoMatchError(err) {
		reason.Type = watcherr.NotFound
	}
	return reason
}
