package kind

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"
)

// Group is the served versions of one API group, the preferred one first.
type Group struct {
	Name     string
	Versions []Version
}

// Version is one version of a group and its kinds.
type Version struct {
	Name  string
	Kinds []*Kind
}

// Groups returns the served groups in the order of discovery.
func (r *Registry) Groups() []Group {
	var groups []Group
	for _, k := range r.All() {
		if k.Unserved {
			continue
		}

		g := slices.IndexFunc(groups, func(g Group) bool { return g.Name == k.GVK.Group })
		if g < 0 {
			g = len(groups)
			groups = append(groups, Group{Name: k.GVK.Group})
		}

		versions := groups[g].Versions
		v := slices.IndexFunc(versions, func(v Version) bool { return v.Name == k.GVK.Version })
		if v < 0 {
			v = len(versions)
			versions = append(versions, Version{Name: k.GVK.Version})
		}

		versions[v].Kinds = append(versions[v].Kinds, k)
		groups[g].Versions = versions
	}

	// The preferred version comes first: v2, v1, v1beta1, v1alpha1.
	for _, g := range groups {
		slices.SortStableFunc(g.Versions, func(a, b Version) int {
			return version.CompareKubeAwareVersionStrings(b.Name, a.Name)
		})
		for _, v := range g.Versions {
			slices.SortStableFunc(v.Kinds, func(a, b *Kind) int {
				return cmp.Compare(a.Plural, b.Plural)
			})
		}
	}
	return groups
}

var allVerbs = []string{
	"create", "delete", "deletecollection", "get", "list", "patch", "update", "watch",
}

// customVerbs is how the API lists the verbs of custom resources.
var customVerbs = []string{
	"delete", "deletecollection", "get", "list", "patch", "create", "update", "watch",
}

// AllVerbs returns the verbs of the main resource in the order of discovery.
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

// Subresource is an entry of discovery.
type Subresource struct {
	Name  string
	GVK   schema.GroupVersionKind
	Verbs []string
}

// Subresources returns all subresources in the order of discovery.
func (k *Kind) Subresources() []Subresource {
	verbs := []string{"get", "patch", "update"}
	all := slices.Clone(k.Extra)
	if k.Status {
		all = append(all, Subresource{"status", k.GVK, verbs})
	}
	if k.Scale != nil {
		all = append(all, Subresource{
			"scale",
			schema.GroupVersionKind{Group: "autoscaling", Version: "v1", Kind: "Scale"},
			verbs,
		})
	}

	if k.Custom {
		return all
	}
	slices.SortFunc(all, func(a, b Subresource) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Subresource returns the subresource of a name, or nil.
func (k *Kind) Subresource(name string) *Subresource {
	all := k.Subresources()
	if i := slices.IndexFunc(all, func(s Subresource) bool { return s.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}
