package kube

import (
	"maps"
	"regexp"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/restmapper"
)

// discoveryResult is the result of one discovery. It does not change.
type discoveryResult struct {
	fetched   time.Time
	mapper    meta.RESTMapper
	resources map[schema.GroupVersion][]metav1.APIResource
	// shortNames are in the server's order of groups, as kubectl uses them.
	shortNames []shortName
	// failed has the group versions that did not answer, such as an aggregated API
	// whose server is down. Their resources are those of the previous result.
	failed map[schema.GroupVersion]error
}

type shortName struct {
	name     string
	resource schema.GroupResource
}

func newDiscoveryResult(
	groups []*metav1.APIGroup,
	lists []*metav1.APIResourceList,
	failed map[schema.GroupVersion]error,
	known *discoveryResult,
) *discoveryResult {
	e := &discoveryResult{
		fetched:   time.Now(),
		resources: make(map[schema.GroupVersion][]metav1.APIResource, len(lists)),
		failed:    failed,
	}

	for _, list := range lists {
		if gv, err := schema.ParseGroupVersion(list.GroupVersion); err == nil {
			e.resources[gv] = list.APIResources
		}
	}

	// A group that has not answered keeps the resources that it had before.
	for gv := range failed {
		if known != nil && len(e.resources[gv]) == 0 {
			e.resources[gv] = known.resources[gv]
		}
	}

	e.buildMapper(groups)
	return e
}

// buildMapper builds the mapper and the short names in the server's order of
// groups.
func (e *discoveryResult) buildMapper(groups []*metav1.APIGroup) {
	byGroup := make([]*restmapper.APIGroupResources, 0, len(groups))
	for _, group := range groups {
		g := &restmapper.APIGroupResources{
			Group:              *group,
			VersionedResources: map[string][]metav1.APIResource{},
		}
		for _, version := range group.Versions {
			gv := schema.GroupVersion{Group: group.Name, Version: version.Version}
			if resources, ok := e.resources[gv]; ok {
				g.VersionedResources[version.Version] = resources
				e.addShortNames(gv, resources)
			}
		}
		byGroup = append(byGroup, g)
	}
	e.mapper = restmapper.NewDiscoveryRESTMapper(byGroup)
}

func (e *discoveryResult) addShortNames(gv schema.GroupVersion, resources []metav1.APIResource) {
	for _, resource := range resources {
		for _, name := range resource.ShortNames {
			target := gv.WithResource(resource.Name).GroupResource()
			e.shortNames = append(e.shortNames, shortName{name, target})
		}
	}
}

// resolveResourceOrKind finds a kind as kubectl does: by resource, version and
// group, by resource and group, or by the kind's name.
func (e *discoveryResult) resolveResourceOrKind(arg string) (Kind, bool) {
	// The mapper's errors can be ignored, because they leave gvk empty.
	full, plain := schema.ParseResourceArg(arg)
	var gvk schema.GroupVersionKind
	if full != nil {
		gvk, _ = e.mapper.KindFor(e.expandShortName(*full))
	}
	if gvk.Empty() {
		gvk, _ = e.mapper.KindFor(e.expandShortName(plain.WithVersion("")))
	}
	if !gvk.Empty() {
		return e.kindOf(gvk.GroupKind(), gvk.Version)
	}

	versioned, groupKind := schema.ParseKindArg(arg)
	if versioned != nil {
		if kind, ok := e.kindOf(versioned.GroupKind(), versioned.Version); ok {
			return kind, true
		}
	}
	return e.kindOf(groupKind)
}

// expandShortName replaces a short name by the name of the resource.
func (e *discoveryResult) expandShortName(r schema.GroupVersionResource) schema.GroupVersionResource {
	// The real name of a resource takes precedence over another's short name.
	if e.hasName(r) {
		return r
	}

	name := strings.ToLower(r.Resource)
	for _, s := range e.shortNames {
		if s.name == name && (r.Group == "" || strings.HasPrefix(s.resource.Group, r.Group)) {
			return s.resource.WithVersion(r.Version)
		}
	}
	return r
}

// hasName reports whether a resource has r's plural or singular name, in any
// version. An empty group matches all groups.
func (e *discoveryResult) hasName(r schema.GroupVersionResource) bool {
	name := strings.ToLower(r.Resource)
	for gv, resources := range e.resources {
		if r.Group != "" && r.Group != gv.Group {
			continue
		}
		for i := range resources {
			if resources[i].Name == name || singularName(&resources[i]) == name {
				return true
			}
		}
	}
	return false
}

// kindOf returns a kind, by default in its preferred version. The mapper also
// returns resources that the server does not have, such as that of a list kind.
// For these ok is false.
func (e *discoveryResult) kindOf(kind schema.GroupKind, versions ...string) (Kind, bool) {
	mapping, err := e.mapper.RESTMapping(kind, versions...)
	if err != nil {
		return Kind{}, false
	}

	for _, resource := range e.resources[mapping.Resource.GroupVersion()] {
		if resource.Name == mapping.Resource.Resource {
			return newKind(mapping.Resource.GroupVersion(), &resource), true
		}
	}
	return Kind{}, false
}

// failedGroupsError returns an error that names the API groups that did not
// answer, or nil.
func (e *discoveryResult) failedGroupsError() error {
	if len(e.failed) == 0 {
		return nil
	}
	return &discovery.ErrGroupDiscoveryFailed{Groups: maps.Clone(e.failed)}
}

// isVersion matches the version in "pods.v1", which reads like a group. The
// name of that kind is "pods.v1." or "pods".
var isVersion = regexp.MustCompile(`^v[0-9]+((alpha|beta)[0-9]+)?$`).MatchString
