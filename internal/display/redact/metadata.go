package redact

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
)

// This file decides which labels and annotations of a Secret may be shown. Tools
// and people copy values into them, so a text is shown only if a complete search
// has found none in it. A text that was not searched stays hidden.

// maxSearchedAnnotations limits the bytes of annotations that are searched in a
// Secret. A text that is full of escapes has to be searched in 31 forms. Labels
// need no such limit, because a valid label value cannot contain an escape.
const maxSearchedAnnotations = 4 << 10

// harmlessMetadata returns the texts of the labels and annotations that contain
// no value of any of the given versions of a Secret.
func harmlessMetadata(versions ...map[string]any) map[string]bool {
	// Build the patterns only on demand, because many Secrets have no label or
	// annotation to search.
	search := sync.OnceValue(func() *patterns {
		return patternsOf(currentAndEarlierValues(versions))
	})

	harmless := map[string]bool{}
	for _, text := range slices.Concat(labelTexts(versions), affordableAnnotations(versions)) {
		harmless[text] = len(text) < shortestLeak || !search().mayOccurIn(text)
	}
	return harmless
}

// labelTexts returns the values of the labels of all versions, except for those
// that are masked already.
func labelTexts(versions []map[string]any) (texts []string) {
	for _, secret := range versions {
		for _, value := range metadataField(secret, "labels") {
			if text, ok := value.(string); ok && !isMask(text) {
				texts = append(texts, text)
			}
		}
	}
	return texts
}

// affordableAnnotations returns the texts of the annotations that are to be
// searched, up to maxSearchedAnnotations for each version.
func affordableAnnotations(versions []map[string]any) []string {
	distinct := map[string]bool{}
	for _, secret := range versions {
		for name, value := range metadataField(secret, "annotations") {
			if text, ok := searchableAnnotation(name, value); ok {
				distinct[text] = true
			}
		}
	}

	// The shortest go first, so that a large annotation displaces no other. Ties
	// are sorted too, or the result would depend on the order of the map.
	texts := slices.SortedFunc(maps.Keys(distinct), func(a, b string) int {
		return cmp.Or(len(a)-len(b), strings.Compare(a, b))
	})

	budget := maxSearchedAnnotations * len(versions)
	for i, text := range texts {
		budget -= len(text)
		if budget < 0 {
			return texts[:i]
		}
	}
	return texts
}

// searchableAnnotation returns the text of an annotation. ok is false if the
// annotation must be hidden whatever a search would find.
func searchableAnnotation(name string, value any) (text string, ok bool) {
	text, ok = value.(string)
	if !ok {
		return "", false
	}

	// kubectl apply stores the whole Secret in such an annotation. An annotation
	// that is masked already was found to be sensitive earlier.
	if strings.Contains(name, "last-applied") || isMask(text) {
		return "", false
	}

	// A document may hold values that the search cannot find: older ones, short
	// ones, or compressed ones. "H4sI" is the gzip header in base64.
	document := strings.TrimSpace(text)
	for _, start := range [...]string{"{", "[", "H4sI"} {
		if strings.HasPrefix(document, start) {
			return "", false
		}
	}
	return text, true
}

// currentAndEarlierValues returns the values to search for in the metadata of some
// versions of a Secret.
func currentAndEarlierValues(versions []map[string]any) (values []string) {
	for _, secret := range versions {
		values = append(values, encodedAndDecodedValues(secret)...)
		for _, earlier := range copiesInAnnotations(secret) {
			values = append(values, encodedAndDecodedValues(earlier)...)
		}
	}
	return values
}

// metadataField returns the "labels" or the "annotations" of an object, or nil.
func metadataField(object map[string]any, field string) map[string]any {
	metadata, _ := object["metadata"].(map[string]any)
	values, _ := metadata[field].(map[string]any)
	return values
}
