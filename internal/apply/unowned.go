package apply

import (
	"context"
	"maps"
	"reflect"
	"slices"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/gocampus/hark/internal/encoding/protobuf"
)

// A new version of a CRD may turn an atomic list into a map or a set. The manager owned
// that list as a whole, so it owns none of its items now, and the next apply removes
// none. That apply is also the last one which shows the change, because it replaces the
// manager's entry. So the manager then applies the list as it is, which makes all items
// its own, and applies its configuration once more.

// noteFormerFields remembers the manager's fields in a custom resource before the first
// apply, unless the cache has dropped them.
func (w *write) noteFormerFields() {
	isBuiltIn := protobuf.PlanFor(w.goType).IsObject() && w.goType != metadataType
	if isBuiltIn || w.formerFields != nil {
		return
	}
	if owners, err := ownersOf(w.child, w.manager); err == nil && !owners.own.Empty() {
		w.formerFields = owners.own
	}
}

// removeUnownedItems follows an apply, and removes what that has left in such lists.
func (w *write) removeUnownedItems(ctx context.Context) error {
	if w.formerFields == nil {
		return nil
	}
	owners, err := ownersOf(w.child, w.manager)
	if err != nil {
		return err
	}
	live, err := fieldsAs(w.kind, w.child, unstructuredType)
	if err != nil {
		return err
	}

	completed := withUnownedItems(w.config.fields, live, w.formerFields, owners.own)
	if reflect.DeepEqual(completed, w.config.fields) {
		return nil
	}
	if err := w.applyFields(ctx, completed); err != nil {
		return err
	}
	return w.applyFields(ctx, w.config.fields)
}

// withUnownedItems returns a copy of a map of the configuration, in which each list that
// has ceased to be atomic has its live value. former and present are the manager's
// fields in that map.
func withUnownedItems(given map[string]any, live any, former, present *fieldpath.Set) map[string]any {
	completed := maps.Clone(given)
	for name, field := range given {
		at := fieldpath.FieldNameElement(name)
		formerParts, parts := former.WithPrefix(at), present.WithPrefix(at)

		switch field := field.(type) {
		case map[string]any:
			completed[name] = withUnownedItems(field, fieldOf(live, name), formerParts, parts)
		case []any:
			liveItems, _ := fieldOf(live, name).([]any)
			wasAtomic := former.Members.Has(at) && formerParts.Empty()

			// An empty list has no parts to own, but an atomic one would have replaced the items.
			isAtomic := parts.Empty() && len(field) > 0
			if wasAtomic && !isAtomic && len(liveItems) > 0 {
				completed[name] = liveItems
			} else {
				completed[name] = withUnownedItemsInside(field, liveItems, formerParts, parts)
			}
		}
	}
	return completed
}

// withUnownedItemsInside is like withUnownedItems, for the lists inside the items of a list.
func withUnownedItemsInside(given, live []any, former, present *fieldpath.Set) []any {
	// The apply has put the manager's items into the order of the configuration.
	items, ok := ownedItems(present, live)
	if !ok || len(items) != len(given) {
		return given
	}

	completed := slices.Clone(given)
	for i, item := range items {
		if fields, isMap := given[i].(map[string]any); isMap {
			completed[i] = withUnownedItems(fields, item.value, former.WithPrefix(item.at), present.WithPrefix(item.at))
		}
	}
	return completed
}
