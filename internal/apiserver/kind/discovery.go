package kind

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"
)

// This file supplies the contents of the discovery documents, from which
// clients learn the groups, versions, verbs and subresources of a server.
// Package httpapi turns them into responses. The order of the lists imitates
// that of a real server.

// Group is an API group with its served versions, the preferred one first.
type Group struct {
	Name     string
	Versions []Version
}

// Version is one version of a group and its kinds.
type Version struct {
	Name  string
	Kinds []*Kind
}

// Groups returns the groups that have a served kind, in the order in which the
// first kind of each was registered. The built-in groups thus come first, in
// the order of builtinTable.
func (r *Registry) Groups() []Group {
	var groups []Group
	for _, k := range r.All() {
		if k.Unserved {
			continue
		}

		i := slices.IndexFunc(groups, func(g Group) bool { return g.Name == k.GVK.Group })
		if i < 0 {
			i = len(groups)
			groups = append(groups, Group{Name: k.GVK.Group})
		}
		groups[i].add(k)
	}

	for i := range groups {
		groups[i].sort()
	}
	return groups
}

// add adds a kind to its version, which it creates if necessary.
func (g *Group) add(k *Kind) {
	i := slices.IndexFunc(g.Versions, func(v Version) bool { return v.Name == k.GVK.Version })
	if i < 0 {
		i = len(g.Versions)
		g.Versions = append(g.Versions, Version{Name: k.GVK.Version})
	}
	g.Versions[i].Kinds = append(g.Versions[i].Kinds, k)
}

// sort orders the versions by preference (v2, v1, v1beta1, v1alpha1), and the
// kinds of each by their plural.
func (g *Group) sort() {
	slices.SortStableFunc(g.Versions, func(a, b Version) int {
		return version.CompareKubeAwareVersionStrings(b.Name, a.Name)
	})
	for _, v := range g.Versions {
		slices.SortStableFunc(v.Kinds, func(a, b *Kind) int {
			return cmp.Compare(a.Plural, b.Plural)
		})
	}
}

// allVerbs lists the verbs of an ordinary built-in kind.
var allVerbs = []string{
	"create", "delete", "deletecollection", "get", "list", "patch", "update", "watch",
}

// customVerbs lists the same verbs in the API's order for custom resources.
var customVerbs = []string{
	"delete", "deletecollection", "get", "list", "patch", "create", "update", "watch",
}

// AllVerbs returns the verbs of the kind itself, as opposed to its
// subresources, in the order of discovery. The result must not be changed.
func (k *Kind) AllVerbs() []string {
	switch {
	case k.Verbs != nil:
		return k.Verbs
	case k.Custom:
		return customVerbs
	}
	return allVerbs
}

// SupportsVerb reports whether the main resource has a verb.
func (k *Kind) SupportsVerb(verb string) bool { return slices.Contains(k.AllVerbs(), verb) }

// Subresource describes an endpoint below an object, such as pods/status.
type Subresource struct {
	Name  string
	GVK   schema.GroupVersionKind // the kind that it accepts or returns
	Verbs []string
}

// Subresources returns all subresources in the order of discovery.
func (k *Kind) Subresources() []Subresource {
	verbs := []string{"get", "patch", "update"}
	all := slices.Clone(k.Extra)
	if k.Status {
		all = append(all, Subresource{Name: "status", GVK: k.GVK, Verbs: verbs})
	}
	if k.Scale != nil {
		all = append(all, Subresource{Name: "scale", GVK: scaleGVK, Verbs: verbs})
	}

	// The API sorts only the subresources of built-in kinds.
	if k.Custom {
		return all
	}
	slices.SortFunc(all, func(a, b Subresource) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Subresource returns the named subresource, or nil if the kind lacks it.
func (k *Kind) Subresource(name string) *Subresource {
	all := k.Subresources()
	if i := slices.IndexFunc(all, func(s Subresource) bool { return s.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}
