package manager

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/apply"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// Prune implements hark.Prune. narrow adds the selector to a query for all objects.
func (c *Cache) Prune[T any](ctx context.Context, narrow func(Query) Query, keep []string) error {
	watched, err := c.findWritableKind(ctx, reflect.TypeFor[T](), nil)
	if err != nil {
		return err
	}
	if err := c.prune(ctx, narrow(Query{cache: c, kind: watched}), parseKeptNames(watched, keep)); err != nil {
		return fmt.Errorf("hark: prune %s: %w", watched.kind, err)
	}
	return nil
}

func (c *Cache) prune(ctx context.Context, q Query, kept keptNames) error {
	owner, err := c.ownerFor(q.kind)
	if err != nil {
		return err
	}
	if q.isEmpty() {
		return errors.New("the selector is nil or empty: to select all children, pass hark.ControlledBy(owner)")
	}

	if owner.LeavesChildren() {
		return nil
	}

	q.RequireOwner(&metav1.ObjectMeta{Namespace: c.object.Key().Namespace, UID: types.UID(c.object.UID())})
	found, listErr := c.listForPruning(ctx, &q)
	children := slices.DeleteFunc(found, func(child *wire.Object) bool {
		// The lists of a static Cache also find what a controller would not have cached.
		isUnwatched := c.static != nil && !q.kind.selects(child)
		return isUnwatched || child.Deleting() || !owner.Controls(child)
	})

	unwanted, ambiguity := kept.unwanted(children)
	return errors.Join(c.deleteChildren(ctx, &q, owner, unwanted), ambiguity, listErr)
}

// deleteChildren deletes some of the objects that q has found.
func (c *Cache) deleteChildren(ctx context.Context, q *Query, owner apply.Owner, unwanted []*wire.Object) error {
	if len(unwanted) == 0 {
		return nil
	}

	// A name may be missing from the kept ones only because the reconcile has ignored that error.
	// It may ignore this one too, so the reason is logged.
	if failure := c.refusals.Unanswered(); failure != nil {
		c.Logger().Warn("Prune deletes nothing, because a read of this reconcile has failed",
			"kind", q.kind.kind.String(), "reason", failure,
			"hint", "return the errors of reads; if a kind may stay forbidden, make its Watch Optional; "+
				"if an optional kind is gone for good, restart the program")
		return fmt.Errorf("nothing is deleted, because an earlier read has failed: %w", failure)
	}

	client, err := c.writer()
	if err != nil {
		return err
	}
	failures := client.Prune(ctx, apply.Pruning{
		Kind:      q.kind.currentKind(),
		Children:  unwanted,
		Owner:     owner,
		OwnerType: c.primary().goType,
		IsNew:     func(child *wire.Object) bool { return c.seen.hasMissed(q.kind, child) },
		IsRead:    func(child *wire.Object) bool { return c.seen.hasRead(q.kind, child) },
		Selects:   q.selects,
		Logger:    c.Logger(),
	})

	// Each is marked by itself, because the key waits only if all are due to an outage.
	for i, failure := range failures {
		failures[i] = &controller.RequestError{Err: failure}
	}
	return errors.Join(failures...)
}
