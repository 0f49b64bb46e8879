package rbac

import (
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/apiserver/object"
)

// A Write is a creation or an update, which need not have been stored.
type Write struct {
	Verb        string // create, update or patch
	Subresource string

	Old *object.Version // nil for a creation
	New *object.Version
}

// ChangesContent reports whether a write changes more than the finalizers and the owners.
// The server asks for no second permission for those, so that the garbage collector can
// do its work.
func (w Write) ChangesContent() bool {
	if w.Old == nil {
		return true
	}

	before, after := w.Old.Copy().(metav1.Object), w.New.Copy().(metav1.Object)
	for _, o := range []metav1.Object{before, after} {
		o.SetFinalizers(nil)
		o.SetOwnerReferences(nil)
		o.SetManagedFields(nil)
		o.SetResourceVersion("")
	}
	return !equality.Semantic.DeepEqual(before, after)
}

// oldOf returns the object before a write, or an empty one for a creation.
func oldOf[T any](w Write) *T {
	if w.Old == nil {
		return new(T)
	}
	return any(w.Old.Object()).(*T)
}
