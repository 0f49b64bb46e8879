package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/merge"
	"sigs.k8s.io/structured-merge-diff/v6/schema"
	"sigs.k8s.io/structured-merge-diff/v6/typed"
)

// A sum is what an apply would make of a child, if the server did not refuse it. It is
// computed by the server's own library. That needs a schema, but only to know which
// values are atomic and which fields identify the items of a list, and managedFields
// show both.
type sum struct {
	live           map[string]any
	config, merged *typed.TypedValue

	// fields are those of merged. protected are those that no repair may remove.
	fields, protected *fieldpath.Set
}

// errNoSum says that the child or the configuration does not fit the managedFields.
var errNoSum = errors.New("the result of the apply cannot be computed")

// fetchSum returns the sum of the child and the configuration. Its error is a
// refusal if the server does not accept the child even as it is.
func (w *write) fetchSum(ctx context.Context) (*sum, error) {
	whole, err := w.fetchAgain(ctx, w.child, wholeObject)
	if err != nil {
		return nil, err
	}
	owners, err := ownersOf(whole, w.manager)
	if err != nil {
		return nil, err
	}
	live, err := fieldsAs(w.kind, whole, unstructuredType)
	if err != nil {
		return nil, err
	}
	live["apiVersion"], live["kind"] = w.kind.GVK.ToAPIVersionAndKind()

	layout, err := w.fetchLayout(ctx, live, owners)
	if err != nil {
		return nil, err
	}
	s, err := newSum(live, w.config.fields, layout, owners)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoSum, err)
	}
	return s, nil
}

// fetchLayout returns all fields of the child, as the server divides it. managedFields
// lack those that nobody owns, so it asks what a manager would own who applied them all.
func (w *write) fetchLayout(ctx context.Context, live map[string]any, owners *fieldOwners) (*fieldpath.Set, error) {
	probe := w.dryRun()
	probe.manager = "hark-dry-run"
	applied, err := probe.apply(ctx, w.child, live)

	// An object may have two items with one key, such as two variables, but an apply may not.
	if apierrors.IsInternalError(err) && len(owners.entries) > 0 {
		return owners.all(), nil
	}
	if err != nil {
		return nil, err
	}

	probed, err := ownersOf(applied, probe.manager)
	if err != nil {
		return nil, err
	}
	return probed.all(), nil
}

func newSum(live, given map[string]any, layout *fieldpath.Set, owners *fieldOwners) (*sum, error) {
	objectType := typed.ParseableType{Schema: deduced.Schema, TypeRef: typeOf(layout, owners.own)}
	child, err := objectType.FromUnstructured(live, typed.AllowDuplicates)
	if err != nil {
		return nil, err
	}
	config, err := objectType.FromUnstructured(given)
	if err != nil {
		return nil, err
	}

	const version, isApplied, force = "", true, true
	managers := fieldpath.ManagedFields{
		"own":    fieldpath.NewVersionedSet(owners.own, version, isApplied),
		"others": fieldpath.NewVersionedSet(unionOf(owners.others()), version, !isApplied),
	}
	updater := (&merge.UpdaterBuilder{Converter: oneVersion{}, ReturnInputOnNoop: true}).BuildUpdater()
	merged, _, err := updater.Apply(child, config, version, managers, "own", force)
	if err != nil {
		return nil, err
	}

	s := &sum{live: live, config: config, merged: merged}
	if s.fields, err = merged.ToFieldSet(); err != nil {
		return nil, err
	}
	if s.protected, err = config.ToFieldSet(); err != nil {
		return nil, err
	}
	s.protected.Insert(replicasPath)
	for _, e := range owners.entries {
		if e.Operation == metav1.ManagedFieldsOperationApply && e.set != owners.own {
			s.protected = s.protected.Union(e.set)
		}
	}
	return s, nil
}

// removableIn returns the largest values inside of a field that a repair may remove.
func (s *sum) removableIn(path fieldpath.Path) (removable []fieldpath.Path) {
	keyNames := keyNamesOf(path[len(path)-1:])
	for _, e := range elementsOf(setBelow(s.fields, path)) {
		part := append(slices.Clip(path), e)
		switch {
		case e.FieldName != nil && slices.Contains(keyNames, *e.FieldName):
			// Without its key, the item would be another one.
		case s.protected.Has(part) || !setBelow(s.protected, part).Empty():
			removable = append(removable, s.removableIn(part)...)
		default:
			removable = append(removable, part)
		}
	}
	return removable
}

