package writes

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
)

// whole stands for a field that a request sets or removes with all that it contains.
type whole struct {
	// addsOrRemoves says that the length changes by one, if the field is an item of a list.
	addsOrRemoves bool
}

// removal stands for an item that a request deletes from a list.
type removal struct{}

// request says how a request treats the fields that it does not mention.
type request struct {
	// removesUnsent is set if it may have removed them.
	removesUnsent bool
}

// explains reports whether a request accounts for each difference between two values in
// the form of JSON. sent is what the request has for that value: a map with the fields that
// it sets, a list with the items that it merges, or anything else if it sets the value as
// a whole. The work is linear in the sizes of the values, for a request of a given depth.
func (r request) explains(sent, before, after any) bool {
	oldItems, wasList := before.([]any)
	newItems, isList := after.([]any)
	switch sent := sent.(type) {
	case []any:
		return r.explainsMerge(sent, oldItems, newItems)
	case map[string]any:
		if wasList || isList {
			return r.explainsByIndex(sent, oldItems, newItems)
		}
		return r.explainsFields(sent, before, after)
	}
	return true
}

func (r request) explainsFields(sent map[string]any, before, after any) bool {
	oldFields, wasMap := before.(map[string]any)
	newFields, isMap := after.(map[string]any)
	if !wasMap && !isMap {
		return reflect.DeepEqual(before, after)
	}

	for name := range newFields {
		if !r.explainsField(sent, name, oldFields[name], newFields[name]) {
			return false
		}
	}
	for name := range oldFields {
		if _, isKept := newFields[name]; !isKept && !r.explainsField(sent, name, oldFields[name], nil) {
			return false
		}
	}
	return true
}

func (r request) explainsField(sent map[string]any, name string, before, after any) bool {
	if value, isSent := sent[name]; isSent {
		return r.explains(value, before, after)
	}
	if !r.removesUnsent {
		return reflect.DeepEqual(before, after)
	}

	// The removed fields may lie at any depth.
	if _, isList := after.([]any); isList {
		return r.explains([]any{}, before, after)
	}
	return after == nil || r.explainsFields(nil, before, after)
}

// explainsByIndex is explains for a list whose items a JSON patch addresses.
func (r request) explainsByIndex(sent map[string]any, before, after []any) bool {
	if len(before) == len(after) {
		for i := range after {
			if !r.explainsField(sent, strconv.Itoa(i), before[i], after[i]) {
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
func (r request) explainsMerge(sent, before, after []any) bool {
	if reflect.DeepEqual(sent, after) {
		return true
	}

	removals := 0
	for _, item := range sent {
		if _, isRemoval := item.(removal); isRemoval {
			removals++
		}
	}

	// The server keeps the order of the items, so each list is passed only once.
	before, after = dropCommonItems(trimEqualEnds(before, after))
	for _, item := range after {
		at := slices.IndexFunc(sent, func(sentItem any) bool { return contains(item, sentItem) })
		if at < 0 {
			return false
		}

		switch {
		case len(before) > 0 && r.explains(sent[at], before[0], item):
			before = before[1:]
		case !r.explains(sent[at], nil, item):
			return false
		}
		sent = sent[at+1:]
	}
	return r.removesUnsent || len(before) <= removals
}

// dropCommonItems returns the items of each list that the other one lacks.
func dropCommonItems(a, b []any) (onlyInA, onlyInB []any) {
	// Package fmt prints a map in the order of its keys.
	text := func(item any) string { return fmt.Sprintf("%#v", item) }
	without := func(items, others []any) []any {
		isCommon := make(map[string]bool, len(others))
		for _, item := range others {
			isCommon[text(item)] = true
		}
		return slices.DeleteFunc(slices.Clone(items), func(item any) bool { return isCommon[text(item)] })
	}
	return without(a, b), without(b, a)
}

// contains reports whether an item agrees with each string, number and boolean that was sent
// for it. The item may lack a field, because its value is empty, or because a view omits it.
func contains(item, sent any) bool {
	fields, _ := item.(map[string]any)
	sentFields, isMap := sent.(map[string]any)
	if !isMap {
		return reflect.DeepEqual(item, sent)
	}

	for name, value := range sentFields {
		switch value.(type) {
		case string, int64, float64, bool:
			if stored, exists := fields[name]; exists && stored != value {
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
