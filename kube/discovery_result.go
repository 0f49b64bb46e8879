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

// discoveryResult holds the kinds that the server listed in one full discovery,
// and finds them by the names that kubectl accepts: "deploy", "deployments.apps"
// and "Deployment" all lead to the same Kind. It never changes, so readers need
// no lock.
type discoveryResult struct {
	fetched   time.Time
	mapper    meta.RESTMapper
	resources map[schema.GroupVersion][]metav1.APIResource
	// shortNames are in the server's order of groups. If two resources have the
	// same short name, the first wins, as in kubectl.
	shortNames []shortName
	// failed holds the group versions that did not answer, such as an aggregated
	// API whose server is down. Their resources are those of the previous result,
	// if there is one.
	failed map[schema.GroupVersion]error
}

// shortName is an abbreviation, such as "po" for pods.
type shortName struct {
	name     string
	resource schema.GroupResource
}

// newDiscoveryResult indexes the server's responses. known is the previous
// result, or nil.
func newDiscoveryResult(
	groups []*metav1.APIGroup,
	lists []*metav1.APIResourceList,
	failed map[schema.GroupVersion]error,
	known *discoveryResult,
) *discoveryResult {
	d := &discoveryResult{
		fetched:   time.Now(),
		resources: make(map[schema.GroupVersion][]metav1.APIResource, len(lists)),
		failed:    failed,
	}

	for _, list := range lists {
		if gv, err := schema.ParseGroupVersion(list.GroupVersion); err == nil {
			d.resources[gv] = list.APIResources
		}
	}

	// A group that has not answered keeps the resources that it had before.
	for gv := range failed {
		if known != nil && len(d.resources[gv]) == 0 {
			d.resources[gv] = known.resources[gv]
		}
	}

	d.buildMapper(groups)
	return d
}

// buildMapper builds the mapper and the short names in the server's order of
// groups.
func (d *discoveryResult) buildMapper(groups []*metav1.APIGroup) {
	byGroup := make([]*restmapper.APIGroupResources, 0, len(groups))
	for _, group := range groups {
		g := &restmapper.APIGroupResources{
			Group:              *group,
			VersionedResources: map[string][]metav1.APIResource{},
		}
		for _, version := range group.Versions {
			gv := schema.GroupVersion{Group: group.Name, Version: version.Version}
			if resources, ok := d.resources[gv]; ok {
				g.VersionedResources[version.Version] = resources
				d.addShortNames(gv, resources)
			}
		}
		byGroup = append(byGroup, g)
	}
	d.mapper = restmapper.NewDiscoveryRESTMapper(byGroup)
}

func (d *discoveryResult) addShortNames(gv schema.GroupVersion, resources []metav1.APIResource) {
	for _, resource := range resources {
		for _, name := range resource.ShortNames {
			target := gv.WithResource(resource.Name).GroupResource()
			d.shortNames = append(d.shortNames, shortName{name: name, resource: target})
		}
	}
}

// resolveResourceOrKind finds a kind as kubectl does: by resource, version and
// group, by resource and group, or by the kind's name.
func (d *discoveryResult) resolveResourceOrKind(arg string) (Kind, bool) {
	// "a.b.c" may mean the resource a in version b of group c, or the resource a
	// in group b.c. withVersion is the first reading, or nil if arg has fewer
	// than two dots, and withoutVersion is the second. The mapper's errors can be
	// ignored, because they leave gvk empty.
	withVersion, withoutVersion := schema.ParseResourceArg(arg)
	var gvk schema.GroupVersionKind
	if withVersion != nil {
		gvk, _ = d.mapper.KindFor(d.expandShortName(*withVersion))
	}
	if gvk.Empty() {
		gvk, _ = d.mapper.KindFor(d.expandShortName(withoutVersion.WithVersion("")))
	}
	if !gvk.Empty() {
		return d.kindOf(gvk.GroupKind(), gvk.Version)
	}

	// No resource has that name. Try the same two readings with the name of a
	// kind.
	versioned, groupKind := schema.ParseKindArg(arg)
	if versioned != nil {
		if kind, ok := d.kindOf(versioned.GroupKind(), versioned.Version); ok {
			return kind, true
		}
	}
	return d.kindOf(groupKind)
}

// expandShortName replaces a short name by the name of the resource.
func (d *discoveryResult) expandShortName(r schema.GroupVersionResource) schema.GroupVersionResource {
	// The real name of a resource takes precedence over another's short name.
	if d.hasName(r) {
		return r
	}

	name := strings.ToLower(r.Resource)
	for _, s := range d.shortNames {
		// As in kubectl, the group may be abbreviated or left out.
		if s.name == name && strings.HasPrefix(s.resource.Group, r.Group) {
			return s.resource.WithVersion(r.Version)
		}
	}
	return r
}

// hasName reports whether a resource has r's plural or singular name, in any
// version. An empty group matches all groups.
func (d *discoveryResult) hasName(r schema.GroupVersionResource) bool {
	name := strings.ToLower(r.Resource)
	for gv, resources := range d.resources {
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
// For these, kindOf returns false.
func (d *discoveryResult) kindOf(kind schema.GroupKind, versions ...string) (Kind, bool) {
	mapping, err := d.mapper.RESTMapping(kind, versions...)
	if err != nil {
		return Kind{}, false
	}

	for _, resource := range d.resources[mapping.Resource.GroupVersion()] {
		if resource.Name == mapping.Resource.Resource {
			return newKind(mapping.Resource.GroupVersion(), &resource), true
		}
	}
	return Kind{}, false
}

// failedGroupsError returns an error that names the API groups that did not
// answer, or nil.
func (d *discoveryResult) failedGroupsError() error {
	if len(d.failed) == 0 {
		return nil
	}
	return &discovery.ErrGroupDiscoveryFailed{Groups: maps.Clone(d.failed)}
}

// missingKindError returns the error for a name that resolveResourceOrKind does
// not find. If the name is found without its version, the error says in which
// version the server has the kind.
func (d *discoveryResult) missingKindError(arg string) *NoKindError {
	// The name may have the form resource.version.group, with a wrong version.
	if withVersion, _ := schema.ParseResourceArg(arg); withVersion != nil {
		kind, ok := d.resolveResourceOrKind(withVersion.GroupResource().String())
		if ok && kind.GVR.Group == withVersion.Group {
			return &NoKindError{
				Resource: withVersion.Resource,
				Group:    withVersion.Group,
				Version:  withVersion.Version,
				Served:   kind.GVR.Version,
				Err:      d.failedGroupsError(),
			}
		}
	}

	// As kubectl does, take "a.b" as resource and group.
	resource := schema.ParseGroupResource(arg)
	missing := &NoKindError{
		Resource: resource.Resource,
		Group:    resource.Group,
		Err:      d.failedGroupsError(),
	}
	if kind, ok := d.resolveResourceOrKind(resource.Resource); ok && isVersion(resource.Group) {
		missing.Served = kind.GVR.Version
	}
	return missing
}

// isVersion matches an API version such as "v1" or "v2beta1". Users write
// "pods.v1" for a kind of the core group, but kubectl's syntax reads that "v1"
// as a group. The accepted names are "pods.v1." and "pods".
var isVersion = regexp.MustCompile(`^v[0-9]+((alpha|beta)[0-9]+)?$`).MatchString
