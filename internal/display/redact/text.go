package redact

import (
	"strings"
	"sync"
)

// Text replaces the values of Secrets in a text. The search is a best effort. It
// finds values of at least six bytes and their parts: lines, strings in JSON,
// values of settings, and passwords in URLs. They may be escaped for Go, JSON,
// URLs, HTML or a shell. Call Text before a text is cut. A text that is too
// expensive to search is replaced by Withheld.
func Text(text string, secrets ...map[string]any) string { return TextFunc(secrets...)(text) }

// TextFunc returns a function like Text for several texts. It prepares the
// search once, at its first call. The function is safe for concurrent use.
func TextFunc(secrets ...map[string]any) func(text string) string {
	if sizeOfValues(secrets) > maxValueBytes {
		return withhold
	}

	search := sync.OnceValue(func() *patterns {
		var values []string
		for _, secret := range secrets {
			values = append(values, encodedAndDecodedValues(secret)...)
		}
		return patternsOf(values)
	})
	return func(text string) string {
		if len(text) < shortestLeak {
			return text
		}
		return search().maskMatches(text)
	}
}

// maxValueBytes bounds the values that TextFunc prepares a search for, as they
// are written in JSON.
const maxValueBytes = 512 << 10

func sizeOfValues(secrets []map[string]any) (size int) {
	for _, secret := range secrets {
		for _, field := range [...]string{"data", "stringData"} {
			values, _ := secret[field].(map[string]any)
			for _, value := range values {
				written, _ := value.(string)
				size += len(written)
			}
		}
	}
	return size
}

// withhold replaces a text by Withheld, unless it is too short to contain a
// value. It keeps a final newline.
func withhold(text string) string {
	if len(text) < shortestLeak {
		return text
	}
	return Withheld + text[len(strings.TrimSuffix(text, "\n")):]
}

// Error is an error whose text has no values of Secrets. The first call of Text
// may take milliseconds.
type Error struct {
	Cause error
	Text  func() string
}

func (e *Error) Error() string { return e.Text() }

func (e *Error) Unwrap() error { return e.Cause }
