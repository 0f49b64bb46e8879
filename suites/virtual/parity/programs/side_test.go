package programs

import (
	"context"
	"maps"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

// side is one way to run a program. Each is set up as its own docs advise.
type side string

const (
	peer        side = "controller-runtime"
	adapterSide side = "harkctrl"
	managerSide side = "hark.Manager"
)

var harkSides = []side{adapterSide, managerSide}

func (w *world) newProcess(config *rest.Config) (testbed.Process, error) {
	options := testbed.Options{Logger: w.logger(), LeaderElection: w.hasStandby(), IgnoresStatus: w.has(filtersTasks)}
	if w.side == managerSide {
		return testbed.NewHarkProcess(config, options, w.harkOptions)
	}
	return testbed.NewRuntimeProcess(config, w.runtimeOptions(options), w.setUpRuntime)
}

const (
	fieldManager = "task"

	// bothTiers selects what the two selectors of twoSelectors select together.
	bothTiers = tierLabel + " in (a,b)"
)

func (d description) workers() int {
	if d.has(oneWorker) {
		return 1
	}
	return 2
}

// passesChildFilter reports whether the update of a child reconciles its Task.
func (d description) passesChildFilter(old, new client.Object) bool {
	hasMoved := !maps.Equal(old.GetLabels(), new.GetLabels()) ||
		len(old.GetOwnerReferences()) != len(new.GetOwnerReferences())
	if !d.has(filtersChildren) || hasMoved {
		return true
	}
	child, isConfigMap := new.(*corev1.ConfigMap)
	return isConfigMap && !maps.Equal(child.Data, old.(*corev1.ConfigMap).Data)
}

// cleanUp is what the finalizer does.
func (w *world) cleanUp(ctx context.Context, l library, task *Task) error {
	w.cloud.delete(task)
	if w.prunesInCleanup() {
		return l.prune(ctx, task)
	}
	return nil
}

// cacheReader is the part of a library that reads from the cache.
type cacheReader struct{ reader client.Reader }

func (c cacheReader) get(ctx context.Context, name string, into client.Object) error {
	return c.reader.Get(ctx, keyOf(name), into)
}

func (c cacheReader) list(ctx context.Context, owner string, into client.ObjectList) error {
	selector := client.MatchingLabels{}
	if owner != "" {
		selector[ownerLabel] = owner
	}
	return c.reader.List(ctx, into, client.InNamespace(namespace), selector)
}
