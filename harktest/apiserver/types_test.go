package apiserver

import (
	"maps"
	"slices"
	"testing"

	"k8s.io/apiextensions-apiserver/pkg/generated/openapi"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kube-openapi/pkg/validation/spec"
)

func TestMetadata_hasTheFieldsOfObjectMeta(t *testing.T) {
	reference := func(name string) spec.Ref { return spec.MustCreateRef("#/definitions/" + name) }
	want := openapi.GetOpenAPIDefinitions(reference)[metav1.ObjectMeta{}.OpenAPIModelName()].Schema.Properties
	got := metadata().Properties
	if names := slices.Sorted(maps.Keys(got)); !slices.Equal(names, slices.Sorted(maps.Keys(want))) {
		t.Errorf("the fields are %v", names)
	}
	for name, field := range want {
		for _, rule := range []string{"x-kubernetes-list-type", "x-kubernetes-map-type"} {
			if got[name].Extensions[rule] != field.Extensions[rule] {
				t.Errorf("%s: %s is %v; want %v", name, rule, got[name].Extensions[rule], field.Extensions[rule])
			}
		}
	}
}
