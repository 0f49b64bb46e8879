package service

import (
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/managedfields"
)

// Package managedfields takes types of
// sigs.k8s.io/structured-merge-diff/vN/fieldpath, and N depends on the user's
// Kubernetes: it is 6 up to 0.37, and 7 in 0.38. So no file may import
// fieldpath. The compiler infers its types instead, and the type parameters
// here have their names.

// rootPath is the empty fieldpath.Path.
var rootPath = managedfields.ResourcePathMappings{}[""]

// fieldSet is *fieldpath.Set.
type fieldSet[Set, Path any] interface {
	*Set
	Insert(Path)
	RecursiveDifference(*Set) *Set
}

// excludeFilter implements fieldpath.Filter, as fieldpath.NewExcludeSetFilter
// does.
type excludeFilter[Set, Path any, SetPointer fieldSet[Set, Path]] struct{ excluded *Set }

// Filter returns the fields that are neither excluded nor below an excluded one.
func (f excludeFilter[Set, Path, SetPointer]) Filter(fields *Set) *Set {
	return SetPointer(fields).RecursiveDifference(f.excluded)
}

// excludeFilters returns the last argument for a constructor of a field
// manager, which it does not call. excluded has paths such as "metadata.labels"
// for each API version. root is rootPath.
func excludeFilters[
	APIVersion ~string,
	Filter interface{ Filter(*Set) *Set },
	Set any,
	SetPointer fieldSet[Set, Path],
	Path ~[]PathElement,
	PathElement any,
](
	_ func(
		managedfields.TypeConverter, runtime.ObjectConvertor, runtime.ObjectDefaulter,
		runtime.ObjectCreater, schema.GroupVersionKind, schema.GroupVersion, string,
		map[APIVersion]Filter,
	) (*fieldManager, error),
	root Path, excluded map[string][]string,
) map[APIVersion]Filter {
	filters := map[APIVersion]Filter{}
	for version, paths := range excluded {
		set := new(Set)
		for _, path := range paths {
			SetPointer(set).Insert(appendPath(root, path))
		}
		filters[APIVersion(version)] = any(excludeFilter[Set, Path, SetPointer]{set}).(Filter)
	}
	return filters
}

// appendPath appends the fields of a text such as "spec.replicas" to a path.
func appendPath[Path ~[]PathElement, PathElement any](path Path, text string) Path {
	for name := range strings.SplitSeq(text, ".") {
		// Go does not allow access to the fields of a type parameter, so this takes
		// reflection.
		var element PathElement
		reflect.ValueOf(&element).Elem().FieldByName("FieldName").Set(reflect.ValueOf(&name))
		path = append(path, element)
	}
	return path
}
