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

// normalizer replaces the values that differ between any two servers, such as
// times and UIDs, with placeholders.
//
// A resourceVersion becomes its rank, so that the order is still compared. If
// the objects of a transcript have the versions 9 and 107, these become "v1"
// and "v2", and the version 106 of a list becomes "v1 or later". So the
// normalizer reads the whole transcript before it rewrites any of it.
type normalizer struct {
	names    *strings.Replacer // for the namespaces and groups of this scenario
	versions []uint64          // of all objects, ascending and without duplicates
	uids     map[string]string // the placeholders of the UIDs seen so far
}

// Patterns for any text, including the server's error messages.
var (
	uidText    = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	timeText   = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z`)
	storageKey = regexp.MustCompile(`Key: /\S+,`)
	goType     = regexp.MustCompile(`(into Go value of type )(?:struct \{.*\}|[\w.\[\]*]+(?: \{\})?)`)
	// Unlike the libraries of harktest, the server does not quote the value of such a field.
	immutable = regexp.MustCompile(`Invalid value: \S+: field is immutable`)
	digits    = regexp.MustCompile(`\d+`)
)

// Patterns for a resourceVersion within a text. Such a version is not ranked,
// but replaced by the word VERSION.
var (
	versionInError    = regexp.MustCompile(`resource version: \d+( \(\d+\))?|, current: \d+`)
	versionInConflict = regexp.MustCompile(`(the ResourceVersion in (?:the precondition|record) )\(\d+\)`)
	versionInJSON     = regexp.MustCompile(`(\\?"resourceVersion\\?":\\?")\d+`)
	versionInYAML     = regexp.MustCompile(`(resourceVersion: ")\d+`)
)

// Patterns for tables and the output of commands.
var (
	ageCell       = regexp.MustCompile(`^(\d+[smhd])+$`)
	ageColumn     = regexp.MustCompile(`(?m)(\s)(?:\d+[smhd])+(\s|$)`)
	columnGap     = regexp.MustCompile(` {2,}`)
	trailingSpace = regexp.MustCompile(`(?m) +$`)
	retryTime     = regexp.MustCompile(`retry after [0-9.]+s`)
)

// normalize rewrites a transcript in place. replace holds further texts that
// differ between runs, such as the scenario's namespace, each followed by its
// placeholder.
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
			a.docs[j] = n.normalizeValue(doc, "")
		}
		a.text = n.normalizeOutput(a.text)
		for j, h := range a.headers {
			a.headers[j] = n.normalizeText(h)
		}
	}
}

