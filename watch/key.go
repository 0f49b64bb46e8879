package watch

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// Key identifies an object within its kind. Its text form, also in JSON, is
// "namespace/name", or "name" for a cluster-scoped object.
type Key struct {
	// Namespace is "" for a cluster-scoped object.
	Namespace string
	Name      string
}

// ParseKey reads "namespace/name" or "name". It returns an error for an empty
// part or a second slash. It does not check that the parts are valid names in
// Kubernetes.
func ParseKey(text string) (Key, error) {
	namespace, name, namespaced := strings.Cut(text, "/")
	switch {
	case text == "":
		return Key{}, errors.New("invalid key: it is empty; want NAMESPACE/NAME or NAME")
	case !namespaced:
		return Key{Name: text}, nil
	case namespace == "":
		return Key{}, fmt.Errorf(
			"invalid key %q: the namespace before the slash is empty; a cluster-scoped object has no slash", text)
	case name == "":
		return Key{}, fmt.Errorf("invalid key %q: the name after the slash is empty", text)
	case strings.Contains(name, "/"):
		return Key{}, fmt.Errorf(
			"invalid key %q: it has more than one slash; want NAMESPACE/NAME or NAME", text)
	}
	return Key{Namespace: namespace, Name: name}, nil
}

// String returns the text form.
func (k Key) String() string {
	if k.Namespace == "" {
		return k.Name
	}
	return k.Namespace + "/" + k.Name
}

// Clone returns a copy of the key that shares no memory with the original. Use
// it if you keep a key for a long time, because a key from an informer may
// point into a cached object and prevent it from being garbage collected.
func (k Key) Clone() Key {
	// Both parts share one allocation. The trailing space forces a copy even if
	// one part is empty, in which case Go would return the other part as it is.
	joined := k.Namespace + k.Name + " "
	return Key{Namespace: joined[:len(k.Namespace)], Name: joined[len(k.Namespace) : len(joined)-1]}
}

// Compare orders keys by namespace, then by name. It returns -1, 0 or +1, as
// cmp.Compare does.
func (k Key) Compare(other Key) int {
	return cmp.Or(
		strings.Compare(k.Namespace, other.Namespace),
		strings.Compare(k.Name, other.Name),
	)
}

// MarshalText implements encoding.TextMarshaler, so that a Key is one string in
// JSON. It never fails, but a Key without a name cannot be read back. For
// example, the zero Key marshals to "", which UnmarshalText rejects.
func (k Key) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. It fails as ParseKey does.
func (k *Key) UnmarshalText(text []byte) error {
	parsed, err := ParseKey(string(text))
	if err != nil {
		return err
	}
	*k = parsed
	return nil
}
