package redact

import "sync"

// This file decides which labels of a Secret may be shown. Selectors are hard to
// debug without them, so they are not all hidden as annotations are. But a label
// is shown only if a complete search has found no value in it.

// harmlessLabels returns the values of the labels that contain no value of any of
// the given versions of a Secret.
func harmlessLabels(versions ...map[string]any) map[string]bool {
	// Build the patterns only on demand, because many Secrets have no label to
	// search.
	search := sync.OnceValue(func() *patterns {
		return patternsOf(currentAndEarlierValues(versions))
	})

	harmless := map[string]bool{}
	for _, text := range labelTexts(versions) {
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

// currentAndEarlierValues returns the values to search for in the labels of some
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
