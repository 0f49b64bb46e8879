// Package key identifies an object within its kind by namespace and name. The
// text form is "namespace/name", or "name" for a cluster-scoped object.
package key

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// Key is the namespace and name of an object. Namespace is "" for cluster-scoped
// objects.
type Key struct {
	Namespace string
	Name      string
}

// Parse reads the text form of a key. An empty part or a second slash is an error.
func Parse(text string) (Key, error) {
	namespace, name, namespaced := strings.Cut(text, "/")
	switch {
	case text == "":
		return Key{}, errors.New("invalid key: it is empty; want NAMESPACE/NAME or NAME")
	case !namespaced:
		return Key{Name: text}, nil
	case namespace == "":
		return Key{}, fmt.Errorf("invalid key %q: the namespace before the slash is empty; a cluster-scoped object has no slash",
			text)
	case name == "":
		return Key{}, fmt.Errorf("invalid key %q: the name after the slash is empty", text)
	case strings.Contains(name, "/"):
		return Key{}, fmt.Errorf("invalid key %q: it has more than one slash; want NAMESPACE/NAME or NAME",
			text)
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

// Clone returns a copy of the key with strings of its own. The strings of an
// object's key may be part of the object's bytes, and keep these in memory.
func (k Key) Clone() Key {
	// Both parts share one allocation. The blank forces a copy even if one of
	// them is empty, in which case Go would return the other as it is.
	joined := k.Namespace + k.Name + " "
	return Key{Namespace: joined[:len(k.Namespace)], Name: joined[len(k.Namespace) : len(joined)-1]}
}

// Compare orders keys by namespace, then by name.
func (k Key) Compare(other Key) int {
	return cmp.Or(
		strings.Compare(k.Namespace, other.Namespace),
		strings.Compare(k.Name, other.Name),
	)
}

// MarshalText implements encoding.TextMarshaler: a Key is one string in JSON.
func (k Key) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler, by Parse.
func (k *Key) UnmarshalText(text []byte) error {
	parsed, err := Parse(string(text))
	if err != nil {
		return err
	}
	*k = parsed
	return nil
}
