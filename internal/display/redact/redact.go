// Package redact hides the values of Secrets before they are printed.
//
// Secret, Pair and Marker replace the values in a Secret itself. They take the
// object as decoded JSON, and change it in place. Text hides the values where
// they have leaked into other text, such as an error message.
package redact

import (
	"encoding/base64"
	"reflect"
	"strings"
)

const (
	// Mask replaces a value in a Secret. It is neither base64 nor a valid label,
	// so the API server refuses a masked Secret instead of storing the mask.
	Mask = maskPrefix + ")"
	// MaskChanged replaces a value that differs from the one in the older version
	// of the Secret: see Pair.
	MaskChanged = maskPrefix + "/CHANGED)"
	// TextMask replaces a value within a text.
	TextMask = "REDACTED"
	// Withheld replaces a text that is too expensive to search, or whose
	// Secrets cannot be decoded.
	Withheld = "(text withheld: it could not be searched for the values of Secrets)"
)

// maskPrefix is how all replacements within a Secret begin.
const maskPrefix = "(" + TextMask

// valueFields are the fields in which a Secret holds its values.
var valueFields = [...]string{"data", "stringData"}

// isMask reports whether value is one of the replacements of this package:
// Mask, MaskChanged, or a mark that a Marker has made. A Secret may pass
// through this package more than once.
func isMask(value string) bool {
	hasFormOfMark := strings.HasPrefix(value, maskPrefix+"/") && len(value) == len(MaskChanged)
	return value == Mask || hasFormOfMark
}

// Applies reports whether a kind is the Secret of the core group.
func Applies(group, kind string) bool { return group == "" && kind == "Secret" }

// Secret replaces all values in the data, stringData and annotations of a Secret
// by Mask, and keeps their keys. It also replaces the labels that contain a copy
// of a value, and those that are too expensive to search. If it has replaced
// anything in a Secret from the API server, the server refuses the result.
func Secret(secret map[string]any) {
	maskSecret(secret, harmlessLabels(secret), maskReplacer(nil))
	ensureRefusal(secret)
}

// ensureRefusal adds an annotation with an invalid name to a masked Secret that
// has annotations but no data. The API server accepts any text as the value of
// an annotation, so it would otherwise store the masks.
func ensureRefusal(secret map[string]any) {
	data, _ := secret["data"].(map[string]any)
	for _, value := range data {
		if value != nil {
			return
		}
	}
	if annotations := metadataField(secret, "annotations"); len(annotations) > 0 {
		annotations[Mask] = Mask
	}
}

// Pair masks two versions of one Secret for a diff. Where a hidden value, label
// or annotation differs between them, the newer version gets MaskChanged instead
// of Mask. So a diff of the results still shows which of them have changed.
func Pair(older, newer map[string]any) {
	// Either version may contain a copy of the other's values. Searching them
	// together also ensures that a label is hidden in both or in neither, so that
	// no limit makes an unchanged one look changed.
	harmless := harmlessLabels(older, newer)

	// Mask the newer version first, because that compares its values with those
	// of the older version, which must still be intact.
	maskSecret(newer, harmless, maskReplacer(older))
	maskSecret(older, harmless, maskReplacer(nil))
}

// replacer is a function that returns the replacement for a value. field is
// "data", "stringData", "labels" or "annotations". name is the value's key within
// that field, or "" if the field is malformed and is replaced as a whole.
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

// valueOf returns the value at the place that field and name describe, as for a
// replacer, and whether the object has such a value.
func valueOf(object map[string]any, field, name string) (any, bool) {
	if field == "labels" || field == "annotations" {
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

// maskSecret replaces the values and annotations of a Secret, and all labels that
// are not known to be harmless. harmless comes from harmlessLabels.
func maskSecret(secret map[string]any, harmless map[string]bool, replace replacer) {
	maskValues(secret, replace)

	// Tools and people copy values into annotations, where they outlast a
	// rotation. No search can find a value that the Secret has ceased to hold.
	annotations := metadataField(secret, "annotations")
	for name, value := range annotations {
		if value != nil {
			annotations[name] = replace("annotations", name, value)
		}
	}

	labels := metadataField(secret, "labels")
	for name, value := range labels {
		if text, ok := value.(string); ok && !harmless[text] {
			labels[name] = replace("labels", name, value)
		}
	}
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

// shortestLeak is the length in bytes of the shortest value that is searched
// for in texts. Shorter values, such as "yes", would match too much harmless
// text, and so are not hidden there.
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
			keep(written)
			if decoded, err := base64.StdEncoding.DecodeString(written); err == nil {
				keep(string(decoded))
			}
		}
	}
	return out
}
