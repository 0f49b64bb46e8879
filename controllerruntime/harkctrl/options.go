package harkctrl

import (
	"cmp"
	"maps"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
)

// controller-runtime's cache does not reveal how it has resolved its options.
// Hark's reader needs two of the results, and derives them again here: the
// namespaces in which a kind is cached, and whether reads copy its objects.

// keepOptions stores the options for later reads. It copies their namespace
// maps, so that later changes to those maps do not affect the reads.
func (c *harkCache) keepOptions(o cache.Options) {
	c.options = o
	c.options.DefaultNamespaces = maps.Clone(o.DefaultNamespaces)

	c.byObject = map[schema.GroupVersionKind]cache.ByObject{}
	for object, config := range o.ByObject {
		gvk, _ := apiutil.GVKForObject(object, o.Scheme) // cache.New returns the error
		config.Namespaces = maps.Clone(config.Namespaces)
		c.byObject[gvk] = config
	}
}

// namespacesOf returns the namespaces that the options name for a kind. An
// empty result means all namespaces. The result may include the key
// cache.AllNamespaces, which stands for all that are not named.
func (c *harkCache) namespacesOf(gvk schema.GroupVersionKind) map[string]cache.Config {
	// As in controller-runtime, only a nil map inherits the default. An empty one
	// asks for all namespaces.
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

// sharesObjects reports whether the options set UnsafeDisableDeepCopy for the
// objects of a kind in a namespace.
func (c *harkCache) sharesObjects(gvk schema.GroupVersionKind, namespace string) bool {
	var ofKindInNamespace, ofNamespace cache.Config
	if named := c.namespacesOf(gvk); namespace != "" && len(named) > 0 {
		// The entry AllNamespaces applies to every namespace without its own.
		if _, isNamed := named[namespace]; !isNamed {
			namespace = cache.AllNamespaces
		}
		ofKindInNamespace = named[namespace]
		ofNamespace = c.options.DefaultNamespaces[namespace]
	}

	// As in controller-runtime, the first of these settings that is not nil wins.
	setting := cmp.Or(
		ofKindInNamespace.UnsafeDisableDeepCopy,
		c.byObject[gvk].UnsafeDisableDeepCopy,
		ofNamespace.UnsafeDisableDeepCopy,
		c.options.DefaultUnsafeDisableDeepCopy,
	)
	return ptr.Deref(setting, false)
}
