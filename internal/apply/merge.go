package apply

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// A merger computes what an apply would make of a child, but leaves out the fields that
// contradict the configuration. It has no schema, and learns from managedFields how the server
// divides the child. Where they leave a doubt, it keeps the child's values. That is enough,
// because an apply follows.
type merger struct {
	kind schema.GroupKind

	// own has the manager's fields, others those of all other entries, and applied those of
	// the other appliers, which are never removed.
	own, others, applied *fieldpath.Set

	// removed names the contradicting fields that were left out.
	removed []string

	// shared has the fields that the configuration has dropped, and that others own in part.
	shared *fieldpath.Set
}

func newMerger(kind schema.GroupKind, owners *fieldOwners) *merger {
	m := &merger{
		kind:    kind,
		own:     owners.own,
		others:  unionOf(owners.others()),
		applied: fieldpath.NewSet(),
		shared:  fieldpath.NewSet(),
	}
	for _, e := range owners.entries {
		if e.Operation == metav1.ManagedFieldsOperationApply && e.set != owners.own {
			m.applied = m.applied.Union(e.set)
		}
	}
	return m
}

// merge returns the value at a path, or absent. given is absent if the configuration lacks it.
func (m *merger) merge(path fieldpath.Path, live, given any) any {
	if given == (absent{}) {
		return m.withoutDropped(path, live)
	}

	switch given := given.(type) {
	case map[string]any:
		if live, isMap := live.(map[string]any); isMap && (len(given) == 0 || !m.isAtomic(path)) {
			return m.mergeMaps(path, live, given)
		}
	case []any:
		if live, isList := live.([]any); isList {
			return m.mergeLists(path, live, given)
		}
	}
	return given
}

// isAtomic reports whether an apply replaces a map as a whole. With both its old and its new
// fields it would be invalid, or be something that nobody has asked for.
//
// Nobody owns a part of such a map. But that is also true of one that was written empty, and
// that a webhook has filled, which is common in the metadata and in built-in kinds. There, the
// name decides.
func (m *merger) isAtomic(path fieldpath.Path) bool {
	hasOwnedParts := !setBelow(m.own, path).Empty() || !setBelow(m.others, path).Empty()
	switch {
	case hasOwnedParts:
		return false
	case isKnownKind(m.kind), path[0].Equals(metadataElement):
		return isAtomicName(lastName(path))
	}
	return m.own.Has(path) || m.others.Has(path)
}

// isAtomicName reports whether the maps in a field of a known kind are atomic. Most of those
// are selectors and references. A test compares the answers with the schema of client-go, which
// is too large to be parsed in each program for this.
func isAtomicName(name string) bool {
	switch name {
	case "ownerReferences", "imagePullSecrets", "evictionResponders", "dataSource",
		"requiredDuringSchedulingIgnoredDuringExecution", "resource", "port":
		return true
	case "dataSourceRef":
		return false
	}
	name = strings.ToLower(name)
	return strings.HasSuffix(name, "selector") || strings.HasSuffix(name, "ref")
}

// withoutDropped returns what stays of a value that the configuration lacks, or absent.
func (m *merger) withoutDropped(path fieldpath.Path, live any) any {
	// An item of a list stays only for those who own the item itself.
	switch {
	case !hasPartOf(m.own, path):
		return live
	case !hasPartOf(m.others, path), isItem(path) && !m.others.Has(path):
		return absent{}
	}
	m.shared.Insert(path)

	var rest any
	switch live := live.(type) {
	case map[string]any:
		rest = m.mergeMaps(path, live, nil)
	case []any:
		rest = m.mergeLists(path, live, nil)
	default:
		return live
	}
	if reflect.ValueOf(rest).Len() == 0 && !m.applied.Has(path) {
		return absent{}
	}
	return rest
}

