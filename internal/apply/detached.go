package apply

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// A detached child has two labels in place of an owner reference. Unlike annotations, labels
// are indexed, and every form of the cache has them.
//
// Clusters keep these labels for years, so their names and the results of LabelValue must
// never change. testdata/detached-v1.yaml has samples.
const (
	// OwnerLabel names the owner. It lacks the UID, so that an owner which is created again
	// gets its children back.
	OwnerLabel = "hark.gocampus.github.io/owner"

	// childLabel names the child itself, so that a copy of it is nobody's child.
	childLabel = "hark.gocampus.github.io/child"
)

// LabelValue returns the value of a label that stands for an object. Its beginning is for
// people. The hash is what tells objects apart, because names may be too long for a label,
// and tenants choose them.
func LabelValue(kind schema.GroupKind, key watch.Key) string {
	const readableLength, hashBytes = 30, 16 // with the dot, the 63 characters of a label

	readable := strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' {
			return r
		}
		return '-'
	}, kind.Kind+"-"+key.String())
	hash := sha256.Sum256([]byte(kind.String() + "/" + key.Namespace + "/" + key.Name))
	return readable[:min(len(readable), readableLength)] + "." + hex.EncodeToString(hash[:hashBytes])
}

// DetachedOwner returns the value of OwnerLabel in a detached child. It returns "" for any
// other object, such as a copy, or one that has a controller.
func DetachedOwner(kind schema.GroupKind, child *wire.Object) string {
	self, hasLabel := child.Label(childLabel)
	if !hasLabel || child.Owner().UID != "" || self != LabelValue(kind, child.Key()) {
		return ""
	}
	owner, _ := child.Label(OwnerLabel)
	return owner
}

// labelValue returns the value of OwnerLabel in the owner's detached children.
func (o Owner) labelValue() string { return LabelValue(o.Kind.GVK.GroupKind(), o.Object.Key()) }

// withOwnerLabels returns a copy of a child's labels, with the two that make it the owner's.
func (o Owner) withOwnerLabels(labels map[string]string, child watch.Key) map[string]string {
	completed := map[string]string{}
	maps.Copy(completed, labels)
	completed[OwnerLabel] = o.labelValue()
	completed[childLabel] = LabelValue(o.ChildKind, child)
	return completed
}

// mustDetach reports whether a child has an owner reference from the time before its kind
// was detached.
func (o Owner) mustDetach(child *wire.Object) bool {
	return o.IsDetached && child.Owner().UID == o.Object.UID()
}

// detach removes such a reference. An apply does not do that if a create or an update has
// set it.
func (w *write) detach(ctx context.Context, child *wire.Object) (*wire.Object, error) {
	if !w.owner.mustDetach(child) {
		return child, nil
	}
	metadata, err := w.metadataOf(ctx, child)
	if err != nil {
		return nil, err
	}
	return w.replace(ctx, child, map[string]any{"/metadata/ownerReferences": w.owner.otherReferences(metadata)})
}
