package apply

import (
	"bytes"
	"context"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/value"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// fieldOwners are the managedFields of an object, as one field manager sees them.
type fieldOwners struct {
	entries []entry

	// own holds the fields that the manager has applied, and ownVersion is the API version
	// in which it did. If it has, own is also the set of one of the entries.
	own        *fieldpath.Set
	ownVersion string
}

// An entry is one item of managedFields, with its decoded fields.
type entry struct {
	metav1.ManagedFieldsEntry
	set *fieldpath.Set
}

// isUpdate reports whether the entry is that of a create, an update or a patch of the
// object itself.
func (e entry) isUpdate() bool {
	return e.Operation == metav1.ManagedFieldsOperationUpdate && e.Subresource == ""
}

// ownersOf returns the owners of an object's fields.
func ownersOf(object *wire.Object, manager string) (*fieldOwners, error) {
	metadata, err := codec.As[metav1.PartialObjectMetadata](object)
	if err != nil {
		return nil, err
	}
	return parseOwners(metadata.ManagedFields, manager)
}

func hasManagedFields(object *wire.Object) bool {
	metadata, err := codec.As[metav1.PartialObjectMetadata](object)
	return err == nil && len(metadata.ManagedFields) > 0
}

// fetchOwners is like ownersOf, but asks the server if the cache has dropped managedFields.
func (e endpoint) fetchOwners(ctx context.Context, known *wire.Object) (*fieldOwners, error) {
	metadata, err := e.metadataOf(ctx, known)
	if err != nil {
		return nil, err
	}
	return parseOwners(metadata.ManagedFields, e.manager)
}

func parseOwners(managedFields []metav1.ManagedFieldsEntry, manager string) (*fieldOwners, error) {
	owners := &fieldOwners{own: fieldpath.NewSet()}
	for _, item := range managedFields {
		set := fieldpath.NewSet()
		if item.FieldsV1 != nil {
			if err := set.FromJSON(bytes.NewReader(item.FieldsV1.GetRawBytes())); err != nil {
				return nil, err
			}
		}
		owners.entries = append(owners.entries, entry{item, set})

		isApplied := item.Operation == metav1.ManagedFieldsOperationApply && item.Subresource == ""
		if isApplied && item.Manager == manager {
			owners.own = set
			owners.ownVersion = item.APIVersion
		}
	}
	return owners, nil
}

// others returns the sets of all entries but the manager's own.
func (o *fieldOwners) others() (sets []*fieldpath.Set) {
	for _, e := range o.entries {
		if e.set != o.own {
			sets = append(sets, e.set)
		}
	}
	return sets
}

// all returns the fields that have any owner.
func (o *fieldOwners) all() *fieldpath.Set { return unionOf(append(o.others(), o.own)) }

// setOwners replaces the managedFields of the known state, which changes no value.
func (e endpoint) setOwners(ctx context.Context, known *wire.Object, owners *fieldOwners) (*wire.Object, error) {
	var managedFields []metav1.ManagedFieldsEntry
	for _, item := range owners.entries {
		if item.set.Empty() {
			continue
		}
		text, err := item.set.ToJSON()
		if err != nil {
			return nil, err
		}
		item.FieldsV1 = metav1.NewFieldsV1(string(text))
		managedFields = append(managedFields, item.ManagedFieldsEntry)
	}
	return e.replace(ctx, known, map[string]any{"/metadata/managedFields": managedFields})
}

// The functions below work on sets of fields.

func unionOf(sets []*fieldpath.Set) *fieldpath.Set {
	union := fieldpath.NewSet()
	for _, set := range sets {
		union = union.Union(set)
	}
	return union
}

// remove removes some fields from a set, in place.
func remove(set, fields *fieldpath.Set) { *set = *set.Difference(fields) }

// pathOf returns the path with some names of fields.
func pathOf(names ...string) (path fieldpath.Path) {
	for _, name := range names {
		path = append(path, fieldpath.FieldNameElement(name))
	}
	return path
}

// below returns a path with one more element.
func below(path fieldpath.Path, e fieldpath.PathElement) fieldpath.Path {
	return append(slices.Clip(path), e)
}

// nameOf returns a path as people read it.
func nameOf(path fieldpath.Path) string { return strings.TrimPrefix(path.String(), ".") }

// lastName returns the name of the last field in a path. For an item, that is its list.
func lastName(path fieldpath.Path) string {
	for _, e := range slices.Backward(path) {
		if e.FieldName != nil {
			return *e.FieldName
		}
	}
	return ""
}

// isItem reports whether a path ends with an item of a list.
func isItem(path fieldpath.Path) bool { return path[len(path)-1].FieldName == nil }

// hasPartOf reports whether a set has a field, or anything inside of it.
func hasPartOf(set *fieldpath.Set, path fieldpath.Path) bool {
	return set.Has(path) || !setBelow(set, path).Empty()
}

// setBelow returns the fields of a set that are below a path, relative to it.
func setBelow(set *fieldpath.Set, path fieldpath.Path) *fieldpath.Set {
	for _, e := range path {
		set = set.WithPrefix(e)
	}
	return set
}

// elementsOf returns the first element of each path in a set, once.
func elementsOf(set *fieldpath.Set) []fieldpath.PathElement {
	elements := slices.Collect(set.Members.All())
	for e := range set.Children.All() {
		if !set.Members.Has(e) {
			elements = append(elements, e)
		}
	}
	return elements
}

// keyNamesOf returns the names of the fields that identify the items of a list, sorted.
// An item may lack some of them.
func keyNamesOf(items []fieldpath.PathElement) (names []string) {
	for _, e := range items {
		if e.Key == nil {
			continue
		}
		for _, field := range *e.Key {
			if !slices.Contains(names, field.Name) {
				names = append(names, field.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// A listItem is an item of a list, with the element of a path that stands for it.
type listItem struct {
	at    fieldpath.PathElement
	value any
}

// ownedItems returns those items of a list that a set has, in the order of the list. ok
// is false unless the list has each of them exactly once.
func ownedItems(set *fieldpath.Set, list []any) (items []listItem, ok bool) {
	owned := elementsOf(set)
	slices.SortFunc(owned, fieldpath.PathElement.Compare)
	keyNames := keyNamesOf(owned)

	isFound := make([]bool, len(owned))
	for _, item := range list {
		i, isOwned := slices.BinarySearchFunc(owned, elementFor(item, keyNames), fieldpath.PathElement.Compare)
		if !isOwned {
			continue
		}
		if isFound[i] {
			return nil, false
		}
		isFound[i] = true
		items = append(items, listItem{owned[i], item})
	}
	return items, len(items) == len(owned)
}

// elementFor returns the element of a path that stands for an item of a list. Without
// the names of a key, the list is a set of values.
func elementFor(item any, keyNames []string) fieldpath.PathElement {
	if len(keyNames) == 0 {
		return fieldpath.PathElement{Value: new(value.NewValueInterface(item))}
	}

	key := make(value.FieldList, 0, len(keyNames))
	for _, name := range keyNames {
		if field := fieldOf(item, name); field != (absent{}) {
			key = append(key, value.Field{Name: name, Value: value.NewValueInterface(field)})
		}
	}
	return fieldpath.PathElement{Key: &key}
}
