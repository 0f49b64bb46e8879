package writes

import (
	"reflect"
	"slices"
	"strconv"
)

// whole stands for a field that a request sets or removes with all that it contains.
type whole struct {
	// addsOrRemoves says that the length changes by one, if the field is an item of a list.
	addsOrRemoves bool
}

// explains reports whether a request accounts for each difference between two values in
// the form of JSON. sent is what the request has for that value: a map with the fields that
// it sets, a list with the items that it merges, or anything else if it sets the value as
// a whole. The work is linear in the sizes of the values, for a request of a given depth.
func explains(sent, before, after any) bool {
	oldItems, wasList := before.([]any)
	newItems, isList := after.([]any)
	switch sent := sent.(type) {
	case []any:
		return explainsMerge(sent, oldItems, newItems)
	case map[string]any:
		if wasList || isList {
			return explainsByIndex(sent, oldItems, newItems)
		}
		return explainsFields(sent, before, after)
	}
	return true
}

func explainsFields(sent map[string]any, before, after any) bool {
	oldFields, wasMap := before.(map[string]any)
	newFields, isMap := after.(map[string]any)
	if !wasMap && !isMap {
		return reflect.DeepEqual(before, after)
	}

	for name := range newFields {
		if !explainsField(sent, name, oldFields[name], newFields[name]) {
			return false
		}
	}
	for name := range oldFields {
		if _, isKept := newFields[name]; !isKept && !explainsField(sent, name, oldFields[name], nil) {
			return false
		}
	}
	return true
}

func explainsField(sent map[string]any, name string, before, after any) bool {
	if value, isSent := sent[name]; isSent {
		return explains(value, before, after)
	}
	return reflect.DeepEqual(before, after)
}

// explainsByIndex is explains for a list whose items a JSON patch addresses.
func explainsByIndex(sent map[string]any, before, after []any) bool {
	if len(before) == len(after) {
		for i := range after {
			if !explainsField(sent, strconv.Itoa(i), before[i], after[i]) {
				return false
			}
		}
		return true
	}

	resizes := 0
	for _, value := range sent {
		if item, ok := value.(whole); ok && item.addsOrRemoves {
			resizes++
		}
	}
	removed, added := trimEqualEnds(before, after)
	return min(len(removed), len(added)) == 0 && len(removed)+len(added) == resizes
}

// explainsMerge is explains for a list of a strategic merge patch or an apply. Only the
// server knows the key of such a list. But an item that the request has written contains
// all that was sent for it, which includes the key.
func explainsMerge(sent, before, after []any) bool {
	if reflect.DeepEqual(sent, after) {
		return true
	}

	before, after = trimEqualEnds(before, after)
	if len(before) == 0 {
		before = make([]any, len(after))
	}
	if len(before) != len(after) {
		return false
	}

	// The server keeps the order of the sent items, so each is looked at only once.
	for i, item := range after {
		if reflect.DeepEqual(before[i], item) {
			continue
		}
		at := slices.IndexFunc(sent, func(sentItem any) bool { return contains(item, sentItem) })
		if at < 0 || !explains(sent[at], before[i], item) {
			return false
		}
		sent = sent[at+1:]
	}
	return true
}

// contains reports whether an item has each string, number and boolean that was sent for it.
func contains(item, sent any) bool {
	fields, _ := item.(map[string]any)
	sentFields, isMap := sent.(map[string]any)
	if !isMap {
		return reflect.DeepEqual(item, sent)
	}

	for name, value := range sentFields {
		switch value.(type) {
		case nil, []any, map[string]any:
			// These cannot be part of a key.
		default:
			if fields[name] != value {
				return false
			}
		}
	}
	return true
}

// trimEqualEnds drops the items with which both lists begin, and with which both end.
func trimEqualEnds(a, b []any) (restOfA, restOfB []any) {
	for len(a) > 0 && len(b) > 0 && reflect.DeepEqual(a[0], b[0]) {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && reflect.DeepEqual(a[len(a)-1], b[len(b)-1]) {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return a, b
}