func (m *merger) mergeMaps(path fieldpath.Path, live, given map[string]any) map[string]any {
	merged := map[string]any{}
	maps.Copy(merged, given)
	for _, name := range slices.Sorted(maps.Keys(live)) {
		at := below(path, fieldpath.FieldNameElement(name))
		if value := m.merge(at, live[name], fieldOf(given, name)); value != (absent{}) {
			merged[name] = value
		}
	}

	rule := rulesByKind[m.kind][lastName(path)]
	if rule == nil {
		return merged
	}
	for _, name := range rule(mapStates{given, live, merged}) {
		isInTheWay := merged[name] != nil && given[name] == nil
		if isInTheWay && m.claimRemoval(below(path, fieldpath.FieldNameElement(name))) {
			delete(merged, name)
		}
	}
	return merged
}

// mergeLists gets a nil given if the configuration lacks the list.
func (m *merger) mergeLists(path fieldpath.Path, live, given []any) []any {
	owned := elementsOf(setBelow(m.own, path).Union(setBelow(m.others, path)))
	if len(owned) > 0 {
		return m.mergeItems(path, keyNamesOf(owned), live, given)
	}
	if keyNames := listKeysOf(m.kind, lastName(path)); keyNames != nil {
		return m.mergeItems(path, keyNames, live, given)
	}

	isOwnedAsAWhole := m.own.Has(path) || m.others.Has(path)
	if given != nil && (isOwnedAsAWhole || len(live) == 0) {
		return given
	}
	return live
}

// mergeItems merges a list whose items are owned one by one. Without keyNames, it is a set.
func (m *merger) mergeItems(path fieldpath.Path, keyNames []string, live, given []any) []any {
	defaults := m.keyDefaults(path)
	indexOf := fieldpath.MakePathElementMap(len(given))
	for i, item := range given {
		indexOf.Insert(elementFor(withDefaults(item, defaults), keyNames), i)
	}

	// The given items keep their order. Each takes the place of the live one that it replaces,
	// unless a later one has been placed already.
	ours := slices.Clone(given)
	replaces := make([]int, len(live))
	rest := make([]any, len(live))
	for n, item := range live {
		at := below(path, elementFor(item, keyNames))
		if found, ok := indexOf.Get(at[len(path)]); ok {
			i := found.(int)
			replaces[n] = i
			ours[i] = m.merge(at, item, given[i])
			continue
		}

		replaces[n] = -1
		rest[n] = m.withoutDropped(at, item)
		if rest[n] == (absent{}) || lastName(path) != "ports" {
			continue
		}
		if i := editedPort(m.kind, item, given, len(live) == 1); i >= 0 && m.claimRemoval(at) {
			replaces[n] = i
			ours[i] = restoredPort(given[i], item, len(given) == 1)
		}
	}

	merged, placed := []any{}, 0
	for n, i := range replaces {
		switch {
		case i >= placed:
			merged = append(merged, ours[placed:i+1]...)
			placed = i + 1
		case i < 0 && rest[n] != absent{}:
			merged = append(merged, rest[n])
		}
	}
	return append(merged, ours[placed:]...)
}

// keyDefaults returns the defaults of the fields that identify the items of a list. If the
// manager owns an item, but not a field of its key, the server has added that value.
func (m *merger) keyDefaults(list fieldpath.Path) map[string]any {
	defaults := map[string]any{}
	if isKnownKind(m.kind) {
		defaults["protocol"] = "TCP" // for the case that all ports have been edited
	}

	own := setBelow(m.own, list)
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

func withDefaults(item any, defaults map[string]any) any {
	fields, isMap := item.(map[string]any)
	if !isMap {
		return item
	}
	completed := maps.Clone(defaults)
	maps.Copy(completed, fields)
	return completed
}

// claimRemoval records a field as removed and returns true, unless another manager has
// applied a part of it.
func (m *merger) claimRemoval(field fieldpath.Path) bool {
	if hasPartOf(m.applied, field) {
		return false
	}
	m.removed = append(m.removed, nameOf(field))
	return true
}
