package httpapi

import (
	"net/http"

	discoveryv2 "k8s.io/api/apidiscovery/v2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/kind"
)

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

func versionPath(group, version string) string {
	if group == "" {
		return "api/" + version
	}
	return "apis/" + group + "/" + version
}

// serveGroups answers /api and /apis. The response is aggregated if the client
// accepts that.
func (h *Handler) serveGroups(w http.ResponseWriter, r *http.Request, core bool) error {
	aggregatedType := aggregatedContentType(r)
	if aggregatedType != "" && !h.options.NoAggregatedDiscovery {
		list := &discoveryv2.APIGroupDiscoveryList{
			TypeMeta: metav1.TypeMeta{
				APIVersion: "apidiscovery.k8s.io/v2",
				Kind:       "APIGroupDiscoveryList",
			},
		}
		for _, g := range h.service.Kinds().Groups() {
			if (g.Name == "") == core {
				list.Items = append(list.Items, aggregatedGroup(g))
			}
		}
		return writeAggregated(w, list, aggregatedType)
	}

	if core {
		versions := &metav1.APIVersions{
			Versions: []string{"v1"},
			ServerAddressByClientCIDRs: []metav1.ServerAddressByClientCIDR{
				{ClientCIDR: "0.0.0.0/0", ServerAddress: r.Host},
			},
		}
		return h.writeObject(
			w, r, http.StatusOK, schema.GroupVersionKind{Kind: "APIVersions"}, versions)
	}

	list := &metav1.APIGroupList{Groups: []metav1.APIGroup{}}
	for _, g := range h.service.Kinds().Groups() {
		if g.Name != "" {
			list.Groups = append(list.Groups, apiGroup(g))
		}
	}
	return h.writeObject(
		w, r, http.StatusOK, schema.GroupVersionKind{Version: "v1", Kind: "APIGroupList"}, list)
}

// aggregatedContentType returns the content type of an aggregated response, or "".
func aggregatedContentType(r *http.Request) string {
	for _, c := range parseAccept(r.Header.Get("Accept")) {
		wantsAggregated := c.params["as"] == "APIGroupDiscoveryList" &&
			c.params["g"] == "apidiscovery.k8s.io" && c.params["v"] == "v2"
		if wantsAggregated && c.mediaType == "application/json" {
			return "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
		}
	}
	return ""
}

func writeAggregated(w http.ResponseWriter, list runtime.Object, contentType string) error {
	const protobuf = false
	body, err := encodeObject(
		discoveryv2.SchemeGroupVersion.WithKind("APIGroupDiscoveryList"), list, protobuf)
	if err != nil {
		return err
	}

	w.Header().Set("Content-Type", contentType)
	w.Header().Add("Vary", "Accept")
	_, _ = w.Write(body)
	return nil
}

// aggregatedGroup describes a group in the format of aggregated discovery.
func aggregatedGroup(g kind.Group) discoveryv2.APIGroupDiscovery {
	group := discoveryv2.APIGroupDiscovery{ObjectMeta: metav1.ObjectMeta{Name: g.Name}}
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

// responseKind returns the kind that discovery lists for a resource. The group and
// version are empty if they are those of the resource's list.
func responseKind(k *kind.Kind, gvk schema.GroupVersionKind) *metav1.GroupVersionKind {
	if gvk.GroupVersion() == k.GVK.GroupVersion() {
		return &metav1.GroupVersionKind{Kind: gvk.Kind}
	}
	return &metav1.GroupVersionKind{Group: gvk.Group, Version: gvk.Version, Kind: gvk.Kind}
}

// apiGroup describes a group in the format of unaggregated discovery.
func apiGroup(g kind.Group) metav1.APIGroup {
	group := metav1.APIGroup{Name: g.Name}
	for _, v := range g.Versions {
		group.Versions = append(group.Versions, metav1.GroupVersionForDiscovery{
			GroupVersion: g.Name + "/" + v.Name,
			Version:      v.Name,
		})
	}
	group.PreferredVersion = group.Versions[0]
	return group
}

// serveGroup answers /apis/GROUP.
func (h *Handler) serveGroup(w http.ResponseWriter, r *http.Request, name string) error {
	for _, g := range h.service.Kinds().Groups() {
		if g.Name == name && name != "" {
			group := apiGroup(g)
			return h.writeObject(
				w, r, http.StatusOK, schema.GroupVersionKind{Version: "v1", Kind: "APIGroup"},
				&group)
		}
	}
	http.NotFound(w, r)
	return nil
}

// serveResources answers /api/v1 and /apis/GROUP/VERSION.
func (h *Handler) serveResources(
	w http.ResponseWriter, r *http.Request, group, version string,
) error {
	for _, g := range h.service.Kinds().Groups() {
		for _, v := range g.Versions {
			if g.Name == group && v.Name == version {
				list := &metav1.APIResourceList{
					GroupVersion: schema.GroupVersion{Group: group, Version: version}.String(),
				}
				for _, k := range v.Kinds {
					list.APIResources = append(list.APIResources, apiResources(k)...)
				}
				gvk := schema.GroupVersionKind{Version: "v1", Kind: "APIResourceList"}
				if group == "" {
					gvk.Version = "" // this list has no version in the old format
				}
				return h.writeObject(w, r, http.StatusOK, gvk, list)
			}
		}
	}

	return h.serveUnknownResource(w, r, RequestInfo{Group: group})
}

// apiResources describes a kind and its subresources in the format of
// unaggregated discovery.
func apiResources(k *kind.Kind) []metav1.APIResource {
	resources := []metav1.APIResource{{
		Name: k.Plural, SingularName: k.Singular, Namespaced: k.Namespaced, Kind: k.GVK.Kind,
		Verbs: k.AllVerbs(), ShortNames: k.Short, Categories: k.Categories,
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
