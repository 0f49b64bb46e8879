package listwatch

import (
	"fmt"
	"strconv"
	"strings"
)

// This file puts a Selection into words, for errors, logs and the dashboard.

// String returns the selection in words: `pods in namespace "default"`.
func (s *Selection) String() string {
	if !s.Namespaced() {
		return s.Kind().String()
	}
	return s.Kind().String() + " in " + s.describeNamespaces()
}

// describeNamespaces returns the words of String that follow "in".
func (s *Selection) describeNamespaces() string {
	switch {
	case s.options.Namespace != "":
		return "namespace " + strconv.Quote(s.options.Namespace)
	case s.namespaces == nil:
		return "all namespaces"
	}
	return "namespaces " + strings.Join(s.namespaces, ", ")
}

// Name is like String, but adds the version, the selectors and DescribeContent:
//
//	pods in namespace "default" (v1, app=web)
func (s *Selection) Name() string {
	var details strings.Builder
	details.WriteString(s.Kind().GVR.GroupVersion().String())
	for _, selector := range []string{s.options.LabelSelector, s.options.FieldSelector} {
		if selector != "" {
			details.WriteString(", " + selector)
		}
	}
	if kept := DescribeContent(s.options); kept != "" {
		details.WriteString(", " + kept)
	}
	return fmt.Sprintf("%s (%s)", s, details.String())
}

// DescribeContent says how much of each object a Source with these options
// keeps, for example "metadata only". It returns "" for whole objects.
func DescribeContent(o Options) string {
	switch {
	case o.IdentityOnly:
		return "identity only"
	case o.View != nil:
		return "view " + o.View.String()
	case o.MetadataOnly:
		return "metadata only"
	}
	return ""
}

// NameUnder is like Name for an informer that caches a changing set of
// namespaces. scope describes that set, as in informer.Status.Scope, for
// example "namespaces with team=web". It replaces the Selection's own words for
// its namespaces, unless it is "".
func (s *Selection) NameUnder(scope string) string {
	if scope == "" {
		return s.Name()
	}
	return strings.Replace(s.Name(), s.describeNamespaces(), scope, 1)
}

// NameIn is like Name, but for the Source's objects in one namespace. If
// namespace is "", it returns Name.
func (s *Source) NameIn(namespace string) string {
	if namespace == "" {
		return s.Name()
	}
	return s.inNamespace(namespace).Name()
}
