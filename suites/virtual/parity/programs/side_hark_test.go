package programs

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

// harkOptions returns the program for hark.Manager.
func (w *world) harkOptions(api client.Client) hark.Options[Task] {
	o := hark.Options[Task]{Workers: w.workers(), Timeout: w.timeout, Watches: w.harkWatches()}
	o.Reconcile = func(ctx context.Context, c *hark.Cache, _ hark.Key, task *Task) (hark.Result, error) {
		if !w.admitReconcile() || task == nil {
			return hark.Result{}, nil
		}
		after, err := w.reconcile(ctx, newHarkLibrary(w, c), api, task)
		return hark.Result{RequeueAfter: after}, err
	}

	if w.has(hasFinalizer) {
		o.Finalizer.Name = finalizerName
		o.Finalizer.Cleanup = func(
			ctx context.Context, c *hark.Cache, _ hark.Key, task *Task,
		) (hark.Result, error) {
			w.admitReconcile()
			return hark.Result{}, w.cleanUp(ctx, newHarkLibrary(w, c), task)
		}
	}
	if w.has(selectsTasks) {
		o.LabelSelector = bothTiers
	}
	return o
}

func (d description) harkWatches() (watches []hark.Watch) {
	if d.watches(configMaps) {
		watches = append(watches, d.ownsChildren[corev1.ConfigMap]()...)
	}
	if d.watches(pods) {
		watches = append(watches, d.ownsChildren[corev1.Pod]()...)
	}

	if d.has(readsOptional) {
		watches = append(watches, hark.Reads[unstructured.Unstructured]().OfKind(optionalKind).Optional())
	}
	if d.ownsSecrets() {
		watches = append(watches, d.withAdoption(hark.Owns[corev1.Secret]()))
	}
	switch {
	case d.readsShared() && d.has(tracksSecret):
		watches = append(watches, hark.Reads[corev1.Secret]())
	case d.readsShared() && !d.ownsSecrets():
		// A kind can be read only if it is watched.
		watches = append(watches, hark.Reads(func(_, _ *corev1.Secret) bool { return false }))
	}

	if d.does(listTasks) && d.has(tracksTasks) {
		reads := hark.Reads(func(old, new *Task) bool { return old.UID != new.UID })
		if d.has(selectsTasks) {
			reads = reads.WithLabelSelector(bothTiers)
		}
		watches = append(watches, reads)
	}
	return watches
}

func (d description) ownsChildren[T any]() []hark.Watch {
	owns := hark.Owns[T]()
	if d.has(filtersChildren) {
		owns = hark.Owns(func(old, new *T) bool {
			return d.passesChildFilter(any(old).(client.Object), any(new).(client.Object))
		})
	}
	owns = d.withAdoption(owns)
	if _, isConfigMap := any(new(T)).(*corev1.ConfigMap); isConfigMap {
		owns = d.withOptionsOfSet(owns)
	}

	switch {
	case d.has(oneSelector):
		return []hark.Watch{owns.WithLabelSelector(bothTiers)}
	case d.has(twoSelectors):
		return []hark.Watch{
			owns.WithLabelSelector(tierLabel + "=a"),
			owns.WithLabelSelector(tierLabel + "=b"),
		}
	}
	return []hark.Watch{owns}
}

func (d description) withOptionsOfSet(owns hark.Watch) hark.Watch {
	if d.isSetDetached() {
		owns = owns.Detached()
	}
	if d.has(fetchesSet) {
		owns = owns.OnDemand()
	}
	if d.meets(revokeTenant) {
		owns = owns.InNamespaces(namespace, tenantNamespace)
	}
	return owns
}

func (d description) withAdoption(owns hark.Watch) hark.Watch {
	if d.has(adopts) {
		return owns.Adopt(ownerLabel)
	}
	return owns
}

// harkLibrary is the library of one reconcile on hark.Manager.
type harkLibrary struct {
	cacheReader
	world *world
	cache *hark.Cache
}

func newHarkLibrary(w *world, c *hark.Cache) harkLibrary {
	return harkLibrary{cacheReader{testbed.CachedClient{Cache: c}}, w, c}
}

func (l harkLibrary) apply(
	ctx context.Context, _ *Task, child *applycorev1.ConfigMapApplyConfiguration,
) error {
	return l.applyAndCount[corev1.ConfigMap](ctx, target{configMaps, *child.Name}, child)
}

// applyAndCount calls hark.Apply, and counts a conflict that another writer has caused.
func (l harkLibrary) applyAndCount[T any](ctx context.Context, t target, child runtime.ApplyConfiguration) error {
	_, err := hark.Apply[T](inWrite(ctx), l.cache, child)
	if apierrors.IsConflict(err) && l.world.network.mayLackOtherWrite(t) {
		l.world.count(func(c *counts) {
			c.outdatedApplies++
			c.lagOfOutdated = max(c.lagOfOutdated, l.world.longestLag(t.resource))
		})
	}
	return err
}

func (l harkLibrary) prune(ctx context.Context, task *Task, keep ...string) error {
	if l.world.has(readsOptional) {
		_, err := hark.Get[unstructured.Unstructured](ctx, l.cache, hark.Key{Namespace: namespace, Name: task.Name})
		if !errors.Is(err, hark.ErrKindMissing) {
			return err
		}
	}

	selector := hark.ControlledBy(task)
	if l.world.does(keepChild) {
		selector = hark.MatchingLabels(map[string]string{partLabel: setPart})
	}
	return hark.Prune[corev1.ConfigMap](inWrite(ctx), l.cache, selector, keep...)
}

func (l harkLibrary) keepPassword(ctx context.Context, task *Task) error {
	old := &corev1.Secret{}
	if err := l.get(ctx, passwordName(task), old); client.IgnoreNotFound(err) != nil {
		return err
	}
	secret := applycorev1.Secret(passwordName(task), namespace).
		WithLabels(partLabels(task, passwordPart)).
		WithData(carryPasswordOver(task, old.Data))
	return l.applyAndCount[corev1.Secret](ctx, target{secrets, *secret.Name}, secret)
}

func (l harkLibrary) updateStatus(ctx context.Context, task *Task) error {
	return hark.UpdateStatus(ctx, l.cache, task)
}

func (harkLibrary) permanent(err error) error { return hark.Permanent(err) }

func (harkLibrary) joinErrors(ofStep, ofReport error) error { return errors.Join(ofStep, ofReport) }
