package conformance

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// normalizer removes the differences between any two servers. It first reads the
// whole transcript to rank its versions, and then rewrites it.
type normalizer struct {
	names    *strings.Replacer // for namespaces and groups of this scenario
	versions []uint64          // of objects, ascending and each once
	uids     map[string]string
}

var (
	uidText    = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	timeText   = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z`)
	versionIn  = regexp.MustCompile(`resource version: \d+( \(\d+\))?|, current: \d+`)
	digits     = regexp.MustCompile(`\d+`)
	versionOf  = regexp.MustCompile(`(the ResourceVersion in (?:the precondition|record) )\(\d+\)`)
	elapsed    = regexp.MustCompile(`^(\d+[smhd])+$`)
	age        = regexp.MustCompile(`(?m)(\s)(?:\d+[smhd])+(\s|$)`)
	columns    = regexp.MustCompile(` {2,}`)
	lineEnd    = regexp.MustCompile(`(?m) +$`)
	versionKey = regexp.MustCompile(`(resourceVersion: ")\d+`)
	goType     = regexp.MustCompile(`(into Go value of type )(?:struct \{.*\}|[\w.\[\]*]+(?: \{\})?)`)
	dumped     = regexp.MustCompile(`(\\?"resourceVersion\\?":\\?")\d+`)
	storageKey = regexp.MustCompile(`Key: /\S+,`)
	retryTime  = regexp.MustCompile(`retry after [0-9.]+s`)
)

// normalize rewrites a transcript. replace holds pairs of a name and its value.
func (t *transcript) normalize(replace []string) {
	n := &normalizer{names: strings.NewReplacer(replace...), uids: map[string]string{}}
	for _, a := range t.answers {
		for _, doc := range a.docs {
			n.collectVersions(doc)
		}
	}
	slices.Sort(n.versions)
	n.versions = slices.Compact(n.versions)
	for i := range t.answers {
		a := &t.answers[i]
		for j, doc := range a.docs {
			a.docs[j] = n.normalizeValue(doc, "", "")
		}
		a.text = n.normalizeOutput(a.text)
		for j, h := range a.headers {
			a.headers[j] = n.normalizeText(h)
		}
	}
}

// collectVersions finds the versions of the objects in a document.
func (n *normalizer) collectVersions(at any) {
	switch x := at.(type) {
	case []any:
		for _, item := range x {
			n.collectVersions(item)
		}
	case map[string]any:
		meta, _ := x["metadata"].(map[string]any)
		if v, ok := parseVersion(meta["resourceVersion"]); ok && !isListOrBookmark(x) {
			n.versions = append(n.versions, v)
		}
		for _, value := range x {
			n.collectVersions(value)
		}
	}
}

// isListOrBookmark reports whether the version in a document is a point in the server's
// history, as in lists and bookmarks, and not the version of an object. Writes of
// other clients change such versions.
func isListOrBookmark(object map[string]any) bool {
	meta, _ := object["metadata"].(map[string]any)
	return meta["uid"] == nil
}

func parseVersion(v any) (uint64, bool) {
	s, _ := v.(string)
	n, err := strconv.ParseUint(s, 10, 64)
	return n, err == nil && n > 0
}

// normalizeValue rewrites a value. key is the name of its field, and parent is the field
// that contains the surrounding object.
func (n *normalizer) normalizeValue(at any, key, parent string) any {
	switch x := at.(type) {
	case []any:
		if key == "managedFields" {
			slices.SortStableFunc(x, sortByManager)
		}
		for i, item := range x {
			x[i] = n.normalizeValue(item, key, parent)
		}
	case map[string]any:
		return n.normalizeObject(x, key)
	case string:
		return n.normalizeField(x, key)
	}
	return at
}

func (n *normalizer) normalizeObject(x map[string]any, parent string) any {
	mark := isListOrBookmark(x)
	prefix, _ := x["generateName"].(string)
	for _, key := range slices.Sorted(maps.Keys(x)) { // sorted: uids are numbered as they appear
		value := x[key]
		name, _ := value.(string)
		switch {
		case uidText.MatchString(key): // as in managedFields
			delete(x, key)
			x[n.normalizeText(key)] = n.normalizeValue(value, "", parent)
		case key == "metadata":
			x[key] = n.normalizeMetadata(value, mark)
		case key == "name" && prefix != "" && name != prefix && strings.HasPrefix(name, prefix):
			x[key] = n.normalizeText(prefix) + "RANDOM"
		default:
			x[key] = n.normalizeValue(value, key, parent)
		}
	}
	return x
}

// normalizeMetadata rewrites the metadata of an object, or of a list or bookmark if mark is
// true.
func (n *normalizer) normalizeMetadata(value any, mark bool) any {
	meta, ok := value.(map[string]any)
	if !ok {
		return value
	}
	if v, ok := parseVersion(meta["resourceVersion"]); ok {
		i, found := slices.BinarySearch(n.versions, v)
		switch {
		case !mark:
			meta["resourceVersion"] = fmt.Sprintf("v%d", i+1)
		case found:
			meta["resourceVersion"] = fmt.Sprintf("v%d or later", i+1)
		default:
			meta["resourceVersion"] = fmt.Sprintf("v%d or later", i)
		}
	}
	return n.normalizeObject(meta, "metadata")
}

func (n *normalizer) normalizeField(text, key string) string {
	switch {
	case key == "serverAddress":
		return "ADDRESS"
	case key == "continue" && text != "":
		return "TOKEN"
	case key == "cells" && elapsed.MatchString(text):
		return "AGE"
	}
	return n.normalizeText(text)
}

// normalizeText rewrites a text within a document.
func (n *normalizer) normalizeText(s string) string {
	s = n.names.Replace(s)
	s = timeText.ReplaceAllString(s, "TIME")
	s = versionIn.ReplaceAllStringFunc(s, func(said string) string { return digits.ReplaceAllString(said, "VERSION") })
	s = storageKey.ReplaceAllString(s, "Key: KEY,")
	s = goType.ReplaceAllString(s, "${1}TYPE")
	s = dumped.ReplaceAllString(s, "${1}VERSION")
	s = versionOf.ReplaceAllString(s, "${1}(VERSION)")
	return uidText.ReplaceAllStringFunc(s, func(uid string) string {
		if n.uids[uid] == "" {
			n.uids[uid] = fmt.Sprintf("uid-%d", len(n.uids)+1)
		}
		return n.uids[uid]
	})
}

// normalizeOutput rewrites the output of a command. The width of its columns depends on
// their content.
func (n *normalizer) normalizeOutput(s string) string {
	s = n.normalizeText(s)
	s = versionKey.ReplaceAllString(s, "${1}VERSION")
	s = age.ReplaceAllString(s, "${1}AGE${2}")
	s = lineEnd.ReplaceAllString(s, "")
	s = retryTime.ReplaceAllString(s, "retry after TIME")
	return columns.ReplaceAllString(s, "  ")
}

// sortByManager sorts entries of managedFields by manager, because the server sorts
// them by time.
func sortByManager(a, b any) int {
	x, _ := a.(map[string]any)
	y, _ := b.(map[string]any)
	for _, key := range []string{"manager", "operation", "apiVersion", "subresource"} {
		if c := cmp.Compare(fmt.Sprint(x[key]), fmt.Sprint(y[key])); c != 0 {
			return c
		}
	}
	return 0
}
