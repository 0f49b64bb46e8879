package programs

import (
	"context"
	"errors"
	"fmt"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
)

// The set of a Task consists of ConfigMaps that have its value in their names. So each
// edit of the Task leaves members behind that the program must prune.

const (
	setPart = "set"
	setSize = 3
)

// setNames returns the sorted names of the members that a Task wants.
func setNames(task *Task) (names []string) {
	for number := range setSize {
		names = append(names, fmt.Sprint(task.Name, "-", task.Spec.Value, "-", number))
	}
	return names
}

// isInSet reports whether a ConfigMap is a member of a Task's set, wanted or not.
func (d description) isInSet(child *corev1.ConfigMap, task *Task) bool {
	hasLabels := child.Labels[partLabel] == setPart && child.Labels[ownerLabel] == task.Name
	return hasLabels && (d.isSetDetached() || metav1.IsControlledBy(child, task))
}

func (d description) prunesInCleanup() bool { return d.isSetDetached() && d.has(hasFinalizer) }

func (r *reconciliation) keepSet(ctx context.Context, s step) error {
	names := setNames(r.task)
	errs := make([]error, len(names))
	var applies sync.WaitGroup
	for i, name := range names {
		member := applycorev1.ConfigMap(name, namespace).
			WithLabels(partLabels(r.task, setPart)).
			WithData(map[string]string{valueKey: r.task.Spec.Value})
		applies.Go(func() { errs[i] = r.apply(ctx, r.task, member) })
		if s.manner != inParallel {
			applies.Wait()
		}
	}
	applies.Wait()

	if err := errors.Join(errs...); err != nil {
		return err
	}
	return r.prune(ctx, r.task, names...)
}
