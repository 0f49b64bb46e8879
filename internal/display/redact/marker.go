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
// value has changed without learning the value.
//
// It replaces each value by a mark such as "(REDACTED/3kQx0Zb)", which has seven
// characters of a keyed hash. The hash covers the object's UID and the value's
// place in the object, so marks do not reveal that two values are equal. Its key
// is random, so a reader cannot check a guess by computing its mark.
//
// A Marker is safe for concurrent use.
type Marker struct{ key [32]byte }

// NewMarker returns a Marker with a random key.
func NewMarker() *Marker {
	m := &Marker{}
	_, _ = rand.Read(m.key[:]) // never fails
	return m
}

// Secret is like the function Secret, but uses marks instead of Mask.
func (m *Marker) Secret(secret map[string]any) {
	maskSecret(secret, harmlessLabels(secret), m.replacerFor(secret))
	ensureRefusal(secret)
}

// replacerFor returns the replacer that marks the values of one object. It
// keeps values that are masked already, because their marks would say nothing
// about the real values.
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

// markFor returns the mark of a value. uid identifies the object, and place the
// value's position in it, such as "data/password".
func (m *Marker) markFor(uid, place string, value any) string {
	hash := hmac.New(sha256.New, m.key[:])
	content, _ := json.Marshal([]any{uid, place, value}) // never fails for decoded JSON
	_, _ = hash.Write(content)                           // never fails

	// A mark is as long as MaskChanged, which is how isMask recognizes it.
	digest := base64.StdEncoding.EncodeToString(hash.Sum(nil))
	return maskPrefix + "/" + digest[:len("CHANGED")] + ")"
}
