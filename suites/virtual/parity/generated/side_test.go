package generated

import (
	"context"
	"maps"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// side is one way to run a program. Each is set up as its own docs advise.
type side string

const (
	peer        side = "controller-runtime"
	adapterSide side = "harkctrl"
	managerSide side = "hark.Manager"
)

var harkSides = []side{adapterSide, managerSide}

// process runs one replica of a program until ctx ends.
type process func(ctx context.Context) error

func (w *world) newProcess(config *rest.Config) (process, error) {
	if w.side == managerSide {
		return w.newHarkProcess(config)
	}
	return w.newRuntimeProcess(config)
}

const (
	leaseName    = "generated"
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

func newAPIClient(config *rest.Config) (client.Client, error) {
	return client.New(config, client.Options{Scheme: scheme, Mapper: mapper})
}

// ownedBy returns the labels by which library.list selects.
func ownedBy(owner string) map[string]string {
	if owner == "" {
		return nil
	}
	return map[string]string{ownerLabel: owner}
}
