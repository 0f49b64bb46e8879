package diff

import (
	"slices"
	"strconv"
)

// This file compares lists. Where possible, it matches their elements by a
// field such as the name, because by position a single insertion would seem to
// change all the elements after it.

// mergeKeys are the fields that identify an element of a list in the APIs of
// Kubernetes. They come from x-kubernetes-list-map-keys and patchMergeKey in its
// schemas. The first suitable field is used: every element must have it, and no
// two elements of a list may have the same value.
var mergeKeys = [...]string{
	"name", "type", "uid", "key", "containerPort", "port", "mountPath",
	"devicePath", "ip", "topologyKey", "resourceName",
}

// compareLists matches the elements of two lists by a merge key if they have
// one, and otherwise by their position.
func (c *comparison) compareLists(path string, old, new []any) {
	if !allAreObjects(old) || !allAreObjects(new) {
		// A list of plain values (arguments, finalizers) is compared as a whole.
		c.compareWhole(path, old, new)
		return
	}

	if keyField, ok := mergeKey(old, new); ok {
		c.compareKeyedLists(path, keyField, old, new)
		return
	}
	c.compareByPosition(path, old, new)
}

// compareByPosition compares the elements that have the same index.
func (c *comparison) compareByPosition(path string, old, new []any) {
	for i := range max(len(old), len(new)) {
		elementPath := path + "[" + strconv.Itoa(i) + "]"
		switch {
		case i >= len(old):
			c.recordAdded(elementPath, new[i])
		case i >= len(new):
			c.recordRemoved(elementPath, old[i])
		default:
			c.compareValues(elementPath, old[i], new[i])
		}
	}
}

// compareKeyedLists compares two lists whose elements are identified by
// keyField. It reports changed and removed elements, then added ones, and then
// a changed order. From the containers a, b, c to c, b, d, it reports:
//
//	containers[name=a]    removed
//	containers[name=d]    added
//	containers[*].name    changed from [a b c] to [c b d]
func (c *comparison) compareKeyedLists(path, keyField string, old, new []any) {
	before := indexByKey(old, keyField)
	after := indexByKey(new, keyField)

	var oldOrder []any
	for _, id := range keyValues(old, keyField) {
		if _, inBoth := after[id]; !inBoth {
			c.recordRemoved(path+elementSelector(keyField, id), before[id])
			continue
		}
		c.compareValues(path+elementSelector(keyField, id), before[id], after[id])
		oldOrder = append(oldOrder, id)
	}

	var newOrder []any
	for _, id := range keyValues(new, keyField) {
		if _, inBoth := before[id]; !inBoth {
			c.recordAdded(path+elementSelector(keyField, id), after[id])
			continue
		}
		newOrder = append(newOrder, id)
	}

	// Only the elements in both lists count, so that adding or removing one is
	// not also reported as a new order.
	if !slices.Equal(oldOrder, newOrder) {
		c.recordChanged(path+"[*]."+keyField, keyValues(old, keyField), keyValues(new, keyField))
	}
}

// allAreObjects reports whether every element is an object; an empty list passes.
func allAreObjects(list []any) bool {
	for _, element := range list {
		if _, ok := element.(map[string]any); !ok {
			return false
		}
	}
	return true
}

// mergeKey returns the first field that identifies the elements of both lists.
func mergeKey(old, new []any) (string, bool) {
	for _, keyField := range mergeKeys {
		if isUniqueKey(keyField, old) && isUniqueKey(keyField, new) {
			return keyField, true
		}
	}
	return "", false
}

// isUniqueKey reports whether keyField holds a different string or number
// in every element. The elements must be objects.
func isUniqueKey(keyField string, list []any) bool {
	seen := make(map[any]bool, len(list))
	for _, element := range list {
		switch id := element.(map[string]any)[keyField].(type) {
		case string, int64, float64:
			if seen[id] {
				return false
			}
			seen[id] = true
		default:
			return false
		}
	}
	return true
}

// keyValues returns the identifying values of a list, in its order.
func keyValues(list []any, keyField string) []any {
	out := make([]any, len(list))
	for i, element := range list {
		out[i] = element.(map[string]any)[keyField]
	}
	return out
}

// indexByKey returns the elements of a list by their identifying values.
func indexByKey(list []any, keyField string) map[any]any {
	out := make(map[any]any, len(list))
	for _, element := range list {
		out[element.(map[string]any)[keyField]] = element
	}
	return out
}
