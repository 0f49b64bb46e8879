package redact

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/gocampus/hark/internal/display/ansi"
)

// Text returns text with the values of the secrets, and of their annotations,
// replaced by TextMask. Each secret is a Secret as decoded JSON. If the secrets are
// too large or have too many parts, or the text is too expensive to search, the
// whole text is replaced by Withheld.
//
// The search is a best effort. It finds values of at least six bytes
// (shortestLeak), and these parts of them: lines, strings in JSON, the values
// of settings such as key=value, and passwords in URLs. They may be escaped for
// Go, JSON, URLs, HTML or a shell.
//
// The result has no color codes or NULs. They are removed before the search, because one
// within a value, as grep prints it, would keep the value from being found.
//
// Call Text before truncating a text, because the remainder of a value that was
// cut may not be recognized.
func Text(text string, secrets ...map[string]any) string { return TextFunc(secrets...)(text) }

// TextFunc returns a function that does what Text does, for callers that redact
// several texts with the same secrets. The function prepares the search once,
// when it is first needed, so the secrets must not be modified afterwards. It
// is safe for concurrent use.
func TextFunc(secrets ...map[string]any) func(text string) string {
	prepared := sync.OnceValue(func() func(string) string { return prepareSearch(secrets) })
	return func(text string) string {
		text = ansi.Strip(text)
		if len(text) < shortestLeak {
			return text
		}
		return prepared()(text)
	}
}

// prepareSearch returns a function that masks the current and earlier values of
// the secrets, or withhold if those are too large.
func prepareSearch(secrets []map[string]any) func(text string) string {
	versions := slices.Clone(secrets)
	for _, secret := range secrets {
		versions = append(versions, copiesInAnnotations(secret)...)
	}
	var annotations []string
	for _, version := range versions {
		annotations = append(annotations, searchedAnnotations(version)...)
	}
	if sizeOfValues(versions, annotations) > maxValueBytes {
		return withhold
	}

	values := annotations
	for _, version := range versions {
		values = append(values, encodedAndDecodedValues(version)...)
	}
	return patternsOf(values).maskMatches
}

// searchedAnnotations returns the values of a Secret's annotations, in which a
// password may have outlasted its rotation.
//
// It leaves out what would hide the Secret's own name from every error about it: a
// value that is just its name or namespace, and the manifest of a Secret. The values
// in such a manifest are searched for by themselves: see copiesInAnnotations.
func searchedAnnotations(secret map[string]any) (values []string) {
	metadata, _ := secret["metadata"].(map[string]any)
	for _, annotation := range metadataField(secret, "annotations") {
		value, _ := annotation.(string)
		isOwnName := value == metadata["name"] || value == metadata["namespace"]
		if len(value) >= shortestLeak && !isMask(value) && !isOwnName && !isManifestOfSecret(value) {
			values = append(values, value)
		}
	}
	return values
}

func isManifestOfSecret(text string) bool {
	var manifest struct{ Kind string }
	return json.Unmarshal([]byte(text), &manifest) == nil && manifest.Kind == "Secret"
}

// copiesInAnnotations returns the JSON objects in a Secret's annotations. kubectl
// and other tools keep the manifest there that they applied last, whose values
// may differ from the current ones.
func copiesInAnnotations(secret map[string]any) (copies []map[string]any) {
	for _, annotation := range metadataField(secret, "annotations") {
		written, _ := annotation.(string)
		var object map[string]any
		if json.Unmarshal([]byte(written), &object) == nil {
			copies = append(copies, object)
		}
	}
	return copies
}

// maxValueBytes limits the cost of preparing a search. If sizeOfValues exceeds
// it, TextFunc withholds texts instead of searching them.
const maxValueBytes = 512 << 10

// sizeOfValues returns the total length in bytes of the values of the secrets,
// as they are written, and of some annotations.
func sizeOfValues(secrets []map[string]any, annotations []string) (size int) {
	for _, annotation := range annotations {
		size += len(annotation)
	}
	for _, secret := range secrets {
		for _, field := range valueFields {
			values, _ := secret[field].(map[string]any)
			for _, value := range values {
				written, _ := value.(string)
				size += len(written)
			}
		}
	}
	return size
}

// withhold replaces a text by Withheld. It keeps a final newline, so that a
// withheld line of output does not run into the next one.
func withhold(text string) string {
	if strings.HasSuffix(text, "\n") {
		return Withheld + "\n"
	}
	return Withheld
}

// Error wraps an error whose message may contain the values of Secrets.
type Error struct {
	// Cause is the original error. Its message is not redacted.
	Cause error
	// Message reads the message of Cause, but does not search it yet. The search
	// may take milliseconds, so it runs only when somebody calls String on the
	// result. The result does not keep Cause in memory.
	Message func() fmt.Stringer
}

// Error returns the redacted message.
func (e *Error) Error() string { return e.Message().String() }

// Unwrap returns the original error, for errors.Is and errors.As. Do not print
// the result, because its message is not redacted.
func (e *Error) Unwrap() error { return e.Cause }
