package harkctrl

import (
	"cmp"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/cache"
)

// namespacesOf returns the namespaces that the options name for a kind.
func (c *harkCache) namespacesOf(gvk schema.GroupVersionKind) map[string]cache.Config {
	if own := c.byObject[gvk].Namespaces; own != nil {
		return own
	}
	return c.options.DefaultNamespaces
}

// lacksNamespace reports whether the options exclude a namespace for a kind.
func (c *harkCache) lacksNamespace(gvk schema.GroupVersionKind, namespace string) bool {
	named := c.namespacesOf(gvk)
	_, isNamed := named[namespace]
	_, hasOthers := named[cache.AllNamespaces]
	return len(named) > 0 && !isNamed && !hasOthers
}

// sharesObjects reports whether the options have UnsafeDisableDeepCopy for the
// objects of a kind in a namespace.
func (c *harkCache) sharesObjects(gvk schema.GroupVersionKind, namespace string) bool {
	var ofKind, ofAllKinds cache.Config
	if named := c.namespacesOf(gvk); namespace != "" && len(named) > 0 {
		if _, isNamed := named[namespace]; !isNamed {
			namespace = cache.AllNamespaces
		}
		ofKind = named[namespace]
		ofAllKinds = c.options.DefaultNamespaces[namespace]
	}

	// The most specific setting wins.
	first := cmp.Or(ofKind.UnsafeDisableDeepCopy, c.byObject[gvk].UnsafeDisableDeepCopy,
		ofAllKinds.UnsafeDisableDeepCopy, c.options.DefaultUnsafeDisableDeepCopy)
	return ptr.Deref(first, false)
}
