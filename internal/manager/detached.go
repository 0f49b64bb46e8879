package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/apply"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/watch"
)

// This file finds the detached children of an owner, and the owner of such a child: see
// hark.Watch.Detached.

// A detachedOwner is an object of the primary kind.
type detachedOwner struct {
	namespace, uid string
	label          string // the value of apply.OwnerLabel in its children
}

// detachedOwnerOf takes an object of the primary kind.
func (c *Cache) detachedOwnerOf(object *wire.Object) *detachedOwner {
	label := apply.LabelValue(c.primary().kind.GVK.GroupKind(), object.Key())
	return &detachedOwner{namespace: object.Key().Namespace, uid: object.UID(), label: label}
}

// asDetachedOwner returns nil unless an object may have detached children of a kind.
func (c *Cache) asDetachedOwner(watched *watchedKind, owner metav1.Object) *detachedOwner {
	uid := string(owner.GetUID())

	// Outside of a reconcile, a static Cache has no watches.
	knowsWatches := c.static == nil || c.reconcile != nil
	switch {
	case knowsWatches && !slices.ContainsFunc(watched.forms, (*watchedKind).isDetached):
		return nil
	case c.static != nil:
		return c.static.reconciledOwner(uid)
	case c.object != nil && c.object.UID() == uid:
		return c.detachedOwnerOf(c.object)
	}

	// The argument does not tell its kind, and a namesake of another kind must not get the
	// children.
	read := informer.Read{Key: watch.Key{Namespace: owner.GetNamespace(), Name: owner.GetName()}, AsIs: true}
	if object, err := cached.Newest(c.running, c.primary().informers, read); err == nil && object.UID() == uid {
		return c.detachedOwnerOf(object)
	}
	return nil
}

// listDetached is like listTerms, for a query that has a detachedOwner.
func (c *Cache) listDetached(ctx context.Context, q *Query, seen *seenChildren) ([]*wire.Object, error) {
	owner := q.detachedOwner

	// A child has a reference if it was last written before its kind was detached. The
	// watch need not include the owner's namespace.
	byReference := *q
	byReference.requireReference(owner.namespace, owner.uid)
	referenced, referenceErr := c.listTerms(ctx, &byReference, seen)
	if errors.Is(referenceErr, informer.ErrOutsideSelection) {
		referenceErr = nil
	}

	byLabel := *q
	byLabel.RequireLabels(labels.SelectorFromValidatedSet(labels.Set{apply.OwnerLabel: owner.label}))
	labeled, err := c.listTerms(ctx, &byLabel, seen)
	if err == nil {
		err = referenceErr
	}

	// A child that was detached between the two lists is in both.
	children := slices.DeleteFunc(slices.Clone(labeled), func(child *wire.Object) bool {
		return q.kind.detachedOwnerLabel(child) != owner.label
	})
	children = append(children, referenced...)
	factory.SortByKey(children)
	return slices.CompactFunc(children, func(a, b *wire.Object) bool { return a.Key() == b.Key() }), err
}

// detachedOwnerLabel returns the value of apply.OwnerLabel if an object of the kind is a
// detached child, and otherwise "".
func (k *watchedKind) detachedOwnerLabel(object *wire.Object) string {
	return apply.DetachedOwner(k.kind.GVK.GroupKind(), object)
}

// warnIfUnwatched logs, once for a kind, that a detached child will never be deleted. That is no
// error, because a program may keep a child out of its cache on purpose.
func (c *Cache) warnIfUnwatched(watched *watchedKind, child *wire.Object) {
	if !watched.isDetached() || watched.selects(child) {
		return
	}
	if isRepeated := watched.hasWarnedOfUnwatched.Swap(true); !isRepeated {
		c.Logger().Warn("a detached child is outside of its Watch, so Prune cannot delete it",
			"kind", watched.kind.String(), "child", child.Key().String(),
			"hint", "give the child the labels that the Watch selects")
	}
}

// indexOwnersByLabel adds an index to the primary kind, if a kind is detached. The label
// of a child is a hash, so it does not tell the owner's key.
func (c *Cache) indexOwnersByLabel() {
	if !slices.ContainsFunc(c.kinds, (*watchedKind).isDetached) {
		return
	}
	primary := c.primary()
	primary.indexes = append(primary.indexes, &reads.Index{
		Name: apply.OwnerLabel,
		ID:   apply.OwnerLabel, // the same for all controllers, which so share the index
		Values: func(owner *wire.Object) ([]string, error) {
			return []string{apply.LabelValue(primary.gvk.GroupKind(), owner.Key())}, nil
		},
	})
}

// appendDetachedOwner appends the key of the owner of a detached child, if the controller
// selects that owner. One that is not cached yet is reconciled when it arrives.
func (c *Cache) appendDetachedOwner(keys []watch.Key, watched *watchedKind, child *wire.Object) []watch.Key {
	label := watched.detachedOwnerLabel(child)
	if label == "" {
		return keys
	}

	primary := c.primary()
	q := reads.Query{Fields: []reads.Field{{Index: primary.indexNamed(apply.OwnerLabel), Value: label}}}
	for owner := range q.Candidates(primary.watches[0].informer) {
		keys = append(keys, owner.Key())
	}
	return keys
}

// checkDetached panics if a Watch has Detached, but is not made by hark.Owns, or if
// another one by hark.Owns lacks it.
func (k *watchedKind) checkDetached() {
	if !k.isDetached() {
		return
	}
	for _, w := range k.watches {
		switch {
		case w.Detached && !w.Owns:
			panic(fmt.Sprintf("hark: the Watch of %s has Detached, but is not made by Owns", k.goType))
		case w.Owns && !w.Detached:
			panic(fmt.Sprintf("hark: %s is owned with and without Detached: set it everywhere or nowhere", k.goType))
		}
	}
}
