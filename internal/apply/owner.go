package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
)

// ErrNotOwned is wrapped by the error for an object that another owner controls,
// or nobody.
var ErrNotOwned = errors.New("the object exists, and the reconciled object is not its controller")

// An Owner is the object that controls a child.
type Owner struct {
	Kind   kube.Kind
	Object *wire.Object

	// Adopts says that the owner may adopt children of the kind: see hark.Watch.Adopt.
	Adopts bool
}

// Controls reports whether the owner is the controller of an object.
func (o Owner) Controls(child *wire.Object) bool { return child.Owner().UID == o.Object.UID() }

// reference returns the owner reference that makes the owner a controller.
func (o Owner) reference() metav1.OwnerReference {
	apiVersion, kind := o.Kind.GVK.ToAPIVersionAndKind()
	return metav1.OwnerReference{
		APIVersion:         apiVersion,
		Kind:               kind,
		Name:               o.Object.Key().Name,
		UID:                types.UID(o.Object.UID()),
		Controller:         new(true),
		BlockOwnerDeletion: new(true),
	}
}

// waitsForChildren reports whether the owner is being deleted in the foreground. That
// phase ends when its children are gone, even if other finalizers still hold it.
func (o Owner) waitsForChildren() bool {
	if !o.Object.Deleting() {
		return false
	}
	owner, err := codec.As[metav1.PartialObjectMetadata](o.Object)
	return err == nil && slices.Contains(owner.Finalizers, metav1.FinalizerDeleteDependents)
}

// fetchOwner returns the server's state of an owner. It is nil if the owner is gone,
// even if another object has its name now.
func (c *Client) fetchOwner(ctx context.Context, owner Owner, form listwatch.Options) (*wire.Object, error) {
	present, err := endpoint{client: c, kind: owner.Kind, key: owner.Object.Key()}.fetch(ctx, form)
	if err != nil || present == nil || present.UID() != owner.Object.UID() {
		return nil, err
	}
	return present, nil
}

// checkOwner returns an error unless the owner may create, change or adopt the child.
func (w *write) checkOwner() error {
	if w.child == nil {
		if w.owner.waitsForChildren() {
			return w.conflict("the owner is being deleted in the foreground, and a new child would hold that up")
		}
		return nil
	}

	switch controller := w.child.Owner(); {
	case w.owner.Controls(w.child):
		return nil
	case controller.UID != "":
		return fmt.Errorf("%w: it belongs to the %s %s with the UID %s",
			ErrNotOwned, controller.Kind, controller.Name, controller.UID)
	case !w.owner.Adopts:
		return fmt.Errorf("%w: to keep it, add Adopt() to its hark.Owns or give it an owner reference, "+
			"and otherwise delete it", ErrNotOwned)
	default:
		return w.checkOrphan()
	}
}

// checkOrphan returns an error unless the child, which has no controller, may be adopted.
// The rule is that of a ReplicaSet, with the labels of the configuration as the selector.
func (w *write) checkOrphan() error {
	labels := w.config.labels()
	var differing []string
	for name, want := range labels {
		if value, exists := w.child.Label(name); !exists || value != want {
			differing = append(differing, name)
		}
	}
	slices.Sort(differing)

	switch {
	case w.child.UID() == w.owner.Object.UID():
		return notAdopted("it is the reconciled object")
	case w.child.Deleting():
		return notAdopted("it is being deleted")
	case w.owner.Object.Deleting():
		return notAdopted("the owner is being deleted")
	case len(labels) == 0:
		return notAdopted("the configuration has no label by which to recognize it")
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

	controller := w.owner.reference()
	others := slices.DeleteFunc(metadata.OwnerReferences, func(r metav1.OwnerReference) bool {
		return r.UID == controller.UID
	})
	return w.advance(w.replace(ctx, w.child, map[string]any{"/metadata/ownerReferences": append(others, controller)}))
}
