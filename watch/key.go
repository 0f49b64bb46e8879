package watch

import "github.com/gocampus/hark/internal/key"

// Key identifies an object within its kind. It has the string fields Namespace, which is "" for a
// cluster-scoped object, and Name. Its method String returns "namespace/name" or "name", which is also
// its form in JSON. Compare orders keys by namespace, then by name.
type Key = key.Key

// ParseKey reads "namespace/name" or "name". It returns an error for an empty part or a second slash.
func ParseKey(text string) (Key, error) { return key.Parse(text) }
