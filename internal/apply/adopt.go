package apply

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// checkOrphan returns an error unless the child, which has no controller, may be adopted.
// The rule is that of a ReplicaSet, with labels of the configuration as the selector.
func (w *write) checkOrphan() error {
	labels := w.config.labels()
	delete(labels, OwnerLabel)
	delete(labels, childLabel)

	names := w.owner.AdoptLabels
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(labels))
	}
	var unset, differing []string
	for _, name := range names {
		want, isSet := labels[name]
		if !isSet {
			unset = append(unset, name)
		} else if value, exists := w.child.Label(name); !exists || value != want {
			differing = append(differing, name)
		}
	}

	// A child from the time when its kind was detached says whose it is.
	wasDetached := DetachedOwner(w.owner.ChildKind, w.child) == w.owner.labelValue()

	switch {
	case w.child.UID() == w.owner.Object.UID():
		return notAdopted("it is the reconciled object")
	case w.child.Deleting():
		return notAdopted("it is being deleted")
	case w.owner.Object.Deleting():
		return notAdopted("the owner is being deleted")
	case wasDetached:
		return nil
	case len(names) == 0:
		return notAdopted("the configuration has no label by which to recognize it")
	case len(unset) > 0:
		return notAdopted("the configuration lacks these labels that Adopt names: " + strings.Join(unset, ", "))
	case len(differing) > 0:
		return notAdopted("these labels differ from the configuration: " + strings.Join(differing, ", "))
	}
	return nil
}

func notAdopted(reason string) error {
	return fmt.Errorf("%w: it is not adopted, because %s", ErrNotOwned, reason)
}

// adopt makes the owner the controller of the child, and changes nothing else.
func (w *write) adopt(ctx context.Context) error {
	metadata, err := w.metadataOf(ctx, w.child)
	if err != nil {
		return err
	}

	// The deletion of the owner may be what has released the child, and the cache may not
	// show that yet. The garbage collector would then delete the adopted child.
	present, err := w.client.fetchOwner(ctx, w.owner, metadataOnly)
	if err != nil {
		return err
	}
	if present == nil || present.Deleting() {
		return notAdopted("the owner has been deleted")
	}

	if w.owner.IsDetached {
		labels := w.owner.withOwnerLabels(metadata.Labels, w.key)
		return w.advance(w.replace(ctx, w.child, map[string]any{"/metadata/labels": labels}))
	}
	references := append(w.owner.otherReferences(metadata), w.owner.reference())
	return w.advance(w.replace(ctx, w.child, map[string]any{"/metadata/ownerReferences": references}))
}
