package service

import (
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/managedfields"
)

// This file builds the paths and filters that tell a field manager which fields
// to ignore. Their types belong to
// sigs.k8s.io/structured-merge-diff/vN/fieldpath, where N depends on the user's
// version of apimachinery: it is 6 up to 0.37, and 7 in 0.38. To compile with
// both, no file may import fieldpath.
//
// Instead, the compiler infers the types from the API of package managedfields.
// Each type parameter here is named after the type that it stands for. With the
// import, excludeFilters would just return something like this:
//
//	map[fieldpath.APIVersion]fieldpath.Filter{
//		"apps/v1": fieldpath.NewExcludeSetFilter(
//			fieldpath.NewSet(fieldpath.MakePathOrDie("status"))),
//	}

// rootPath is the empty fieldpath.Path. Looking up a missing key in a map of
// paths yields it without naming its type.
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

// excludeFilters returns the filters to pass to the constructor of a field
// manager. excluded lists paths such as "metadata.labels" for each API version.
//
// The first two arguments supply the types to infer. They must be that
// constructor, which is not called, and rootPath.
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

		// The compiler cannot know that excludeFilter implements a type parameter.
		var filter any = excludeFilter[Set, Path, SetPointer]{excluded: set}
		filters[APIVersion(version)] = filter.(Filter)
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
