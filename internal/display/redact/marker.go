package redact

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
)

// Marker redacts Secrets for the dashboard, so that a reader can see that a
// value changed without learning the value.
//
// It replaces each value by a mark: "REDACTED/" followed by seven characters of
// a keyed hash, which is valid base64. Equal values in other fields or objects
// have different marks, and the random key prevents checking a guess.
//
// A Marker is safe for concurrent use.
type Marker struct{ key [32]byte }

// NewMarker returns a Marker with a random key.
func NewMarker() *Marker {
	m := &Marker{}
	_, _ = rand.Read(m.key[:]) // never fails
	return m
}

// Secret is like the function Secret, but uses marks in place of Mask.
func (m *Marker) Secret(secret map[string]any) {
	maskSecret(secret, encodedAndDecodedValues(secret), m.replacerFor(secret))
}

// replacerFor returns the replacer that marks the values of one object. It
// leaves alone those that are already replaced.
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

	// A mark is as long as MaskChanged, which is how isMask recognizes it.
	const prefix = Mask + "/"
	digest := base64.StdEncoding.EncodeToString(hash.Sum(nil))
	return prefix + digest[:len(MaskChanged)-len(prefix)]
}
