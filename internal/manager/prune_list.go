package manager

import (
	"context"
	"errors"

	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/watch"
)

// This file finds the objects that Prune may delete. A namespace that cannot be listed must not
// protect the children in the others. And one that was deleted together with the controller's
// Role can never be listed again, so it must not hold the finalizer of every owner.

// listForPruning returns the objects that q finds. If the cache cannot tell whether those are
// all, it returns the ones that it has, together with the refusal.
func (c *Cache) listForPruning(ctx context.Context, q *Query) ([]*wire.Object, error) {
	lister := c.forOwnLists()
	lister.reader.Read.AcceptsRevoked = true
	found, err := lister.listEncoded(ctx, q, nil)
	if err == nil {
		c.warnOfRevokedNamespace(ctx, q)
		return found, nil
	}

	// The work must be repeated even if the user's code ignores the error of Prune. A pending
	// write ends within moments, so it is not worth acting on an older state.
	c.refusals.NoteOwn(err, q.kind.isOptional())
	refusal, isRefused := errors.AsType[*watch.NotYetError](err)
	if !isRefused || refusal.Reason == watch.PendingWrite {
		return nil, err
	}
	if c.object.Deleting() && factory.IsForbidden(err) {
		c.Logger().Warn("Prune waits for children that it may not list",
			"kind", q.kind.kind.String(), "reason", err,
			"hint", "grant list and watch; if the namespace is gone for good, stop watching it")
	}

	// A program may go on without a forbidden optional kind. It has then not got to the names
	// that it wants to keep, even in the namespaces that are allowed.
	if q.kind.isOptional() && c.refusals.HasSkippedOptional() {
		return nil, err
	}

	// An old state does no harm, because each deletion names the version of its child.
	lister.reader = cached.Unchecked
	found, _ = lister.listEncoded(ctx, q, nil) // the result counts as incomplete anyway
	return found, err
}

// forOwnLists returns a Cache for lists whose results the user's code does not get. No name can
// be missing from a later call of Prune because one of them has failed, so they are not noted in
// the refusals of the reconcile.
func (c *Cache) forOwnLists() Cache {
	lister := *c
	lister.refusals = new(factory.Refusals)

	// The labels, the owner and the version are enough. Fetching the content would fail for all
	// children if one of them is in a forbidden namespace.
	lister.reader.SkipsContent = true
	return lister
}

// warnOfRevokedNamespace logs if q has found the children of a terminating owner only by the
// last known state of a namespace. Once the owner is gone, nothing would delete one that has
// appeared there since.
func (c *Cache) warnOfRevokedNamespace(ctx context.Context, q *Query) {
	if !c.object.Deleting() {
		return
	}

	lister := c.forOwnLists()
	lister.reconcile = nil // which must not wait for this list
	if _, err := lister.listEncoded(ctx, q, nil); factory.IsForbidden(err) {
		c.Logger().Warn("Prune goes by the last known state of a namespace that it may no longer list",
			"kind", q.kind.kind.String(), "reason", err,
			"hint", "stop watching the namespace, or grant list and watch again")
	}
}