// without returns the sum without some fields, as the values for endpoint.replace. They
// include the metadata, so that a dry run finds every fault of the configuration.
func (s *sum) without(fields []fieldpath.Path) (map[string]any, error) {
	// A removal also drops the maps that it empties, which the configuration may have set.
	rest, err := s.merged.RemoveItems(fieldpath.NewSet(fields...)).Merge(s.config)
	if err != nil {
		return nil, err
	}

	object, _ := rest.AsValue().Unstructured().(map[string]any)
	values := map[string]any{}
	for name := range s.live {
		values["/"+name] = nil // which removes a field that the configuration has dropped
	}
	for name, value := range object {
		values["/"+name] = value
	}
	return values, nil
}

// deduced is the type of a value of which nothing is known. Its lists are atomic, and
// its maps are not.
var deduced = typed.DeducedParseableType

// typeOf returns the type of a value that the server divides into some fields. own
// holds those of them that the manager has applied.
func typeOf(fields, own *fieldpath.Set) schema.TypeRef {
	// A free-form value may be a map in the child, and something else in the configuration.
	atom, _ := deduced.Schema.Resolve(deduced.TypeRef)

	switch elements := elementsOf(fields); {
	case len(elements) == 0:
		atom.Map = &schema.Map{ElementType: deduced.TypeRef, ElementRelationship: schema.Atomic}
	case elements[0].FieldName != nil:
		atom.Map = mapTypeOf(fields, own)
	default:
		atom.List = listTypeOf(fields, own)
	}
	return schema.TypeRef{Inlined: atom}
}

func mapTypeOf(fields, own *fieldpath.Set) *schema.Map {
	m := &schema.Map{ElementType: deduced.TypeRef}
	for _, e := range elementsOf(fields) {
		if e.FieldName != nil {
			field := schema.StructField{Name: *e.FieldName, Type: typeOf(fields.WithPrefix(e), own.WithPrefix(e))}
			m.Fields = append(m.Fields, field)
		}
	}
	return m
}

func listTypeOf(fields, own *fieldpath.Set) *schema.List {
	items := elementsOf(fields)
	list := &schema.List{ElementRelationship: schema.Associative, Keys: keyNamesOf(items)}
	if len(list.Keys) == 0 {
		list.ElementType = typeOf(fieldpath.NewSet(), own) // a set of atomic values
		return list
	}

	// All items have one type.
	itemFields, ownItemFields := fieldpath.NewSet(), fieldpath.NewSet()
	for _, e := range items {
		itemFields = itemFields.Union(fields.WithPrefix(e))
		ownItemFields = ownItemFields.Union(own.WithPrefix(e))
	}
	for _, name := range list.Keys {
		itemFields.Insert(pathOf(name))
	}

	item := mapTypeOf(itemFields, ownItemFields)
	defaults := keyDefaults(own)
	for i, field := range item.Fields {
		item.Fields[i].Default = defaults[field.Name]
	}
	list.ElementType = schema.TypeRef{Inlined: schema.Atom{Map: item}}
	return list
}

// keyDefaults returns the defaults for the fields that identify the items of a list. If
// the manager owns an item, but not a field of its key, the server has added that value.
func keyDefaults(own *fieldpath.Set) map[string]any {
	defaults := map[string]any{"protocol": "TCP"} // for the case that all ports have been edited
	for _, item := range elementsOf(own) {
		if item.Key == nil {
			continue
		}
		for _, field := range *item.Key {
			if !own.WithPrefix(item).Has(pathOf(field.Name)) {
				defaults[field.Name] = field.Value.Unstructured()
			}
		}
	}
	return defaults
}

// oneVersion is the merge.Converter for managers that all use the same API version.
type oneVersion struct{}

func (oneVersion) Convert(object *typed.TypedValue, _ fieldpath.APIVersion) (*typed.TypedValue, error) {
	return object, nil
}

func (oneVersion) IsMissingVersionError(error) bool { return false }