// collectVersions adds the versions of the objects in a document to n.versions.
func (n *normalizer) collectVersions(doc any) {
	switch x := doc.(type) {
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

// isListOrBookmark reports whether the version in a document is a point in the
// server's history, as in lists and bookmarks, and not the version of an
// object. Writes of other clients change such versions.
func isListOrBookmark(object map[string]any) bool {
	// Every stored object has a UID, and lists and bookmarks have none.
	meta, _ := object["metadata"].(map[string]any)
	return meta["uid"] == nil
}

// parseVersion returns the number in a resourceVersion field. It returns false
// if the field is missing, is not a number, or is "0", which names no
// particular version.
func parseVersion(v any) (uint64, bool) {
	s, _ := v.(string)
	n, err := strconv.ParseUint(s, 10, 64)
	return n, err == nil && n > 0
}

// normalizeValue rewrites a JSON value, and returns the result. key is the name
// of the field that holds the value. The items of a list get the key of that
// list.
func (n *normalizer) normalizeValue(value any, key string) any {
	switch x := value.(type) {
	case []any:
		// The server sorts the entries of managedFields by their times, so
		// their order differs between runs.
		if key == "managedFields" {
			slices.SortStableFunc(x, compareManagers)
		}
		for i, item := range x {
			x[i] = n.normalizeValue(item, key)
		}
	case map[string]any:
		n.normalizeObject(x)
	case string:
		return n.normalizeField(x, key)
	}
	return value
}

// normalizeObject rewrites a JSON object in place.
func (n *normalizer) normalizeObject(object map[string]any) {
	prefix, _ := object["generateName"].(string)
	name, _ := object["name"].(string)
	isGenerated := prefix != "" && name != prefix && strings.HasPrefix(name, prefix)

	// The order must be fixed, because UIDs are numbered as they appear.
	for _, key := range slices.Sorted(maps.Keys(object)) {
		value := object[key]
		switch {
		case uidText.MatchString(key): // managedFields identify an owner by its UID
			delete(object, key)
			object[n.normalizeText(key)] = n.normalizeValue(value, "")
		case key == "metadata":
			n.normalizeMetadata(object)
		case key == "name" && isGenerated:
			object[key] = n.normalizeText(prefix) + "RANDOM"
		default:
			object[key] = n.normalizeValue(value, key)
		}
	}
}

// normalizeMetadata rewrites the metadata of an object, a list or a bookmark.
func (n *normalizer) normalizeMetadata(object map[string]any) {
	meta, ok := object["metadata"].(map[string]any)
	if !ok {
		return
	}

	if version, ok := parseVersion(meta["resourceVersion"]); ok {
		// older counts the objects' versions below this one. Ranks count from
		// 1. A list or a bookmark is named after the newest object version that
		// it includes.
		older, found := slices.BinarySearch(n.versions, version)
		switch {
		case !isListOrBookmark(object):
			meta["resourceVersion"] = fmt.Sprintf("v%d", older+1)
		case found:
			meta["resourceVersion"] = fmt.Sprintf("v%d or later", older+1)
		default:
			meta["resourceVersion"] = fmt.Sprintf("v%d or later", older)
		}
	}
	n.normalizeObject(meta)
}

// normalizeField rewrites the string in the field with the given key.
func (n *normalizer) normalizeField(text, key string) string {
	switch {
	case key == "serverAddress":
		return "ADDRESS"
	case key == "continue" && text != "":
		return "TOKEN"
	case key == "cells" && ageCell.MatchString(text): // in a row of a Table
		return "AGE"
	}
	return n.normalizeText(text)
}

// normalizeText replaces the varying parts of any text, such as a string in a
// document or a header. It gives each UID that it has not seen yet the next
// number.
func (n *normalizer) normalizeText(s string) string {
	s = n.names.Replace(s)
	s = timeText.ReplaceAllString(s, "TIME")
	s = versionInError.ReplaceAllStringFunc(s, func(match string) string {
		return digits.ReplaceAllString(match, "VERSION")
	})
	s = storageKey.ReplaceAllString(s, "Key: KEY,")
	s = immutable.ReplaceAllString(s, "Invalid value: VALUE: field is immutable")
	s = goType.ReplaceAllString(s, "${1}TYPE")
	s = versionInJSON.ReplaceAllString(s, "${1}VERSION")
	s = versionInConflict.ReplaceAllString(s, "${1}(VERSION)")

	return uidText.ReplaceAllStringFunc(s, func(uid string) string {
		if n.uids[uid] == "" {
			n.uids[uid] = fmt.Sprintf("uid-%d", len(n.uids)+1)
		}
		return n.uids[uid]
	})
}

// normalizeOutput rewrites the output of a command. It also evens out the gaps
// between columns, whose widths depend on the values that it replaces.
func (n *normalizer) normalizeOutput(s string) string {
	s = n.normalizeText(s)
	s = versionInYAML.ReplaceAllString(s, "${1}VERSION")
	s = ageColumn.ReplaceAllString(s, "${1}AGE${2}")
	s = trailingSpace.ReplaceAllString(s, "")
	s = retryTime.ReplaceAllString(s, "retry after TIME")
	return columnGap.ReplaceAllString(s, "  ")
}

// compareManagers orders two entries of managedFields, regardless of their times.
func compareManagers(a, b any) int {
	x, _ := a.(map[string]any)
	y, _ := b.(map[string]any)
	for _, key := range []string{"manager", "operation", "apiVersion", "subresource"} {
		if c := cmp.Compare(fmt.Sprint(x[key]), fmt.Sprint(y[key])); c != 0 {
			return c
		}
	}
	return 0
}
