package diff

import (
	"slices"
	"strconv"
)

// This file compares lists. Where possible, it matches their elements by a
// field such as the name, because by position a single insertion would seem to
// change all the elements after it.

// mergeKeys are the fields that identify an element of a list in the APIs of
// Kubernetes. They come from x-kubernetes-list-map-keys and patchMergeKey in
// its schemas. Compare has no schema, so findMergeKey tries them in this order.
var mergeKeys = [...]string{
	"name", "type", "uid", "key", "containerPort", "port", "mountPath",
	"devicePath", "ip", "topologyKey", "resourceName",
}

// compareLists compares two lists. If they hold objects, it matches the
// elements by a merge key where possible, and otherwise by their position.
func (c *comparison) compareLists(path string, older, newer []any) {
	// A list of plain values (arguments, finalizers) is compared as a whole.
	holdsObjects := allAreObjects(older) && allAreObjects(newer)
	if !holdsObjects || c.isCoarse {
		c.compareWhole(path, older, newer)
		return
	}

	if keyField, ok := findMergeKey(older, newer); ok {
		c.compareKeyedLists(path, keyField, older, newer)
		return
	}
	c.compareByPosition(path, older, newer)
}

// compareByPosition compares the elements that have the same index.
func (c *comparison) compareByPosition(path string, older, newer []any) {
	for i := range max(len(older), len(newer)) {
		if c.isOverBudget() {
			return
		}

		elementPath := path + "[" + strconv.Itoa(i) + "]"
		switch {
		case i >= len(older):
			c.recordAdded(elementPath, newer[i])
		case i >= len(newer):
			c.recordRemoved(elementPath, older[i])
		default:
			c.compareValues(elementPath, older[i], newer[i])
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
func (c *comparison) compareKeyedLists(path, keyField string, older, newer []any) {
	before := indexByKey(older, keyField)
	after := indexByKey(newer, keyField)

	var oldOrder []any
	for _, id := range keyValues(older, keyField) {
		if _, inBoth := after[id]; !inBoth {
			c.recordRemoved(path+elementSelector(keyField, id), before[id])
			continue
		}
		c.compareValues(path+elementSelector(keyField, id), before[id], after[id])
		oldOrder = append(oldOrder, id)
	}

	var newOrder []any
	for _, id := range keyValues(newer, keyField) {
		if _, inBoth := before[id]; !inBoth {
			c.recordAdded(path+elementSelector(keyField, id), after[id])
			continue
		}
		newOrder = append(newOrder, id)
	}

	// oldOrder and newOrder hold only the elements that are in both lists, so
	// that adding or removing an element is not also reported as a new order.
	if !slices.Equal(oldOrder, newOrder) {
		orderPath := path + "[*]." + keyField
		c.recordChanged(orderPath, keyValues(older, keyField), keyValues(newer, keyField))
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

// findMergeKey returns the first of mergeKeys that identifies the elements in
// each of the two lists. It returns false if there is none.
func findMergeKey(older, newer []any) (string, bool) {
	for _, keyField := range mergeKeys {
		if isUniqueKey(keyField, older) && isUniqueKey(keyField, newer) {
			return keyField, true
		}
	}
	return "", false
}

// isUniqueKey reports whether keyField holds a different string or number
// in every element. The elements must be objects.
func isUniqueKey(keyField string, list []any) bool {
	// The map starts small, because most of mergeKeys fail at the first element.
	seen := map[any]bool{}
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

// keyValues returns the value of keyField in each element, in the order of the
// list. isUniqueKey must be true for the list.
func keyValues(list []any, keyField string) []any {
	out := make([]any, len(list))
	for i, element := range list {
		out[i] = element.(map[string]any)[keyField]
	}
	return out
}

// indexByKey returns the elements of a list by their value of keyField.
// isUniqueKey must be true for the list, which ensures that the values can be
// map keys.
func indexByKey(list []any, keyField string) map[any]any {
	out := make(map[any]any, len(list))
	for _, element := range list {
		out[element.(map[string]any)[keyField]] = element
	}
	return out
}
