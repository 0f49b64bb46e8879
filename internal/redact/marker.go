package redact

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"time"
)

// Marker replaces values by marks: REDACTED/ and seven characters, which is valid base64. A mark
// changes when the value changes, and shows nothing else. Equal values in other fields or objects
// have other marks. Marks depend on a random key, so nobody can find the value by trying. A Marker
// is safe for concurrent use.
type Marker struct{ key [32]byte }

// NewMarker returns a Marker with a random key.
func NewMarker() *Marker {
	m := &Marker{}
	_, _ = rand.Read(m.key[:]) // never fails
	return m
}

// Secret replaces the values of a Secret, as the function Secret does.
func (m *Marker) Secret(secret map[string]any) {
	maskSecret(secret, encodedAndDecodedValues(secret), m.replacerFor(secret))
}

// replacerFor returns the marks of one object.
func (m *Marker) replacerFor(object map[string]any) replacer {
	metadata, _ := object["metadata"].(map[string]any)
	uid := fmt.Sprint(metadata["uid"])
	return func(field, name string, value any) any {
		if text, ok := value.(string); ok && isMask(text) {
			return text
		}
		return m.markFor(uid, field+"/"+name, value)
	}
}

// markFor returns the mark of a value at a place in an object.
func (m *Marker) markFor(uid, place string, value any) string {
	hash := hmac.New(sha256.New, m.key[:])
	content, _ := json.Marshal([]any{uid, place, value}) // never fails for decoded JSON
	_, _ = hash.Write(content)                           // never fails
	mark := base64.StdEncoding.EncodeToString(hash.Sum(nil))
	return Mask + "/" + mark[:len(MaskChanged)-len(Mask)-1]
}

// Paths replaces the values at the paths, and annotations that may contain a copy of them. It
// reports whether it found any.
func (m *Marker) Paths(object map[string]any, paths []Path) bool {
	h := pathRedactor{mark: m.replacerFor(object)}
	for _, path := range paths {
		h.walk(object, path.steps, "")
	}
	if h.found {
		maskAnnotations(object, lazyPatterns(h.leaks), h.mark)
	}
	return h.found
}

// pathRedactor is one walk through an object.
type pathRedactor struct {
	mark  replacer
	found bool
	leaks []string // values that annotations must not contain
}

// walk follows the steps from value on, and returns the replacement of value.
func (h *pathRedactor) walk(value any, steps []string, place string) any {
	switch value := value.(type) {
	case map[string]any:
		for name, below := range value {
			switch {
			case len(steps) == 0:
				value[name] = h.walk(below, nil, place+"/"+name)
			case steps[0] == name || steps[0] == anyStep:
				value[name] = h.walk(below, steps[1:], place+"/"+name)
			}
		}
		return value
	case []any: // each element; the step [*] is optional
		rest := steps
		if len(steps) > 0 && steps[0] == anyStep {
			rest = steps[1:]
		}
		for i, below := range value {
			value[i] = h.walk(below, rest, fmt.Sprint(place, "/", i))
		}
		return value
	}
	if len(steps) > 0 || value == nil {
		return value
	}
	return h.redactLeaf(value, place)
}

// redactLeaf returns the replacement of one value. It is null for times and for values that are not
// strings, so that the object can still be decoded.
func (h *pathRedactor) redactLeaf(value any, place string) any {
	h.found = true
	text, ok := value.(string)
	if !ok {
		return nil
	}
	if len(text) >= shortestLeak {
		h.leaks = append(h.leaks, text)
	}
	if _, err := time.Parse(time.RFC3339, text); err == nil {
		return nil
	}
	return h.mark("path", place, value)
}
