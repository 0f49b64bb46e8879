package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
)

// ErrNotOwned is wrapped by the error for an object that another owner controls,
// or nobody.
var ErrNotOwned = errors.New("the object exists, and the reconciled object is not its controller")

// SharedAdvice ends the errors that an object which several owners want may cause.
const SharedAdvice = "an object that several owners share is no child: write it with a client, and watch it with hark.Reads"

// An Owner is the object that controls the children of one kind.
type Owner struct {
	Kind      kube.Kind
	Object    *wire.Object
	ChildKind schema.GroupKind

	// Adopts says that the owner may adopt children by AdoptLabels, or by all labels of
	// their configurations if that is empty: see hark.Watch.Adopt.
	Adopts      bool
	AdoptLabels []string

	// IsDetached says that the children get labels in place of an owner reference.
	IsDetached bool
}

// Controls reports whether the owner is the controller of an object.
func (o Owner) Controls(child *wire.Object) bool {
	return child.Owner().UID == o.Object.UID() || o.IsDetached && DetachedOwner(o.ChildKind, child) == o.labelValue()
}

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

// otherReferences returns the references of a child to all but the owner.
func (o Owner) otherReferences(child *metav1.PartialObjectMetadata) []metav1.OwnerReference {
	return slices.DeleteFunc(child.OwnerReferences, func(r metav1.OwnerReference) bool {
		return string(r.UID) == o.Object.UID()
	})
}

// waitsForChildren reports whether the owner is being deleted in the foreground. That
// phase ends when its children are gone, even if other finalizers still hold it.
func (o Owner) waitsForChildren() bool {
	return o.Object.Deleting() && !o.IsDetached && o.hasFinalizer(metav1.FinalizerDeleteDependents)
}

// LeavesChildren reports whether the owner is being deleted, and its children must not be
// pruned. Those with a reference are up to the garbage collector. Detached ones stay if the
// deletion is known to orphan them.
func (o Owner) LeavesChildren() bool {
	return o.Object.Deleting() && (!o.IsDetached || o.hasFinalizer(metav1.FinalizerOrphanDependents))
}

func (o Owner) hasFinalizer(name string) bool {
	owner, err := codec.As[metav1.PartialObjectMetadata](o.Object)
	return err == nil && slices.Contains(owner.Finalizers, name)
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

	controller, label := w.child.Owner(), DetachedOwner(w.owner.ChildKind, w.child)
	switch {
	case w.owner.Controls(w.child):
		return nil
	case controller.UID != "":
		return fmt.Errorf("%w: it belongs to the %s %s with the UID %s (%s)",
			ErrNotOwned, controller.Kind, controller.Name, controller.UID, SharedAdvice)
	case label != "" && label != w.owner.labelValue():
		return fmt.Errorf("%w: it belongs to the owner in its label %s=%s: if that owner is gone or was renamed, "+
			"remove that label from the object, and add Adopt() to its Watch (%s)",
			ErrNotOwned, OwnerLabel, label, SharedAdvice)
	case !w.owner.Adopts:
		return fmt.Errorf("%w: to keep it as a child, add Adopt() to its Watch, and otherwise delete it (%s)",
			ErrNotOwned, SharedAdvice)
	default:
		return w.checkOrphan()
	}
}
