package status

import (
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// A custom resource may have any number of fields in its status, with any
// content. These limits keep its line short.
const (
	maxFields     = 4
	maxFieldBytes = 32 // for the name, and for the value
)

// fieldsStatus returns the first maxFields short, scalar fields of the status in
// the order of their names, such as "health=Degraded progress=40%".
func fieldsStatus(o map[string]any) string {
	status, _ := valueAt(o, "status").(map[string]any)

	// Keep only the first names so far, so that a huge status is neither sorted
	// nor formatted as a whole.
	var names []string
	for name, value := range status {
		isTooLate := len(names) == maxFields && name > names[maxFields-1]
		if isTooLate || !showsField(name, value) || formatScalar(value) == "" {
			continue
		}
		names = append(names, name)
		slices.Sort(names)
		names = names[:min(len(names), maxFields)]
	}

	var fields []string
	for _, name := range names {
		fields = append(fields, formatKeyValue(name, formatScalar(status[name])))
	}
	return strings.Join(fields, " ")
}

// showsField reports whether a field belongs on the line, judging by its name and
// type. formatScalar checks the value itself.
func showsField(name string, value any) bool {
	if !isShortText(name) || needsQuotes(name) {
		return false
	}

	// A boolean, such as authorized=false, cannot be a credential.
	if _, isBoolean := value.(bool); !isBoolean && suggestsCredential(name) {
		return false
	}

	// Most kinds have this field, and by itself it says nothing about the state.
	return name != "observedGeneration"
}

// formatScalar formats a string, a boolean or a number. It returns "" for any
// other value, and for one that does not belong on the line.
func formatScalar(value any) string {
	var formatted string
	switch v := value.(type) {
	case string:
		formatted = v
	case bool:
		formatted = strconv.FormatBool(v)
	case int64:
		formatted = strconv.FormatInt(v, 10)
	case float64:
		formatted = strconv.FormatFloat(v, 'f', -1, 64)
	}
	if !isShortText(formatted) || mayContainCredential(formatted) {
		return ""
	}

	// Timestamps, such as lastSyncTime, would crowd out the fields that tell the
	// state, and the line begins with a time anyway.
	if _, err := time.Parse(time.RFC3339, formatted); err == nil {
		return ""
	}

	if needsQuotes(formatted) {
		return strconv.Quote(formatted)
	}
	return formatted
}

// isShortText reports whether s has 1 to maxFieldBytes bytes, and is printable.
func isShortText(s string) bool {
	if s == "" || len(s) > maxFieldBytes {
		return false
	}
	return !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

// needsQuotes reports whether s could be mistaken for several fields.
func needsQuotes(s string) bool { return strings.ContainsAny(s, ` ="`) }
