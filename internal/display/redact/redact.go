// Package redact replaces secret values in objects before they are printed.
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
	// Withheld replaces a whole text.
	Withheld = "(text withheld: searching it for the values of Secrets would take too long)"
)

// isMask reports whether a value was already replaced.
func isMask(value string) bool {
	return value == Mask || strings.HasPrefix(value, Mask+"/") && len(value) == len(MaskChanged)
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
// annotations, and name is the key in it.
type replacer func(field, name string, value any) any

// maskReplacer returns a replacement by Mask, or by MaskChanged for values that
// differ from older.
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

// maskSecret replaces the values of a Secret, and leaks in its labels and
// annotations.
func maskSecret(secret map[string]any, leaks []string, replace replacer) {
	for _, field := range [...]string{"data", "stringData"} {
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

	search := lazyPatterns(leaks)
	maskAnnotations(secret, search, replace)

	metadata, _ := secret["metadata"].(map[string]any)
	labels, _ := metadata["labels"].(map[string]any)
	for name, value := range labels {
		if written, _ := value.(string); search().maskMatches(written) != written {
			// The other replacements contain a slash, which is not valid in a
			// label value.
			labels[name] = Mask
		}
	}
}

// lazyPatterns delays patternsOf, because many objects have no text to search.
func lazyPatterns(values []string) func() *patterns {
	return sync.OnceValue(func() *patterns { return patternsOf(values) })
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

// encodedAndDecodedValues returns the Secret's values, encoded and decoded.
func encodedAndDecodedValues(secret map[string]any) []string {
	var out []string
	keep := func(value string) {
		if len(value) >= shortestLeak && !isMask(value) {
			out = append(out, value)
		}
	}

	for _, name := range [...]string{"data", "stringData"} {
		values, _ := secret[name].(map[string]any)
		for _, value := range values {
			written, _ := value.(string)
			if isMask(written) {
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

	// "H4sI" is the gzip header in base64.
	document := strings.TrimSpace(written)
	for _, start := range [...]string{"{", "[", "H4sI"} {
		if strings.HasPrefix(document, start) {
			return true
		}
	}
	return leaks().maskMatches(written) != written
}
