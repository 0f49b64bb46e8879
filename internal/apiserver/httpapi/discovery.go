package httpapi

import (
	"net/http"
	"slices"

	discoveryv2 "k8s.io/api/apidiscovery/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// This file serves discovery, from which clients learn the server's groups,
// versions and resources. There are two formats. In the aggregated one, /api
// describes the whole core group, and /apis all other groups. In the older,
// unaggregated one, these paths list only groups and versions, and the client
// asks for the resources of each version separately.

// rootPaths returns the paths that a request for "/" lists.
func (h *Handler) rootPaths() []string {
	paths := []string{
		"/api", "/apis", "/healthz", "/livez", "/openapi/v2", "/openapi/v3", "/readyz", "/version",
	}
	for _, g := range h.service.Kinds().Groups() {
		for _, v := range g.Versions {
			paths = append(paths, "/"+versionPath(g.Name, v.Name))
		}
	}
	return paths
}

// versionPath returns the path of a group's version, without a leading slash.
func versionPath(group, version string) string {
	if group == "" {
		return "api/" + version
	}
	return "apis/" + group + "/" + version
}

// kindsAt returns the kinds that are served at a path such as "apis/apps/v1".
func (h *Handler) kindsAt(path string) (kinds []*kind.Kind, found bool) {
	for _, g := range h.service.Kinds().Groups() {
		for _, v := range g.Versions {
			if versionPath(g.Name, v.Name) == path {
				return v.Kinds, true
			}
		}
	}
	return nil, false
}

// serveCoreVersions answers /api.
func (h *Handler) serveCoreVersions(w http.ResponseWriter, r *http.Request) error {
	if h.usesAggregatedDiscovery(r) {
		return h.writeAggregated(w, isCoreGroup)
	}

	versions := &metav1.APIVersions{
		Versions: []string{"v1"},
		ServerAddressByClientCIDRs: []metav1.ServerAddressByClientCIDR{
			{ClientCIDR: "0.0.0.0/0", ServerAddress: r.Host},
		},
	}
	gvk := schema.GroupVersionKind{Kind: "APIVersions"}
	return h.writeObject(w, r, http.StatusOK, gvk, versions)
}

// serveNamedGroups answers /apis.
func (h *Handler) serveNamedGroups(w http.ResponseWriter, r *http.Request) error {
	if h.usesAggregatedDiscovery(r) {
		return h.writeAggregated(w, isNamedGroup)
	}

	list := &metav1.APIGroupList{Groups: []metav1.APIGroup{}}
	for _, g := range h.service.Kinds().Groups() {
		if isNamedGroup(g) {
			list.Groups = append(list.Groups, apiGroup(g))
		}
	}
	gvk := schema.GroupVersionKind{Version: "v1", Kind: "APIGroupList"}
	return h.writeObject(w, r, http.StatusOK, gvk, list)
}

// isCoreGroup reports whether g is the group of pods and services, which is the
// only one without a name.
func isCoreGroup(g kind.Group) bool { return g.Name == "" }

func isNamedGroup(g kind.Group) bool { return g.Name != "" }

// aggregatedContentType is the content type of aggregated discovery.
const aggregatedContentType = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"

var aggregatedKind = discoveryv2.SchemeGroupVersion.WithKind("APIGroupDiscoveryList")

// usesAggregatedDiscovery reports whether both the server and the client
// support the aggregated format.
func (h *Handler) usesAggregatedDiscovery(r *http.Request) bool {
	if h.options.NoAggregatedDiscovery {
		return false
	}
	return slices.ContainsFunc(parseAccept(r.Header.Get("Accept")), func(c acceptClause) bool {
		gvk := schema.GroupVersionKind{
			Group:   c.params["g"],
			Version: c.params["v"],
			Kind:    c.params["as"],
		}
		return c.mediaType == object.MediaJSON && gvk == aggregatedKind
	})
}

// writeAggregated responds in the aggregated format, with the groups for which
// include returns true.
func (h *Handler) writeAggregated(w http.ResponseWriter, include func(kind.Group) bool) error {
	list := &discoveryv2.APIGroupDiscoveryList{}
	for _, g := range h.service.Kinds().Groups() {
		if include(g) {
			list.Items = append(list.Items, aggregatedGroup(g))
		}
	}
	body, err := encodeObject(aggregatedKind, list, object.MediaJSON)
	if err != nil {
		return err
	}

	// The client tells the two formats apart by the Content-Type, so writeObject,
	// which would send a plain application/json, cannot be used.
	w.Header().Set("Content-Type", aggregatedContentType)
	w.Header().Add("Vary", "Accept")
	_, _ = w.Write(body) // fails only if the client has disconnected
	return nil
}

// aggregatedGroup describes a group in the format of aggregated discovery.
func aggregatedGroup(g kind.Group) discoveryv2.APIGroupDiscovery {
	group := discoveryv2.APIGroupDiscovery{Name: g.Name}
	for _, v := range g.Versions {
		version := discoveryv2.APIVersionDiscovery{
			Version:   v.Name,
			Freshness: discoveryv2.DiscoveryFreshnessCurrent,
		}
		for _, k := range v.Kinds {
			version.Resources = append(version.Resources, aggregatedResource(k))
		}
		group.Versions = append(group.Versions, version)
	}
	return group
}

// aggregatedResource describes a kind and its subresources in the format of
// aggregated discovery.
func aggregatedResource(k *kind.Kind) discoveryv2.APIResourceDiscovery {
	resource := discoveryv2.APIResourceDiscovery{
		Resource:         k.Plural,
		SingularResource: k.Singular,
		ShortNames:       k.Short,
		Categories:       k.Categories,
		Verbs:            k.AllVerbs(),
		ResponseKind:     responseKind(k, k.GVK),
		Scope:            discoveryv2.ScopeCluster,
	}
	if k.Namespaced {
		resource.Scope = discoveryv2.ScopeNamespace
	}

	for _, s := range k.Subresources() {
		resource.Subresources = append(resource.Subresources, discoveryv2.APISubresourceDiscovery{
			Subresource: s.Name, ResponseKind: responseKind(k, s.GVK), Verbs: s.Verbs,
		})
	}
	return resource
}

// responseKind returns gvk as discovery lists it for k or a subresource of k.
// The group and version are left out if they are those of k.
func responseKind(k *kind.Kind, gvk schema.GroupVersionKind) *metav1.GroupVersionKind {
	if gvk.GroupVersion() == k.GVK.GroupVersion() {
		return &metav1.GroupVersionKind{Kind: gvk.Kind}
	}
	return &metav1.GroupVersionKind{Group: gvk.Group, Version: gvk.Version, Kind: gvk.Kind}
}

// apiGroup describes a named group in the format of unaggregated discovery.
func apiGroup(g kind.Group) metav1.APIGroup {
	group := metav1.APIGroup{Name: g.Name}
	for _, v := range g.Versions {
		group.Versions = append(group.Versions, metav1.GroupVersionForDiscovery{
			GroupVersion: g.Name + "/" + v.Name,
			Version:      v.Name,
		})
	}
	group.PreferredVersion = group.Versions[0] // kind.Group lists it first
	return group
}

// serveGroup answers /apis/GROUP.
func (h *Handler) serveGroup(w http.ResponseWriter, r *http.Request, name string) error {
	for _, g := range h.service.Kinds().Groups() {
		if g.Name == name && isNamedGroup(g) {
			group := apiGroup(g)
			gvk := schema.GroupVersionKind{Version: "v1", Kind: "APIGroup"}
			return h.writeObject(w, r, http.StatusOK, gvk, &group)
		}
	}
	return h.serveUnknownPath(w, r)
}

// serveResourceList answers /api/v1 and /apis/GROUP/VERSION.
func (h *Handler) serveResourceList(
	w http.ResponseWriter, r *http.Request, group, version string,
) error {
	kinds, found := h.kindsAt(versionPath(group, version))
	if !found {
		return h.serveUnknownResource(w, r, RequestInfo{Group: group})
	}

	list := &metav1.APIResourceList{
		GroupVersion: schema.GroupVersion{Group: group, Version: version}.String(),
	}
	for _, k := range kinds {
		list.APIResources = append(list.APIResources, apiResources(k)...)
	}

	gvk := schema.GroupVersionKind{Version: "v1", Kind: "APIResourceList"}
	if group == "" {
		gvk.Version = "" // a real server sends /api/v1 without an apiVersion
	}
	return h.writeObject(w, r, http.StatusOK, gvk, list)
}

// apiResources describes a kind and its subresources in the format of
// unaggregated discovery.
func apiResources(k *kind.Kind) []metav1.APIResource {
	resources := []metav1.APIResource{{
		Name:         k.Plural,
		SingularName: k.Singular,
		Namespaced:   k.Namespaced,
		Kind:         k.GVK.Kind,
		Verbs:        k.AllVerbs(),
		ShortNames:   k.Short,
		Categories:   k.Categories,
	}}

	for _, s := range k.Subresources() {
		resource := metav1.APIResource{
			Name:       k.Plural + "/" + s.Name,
			Namespaced: k.Namespaced,
			Kind:       s.GVK.Kind,
			Verbs:      s.Verbs,
		}
		if s.GVK.GroupVersion() != k.GVK.GroupVersion() {
			resource.Group = s.GVK.Group
			resource.Version = s.GVK.Version
		}
		resources = append(resources, resource)
	}
	return resources
}
