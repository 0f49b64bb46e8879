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
	details := s.Kind().GVR.GroupVersion().String()
	for _, selector := range []string{s.options.LabelSelector, s.options.FieldSelector} {
		if selector != "" {
			details += ", " + selector
		}
	}
	if kept := DescribeContent(s.options); kept != "" {
		details += ", " + kept
	}
	return fmt.Sprintf("%s (%s)", s, details)
}

// DescribeContent says which part of each object a Source keeps: "metadata
// only". It returns "" for whole objects.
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

// NameUnder is like Name, but describes the namespaces by scope, which is the
// Scope of an informer.Status. If that is "", it returns Name.
func (s *Selection) NameUnder(scope string) string {
	if scope == "" {
		return s.Name()
	}
	return strings.Replace(s.Name(), s.describeNamespaces(), scope, 1)
}

// NameIn is like Name for one namespace of the Source. "" stands for all.
func (s *Source) NameIn(namespace string) string {
	if namespace == "" {
		return s.Name()
	}
	return s.inNamespace(namespace).Name()
}
