// Package redact hides the values of Secrets before they are printed.
//
// Secret, Pair and Marker replace the values in a Secret itself. They take the
// object as decoded JSON, and change it in place. Text hides the values where
// they leaked into other text, such as an error message.
package redact

import (
	"encoding/base64"
	"reflect"
	"strings"
	"sync"
)

const (
	// Mask replaces a value of a Secret. It is valid base64, so that the Secret
	// can still be decoded.
	Mask = "REDACTED"
	// MaskChanged replaces a value that differs from the older version.
	MaskChanged = "REDACTED/CHANGED"
	// Withheld replaces a text that is too expensive to search, or whose
	// Secrets cannot be decoded.
	Withheld = "(text withheld: it could not be searched for the values of Secrets)"
)

// valueFields are the fields in which a Secret holds its values.
var valueFields = [...]string{"data", "stringData"}

// isMask reports whether value is Mask, MaskChanged or the mark of a Marker.
func isMask(value string) bool {
	hasFormOfMark := strings.HasPrefix(value, Mask+"/") && len(value) == len(MaskChanged)
	return value == Mask || hasFormOfMark
}

// Applies reports whether a kind is the Secret of the core group.
func Applies(group, kind string) bool { return group == "" && kind == "Secret" }

// Secret replaces all values of data and stringData, and labels and annotations
// that may contain a copy of them, such as kubectl's last-applied-configuration.
// It keeps the names of the keys.
func Secret(secret map[string]any) {
	maskSecret(secret, encodedAndDecodedValues(secret), maskReplacer(nil))
}

// Pair replaces the values of two versions of one Secret. A comparison still
// shows which values have changed.
func Pair(old, new map[string]any) {
	// Either version may contain a copy of the other's values.
	leaks := append(encodedAndDecodedValues(old), encodedAndDecodedValues(new)...)

	// The new version goes first, because it is compared with the old values.
	maskSecret(new, leaks, maskReplacer(old))
	maskSecret(old, leaks, maskReplacer(nil))
}

// replacer returns the replacement of a value. field is data, stringData or
// annotations. name is the key in it, or "" if the whole field is replaced.
type replacer func(field, name string, value any) any

// maskReplacer returns a replacer that uses MaskChanged for a value that
// differs from the one in older, and Mask for all others. older may be nil.
func maskReplacer(older map[string]any) replacer {
	return func(field, name string, value any) any {
		before, had := valueOf(older, field, name)
		if had && !reflect.DeepEqual(value, before) {
			return MaskChanged
		}
		return Mask
	}
}

// valueOf returns one value of a field. name is "" for the whole field.
func valueOf(object map[string]any, field, name string) (any, bool) {
	if field == "annotations" {
		object, _ = object["metadata"].(map[string]any)
	}

	if name == "" {
		value := object[field]
		return value, value != nil
	}
	values, _ := object[field].(map[string]any)
	value, had := values[name]
	return value, had
}

// maskSecret replaces the values of a Secret, and the labels and annotations
// that may contain one of the values in leaks.
func maskSecret(secret map[string]any, leaks []string, replace replacer) {
	maskValues(secret, replace)

	// Build the patterns only on demand, because many Secrets have no label or
	// annotation to search.
	search := sync.OnceValue(func() *patterns { return patternsOf(leaks) })
	maskAnnotations(secret, search, replace)
	maskLabels(secret, search)
}

// maskValues replaces the values in data and stringData.
func maskValues(secret map[string]any, replace replacer) {
	for _, field := range valueFields {
		values, ok := secret[field].(map[string]any)
		if !ok && secret[field] != nil {
			// The field is malformed, but may still hold a secret.
			secret[field] = replace(field, "", secret[field])
			continue
		}
		for name, value := range values {
			if value != nil {
				values[name] = replace(field, name, value)
			}
		}
	}
}

// maskLabels replaces the labels that may contain one of leaks.
func maskLabels(secret map[string]any, leaks func() *patterns) {
	metadata, _ := secret["metadata"].(map[string]any)
	labels, _ := metadata["labels"].(map[string]any)
	for name, value := range labels {
		if written, _ := value.(string); leaks().mayOccurIn(written) {
			// The other replacements contain a slash, which is not valid in a
			// label value.
			labels[name] = Mask
		}
	}
}

// maskAnnotations replaces the annotations that may contain one of leaks.
func maskAnnotations(object map[string]any, leaks func() *patterns, replace replacer) {
	metadata, _ := object["metadata"].(map[string]any)
	annotations, _ := metadata["annotations"].(map[string]any)
	for name, value := range annotations {
		if value != nil && mayContainSecret(name, value, leaks) {
			annotations[name] = replace("annotations", name, value)
		}
	}
}

// shortestLeak is the length of the shortest value that is searched for in
// texts. Shorter values, such as "yes", occur in any text.
const shortestLeak = 6

// encodedAndDecodedValues returns the values of a Secret that are worth
// searching for, both as they are written and decoded from base64.
func encodedAndDecodedValues(secret map[string]any) []string {
	var out []string
	keep := func(value string) {
		if len(value) >= shortestLeak && !isMask(value) {
			out = append(out, value)
		}
	}

	for _, field := range valueFields {
		values, _ := secret[field].(map[string]any)
		for _, value := range values {
			written, _ := value.(string)
			if isMask(written) {
				// A mask is valid base64, and keep would not recognize it once
				// decoded.
				continue
			}
			keep(written)
			if decoded, err := base64.StdEncoding.DecodeString(written); err == nil {
				keep(string(decoded))
			}
		}
	}
	return out
}

// mayContainSecret reports whether an annotation may contain a copy of the
// Secret: by its name, because it contains JSON or gzip in base64, or because it
// contains one of the values.
func mayContainSecret(name string, value any, leaks func() *patterns) bool {
	written, ok := value.(string)
	if !ok {
		// A value that is not a string cannot be searched.
		return true
	}
	if strings.Contains(name, "last-applied") || isMask(written) {
		return true
	}

	// Hide a document without searching it, because it may hold values that the
	// search cannot find: older ones, short ones, or compressed ones. "H4sI" is
	// the gzip header in base64.
	document := strings.TrimSpace(written)
	for _, start := range [...]string{"{", "[", "H4sI"} {
		if strings.HasPrefix(document, start) {
			return true
		}
	}
	return leaks().mayOccurIn(written)
}
