package watch

import "github.com/gocampus/hark/internal/key"

// Key identifies an object within its kind. Its text form, also in JSON, is
// "namespace/name", or "name" for a cluster-scoped object.
type Key struct {
	// Namespace is "" for a cluster-scoped object.
	Namespace string
	Name      string
}

// ParseKey reads "namespace/name" or "name". It returns an error for an empty
// part or a second slash.
func ParseKey(text string) (Key, error) {
	k, err := key.Parse(text)
	return Key(k), err
}

// String returns the text form.
func (k Key) String() string { return key.Key(k).String() }

// Compare orders keys by namespace, then by name. It returns -1, 0 or +1, as
// cmp.Compare does.
func (k Key) Compare(other Key) int { return key.Key(k).Compare(key.Key(other)) }

// Clone returns a copy with strings of its own. Use it for a key that outlives
// its Object, because the result of Object.Key may keep the object's bytes in
// memory.
func (k Key) Clone() Key { return Key(key.Key(k).Clone()) }

// MarshalText implements encoding.TextMarshaler. It never fails.
func (k Key) MarshalText() ([]byte, error) { return key.Key(k).MarshalText() }

// UnmarshalText implements encoding.TextUnmarshaler. It fails as ParseKey does.
func (k *Key) UnmarshalText(text []byte) error { return (*key.Key)(k).UnmarshalText(text) }
