package store

import "github.com/gocampus/hark/internal/encoding/wire"

// NamespaceIndex is the name of an index with Namespace.
const NamespaceIndex = "namespace"

// Namespace indexes objects by namespace.
func Namespace() IndexFunc {
	return func(dst []string, object *wire.Object) ([]string, error) {
		return append(dst, object.Key().Namespace), nil
	}
}

// Label indexes objects by the value of one label. It ignores objects without the label.
func Label(name string) IndexFunc {
	return func(dst []string, object *wire.Object) ([]string, error) {
		if value, ok := object.Label(name); ok {
			dst = append(dst, value)
		}
		return dst, nil
	}
}

// Owner indexes objects by the UID of their controlling owner. It ignores objects without one.
func Owner() IndexFunc {
	return func(dst []string, object *wire.Object) ([]string, error) {
		if uid := object.Owner().UID; uid != "" {
			dst = append(dst, uid)
		}
		return dst, nil
	}
}
