package apiserver_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/cel/openapi/resolver"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/harktest/apiserver"
)

var ctx = context.Background()

const shirts = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: shirts.example.com
spec:
  group: example.com
  scope: Namespaced
  names: {plural: shirts, singular: shirt, kind: Shirt}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            required: [color]
            x-kubernetes-validations:
            - rule: "!has(self.size) || self.size != 'S' || self.color != 'red'"
              message: there are no small red shirts
            properties:
              color: {type: string, x-kubernetes-validations: [{rule: self == oldSelf, message: the color may not change}]}
              size: {type: string, enum: [S, M, L], default: M}
              tags: {type: array, x-kubernetes-list-type: set, items: {type: string}}
              buttons:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [name]
                items: {type: object, required: [name], properties: {name: {type: string}, color: {type: string}}}
          status: {type: object, properties: {ready: {type: boolean}}}
`

func start(t *testing.T) (*harktest.Server, dynamic.Interface) {
	t.Helper()
	s := harktest.StartWith(t, harktest.Options{Extend: apiserver.Extend})
	client, err := dynamic.NewForConfig(s.Config())
	if err != nil {
		t.Fatal(err)
	}
	return s, client
}

// object parses YAML.
func object(t *testing.T, text string) *unstructured.Unstructured {
	t.Helper()
	u := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte(text), &u.Object); err != nil {
		t.Fatal(err)
	}
	return u
}

var crds = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

// define creates a definition, and returns a client for its objects in the namespace default.
func define(t *testing.T, client dynamic.Interface, text string) dynamic.ResourceInterface {
	t.Helper()
	if _, err := client.Resource(crds).Create(ctx, object(t, text), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	return client.Resource(schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "shirts"}).Namespace("default")
}

func shirt(t *testing.T, name, spec string) *unstructured.Unstructured {
	t.Helper()
	return object(t, fmt.Sprintf("{apiVersion: example.com/v1, kind: Shirt, metadata: {name: %s}, spec: %s}", name, spec))
}

func TestDefinition_isReadFromProtobuf(t *testing.T) {
	s, _ := start(t)
	config := s.Config()
	config.ContentType = runtime.ContentTypeProtobuf
	client, err := clientset.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	d := &apiextensionsv1.CustomResourceDefinition{}
	if err := yaml.Unmarshal([]byte(shirts), d); err != nil {
		t.Fatal(err)
	}
	api := client.ApiextensionsV1().CustomResourceDefinitions()
	made, err := api.Create(ctx, d, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	made.Spec.Names.ShortNames = []string{"sh"}
	if made, err = api.Update(ctx, made, metav1.UpdateOptions{}); err != nil || len(made.Spec.Names.ShortNames) != 1 || len(made.Spec.Versions) != 1 {
		t.Errorf("Update = %v, %v; want the definition with a short name", made, err)
	}
	if err := api.Delete(ctx, made.Name, metav1.DeleteOptions{}); err != nil {
		t.Error(err)
	}
}

func TestCustomResources_areDescribedWithTheirMetadata(t *testing.T) {
	s, client := start(t)
	define(t, client, shirts)
	discovery, err := discovery.NewDiscoveryClientForConfig(s.Config())
	if err != nil {
		t.Fatal(err)
	}
	described, err := (&resolver.ClientDiscoveryResolver{Discovery: discovery}).ResolveSchema(schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Shirt"})
	if err != nil {
		t.Fatal(err)
	}
	for _, field := range []string{"apiVersion", "kind", "metadata", "spec"} {
		if described.Properties[field].Type == nil {
			t.Errorf("the schema has no %s", field)
		}
	}
	if described.Properties["metadata"].Properties["name"].Type == nil {
		t.Error("the schema has no metadata.name")
	}
}

func TestCustomResources_areDefaultedAndPruned(t *testing.T) {
	_, client := start(t)
	api := define(t, client, shirts)
	made, err := api.Create(ctx, shirt(t, "a", "{color: blue, unknown: 1}"), metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	spec := made.Object["spec"].(map[string]any)
	if len(spec) != 2 || spec["color"] != "blue" || spec["size"] != "M" {
		t.Errorf("spec = %v; want the color and the default size", spec)
	}
	_, err = api.Create(ctx, shirt(t, "b", "{color: blue, unknown: 1}"), metav1.CreateOptions{FieldValidation: metav1.FieldValidationStrict})
	if err == nil || !strings.Contains(err.Error(), `unknown field "spec.unknown"`) {
		t.Errorf("strict Create = %v; want the unknown field", err)
	}
}

func TestCustomResources_getDefaultsOfAChangedDefinitionWhenRead(t *testing.T) {
	_, client := start(t)
	api := define(t, client, strings.Replace(shirts, ", default: M", "", 1))
	if _, err := api.Create(ctx, shirt(t, "a", "{color: blue}"), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	changed := object(t, shirts)
	current, err := client.Resource(crds).Get(ctx, "shirts.example.com", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	current.Object["spec"] = changed.Object["spec"]
	if _, err := client.Resource(crds).Update(ctx, current, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	read, err := api.Get(ctx, "a", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if size, _, _ := unstructured.NestedString(read.Object, "spec", "size"); size != "M" {
		t.Errorf("size = %q; want the default of the changed definition", size)
	}
}

func TestCustomResources_areValidated(t *testing.T) {
	_, client := start(t)
	api := define(t, client, shirts)
	for spec, want := range map[string]string{
		"{}":                         `spec.color: Required value`,
		"{color: blue, size: XL}":    `spec.size: Unsupported value: "XL": supported values: "S", "M", "L"`,
		"{color: 1}":                 `spec.color: Invalid value: "integer"`,
		"{color: red, size: S}":      `there are no small red shirts`,
		"{color: red, tags: [a, a]}": `spec.tags[1]: Duplicate value: "a"`,
		"{color: red, buttons: [{name: a}, {name: a}]}": `spec.buttons[1]: Duplicate value`,
	} {
		_, err := api.Create(ctx, shirt(t, "bad", spec), metav1.CreateOptions{})
		if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("Create(%s) = %v; want %q", spec, err, want)
		}
	}
	made, err := api.Create(ctx, shirt(t, "good", "{color: red}"), metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	_ = unstructured.SetNestedField(made.Object, "blue", "spec", "color")
	if _, err := api.Update(ctx, made, metav1.UpdateOptions{}); err == nil || !strings.Contains(err.Error(), "the color may not change") {
		t.Errorf("Update = %v; want the transition rule", err)
	}
}

func TestCustomResources_mergeListsByTheirKeysWhenApplied(t *testing.T) {
	_, client := start(t)
	api := define(t, client, shirts)
	for manager, spec := range map[string]string{
		"one": "{color: red, buttons: [{name: top, color: black}]}",
		"two": "{color: red, buttons: [{name: bottom, color: white}]}",
	} {
		u := shirt(t, "a", spec)
		u.SetFinalizers([]string{"example.com/" + manager})
		u.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: manager, UID: types.UID(manager)}})
		data, err := u.MarshalJSON()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := api.Patch(ctx, "a", types.ApplyPatchType, data, metav1.PatchOptions{FieldManager: manager}); err != nil {
			t.Fatal(err)
		}
	}
	got, err := api.Get(ctx, "a", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if buttons, _, _ := unstructured.NestedSlice(got.Object, "spec", "buttons"); len(buttons) != 2 {
		t.Errorf("buttons = %v; want those of both managers", buttons)
	}
	if len(got.GetFinalizers()) != 2 || len(got.GetOwnerReferences()) != 2 {
		t.Errorf("finalizers %v, owners %v; want those of both managers", got.GetFinalizers(), got.GetOwnerReferences())
	}
}

func TestDefinitions_areValidated(t *testing.T) {
	_, client := start(t)
	for change, want := range map[string]string{
		"items: {type: string}": "spec.validation.openAPIV3Schema.properties[spec].properties[tags].items: Required value",
		"rule: self == oldSelf": "",
		"{type: boolean}":       "spec.validation.openAPIV3Schema.properties[status].properties[ready].type",
	} {
		broken := strings.Replace(shirts, change, map[string]string{
			"items: {type: string}": "description: x", "rule: self == oldSelf": "rule: self ==", "{type: boolean}": "{type: truth}",
		}[change], 1)
		_, err := client.Resource(crds).Create(ctx, object(t, broken), metav1.CreateOptions{})
		if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("Create with %q broken = %v; want %q", change, err, want)
		}
	}
}

func TestCustomResources_areAppliedByTheVersionsOfTheirManagers(t *testing.T) {
	_, client := start(t)
	api := define(t, client, shirts)
	apply := func(version, name string) error {
		u := shirt(t, "a", "{color: blue}")
		u.SetAPIVersion("example.com/" + version)
		_, err := client.Resource(schema.GroupVersionResource{Group: "example.com", Version: version, Resource: "shirts"}).Namespace("default").
			Apply(ctx, "a", u, metav1.ApplyOptions{FieldManager: name})
		return err
	}
	if err := apply("v1", "one"); err != nil {
		t.Fatal(err)
	}
	crd, err := client.Resource(crds).Get(ctx, "shirts.example.com", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	versions, _, _ := unstructured.NestedSlice(crd.Object, "spec", "versions")
	newer := object(t, `
name: v2
served: true
storage: true
schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {color: {type: string}, size: {type: string}, sleeves: {type: string, default: long}}}}}}`)
	versions[0].(map[string]any)["storage"] = false
	if err := unstructured.SetNestedSlice(crd.Object, append(versions, newer.Object), "spec", "versions"); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Resource(crds).Update(ctx, crd, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	// The stored object gets the default of version 2 only when it is written in that version.
	if err := apply("v2", "two"); err != nil {
		t.Fatal(err)
	}
	// The first manager has applied the object in version 1, which does not have the field sleeves.
	if err := apply("v2", "two"); err == nil || !strings.Contains(err.Error(), ".spec.sleeves: field not declared in schema") {
		t.Errorf("Apply = %v; want an error for the field sleeves", err)
	}
	if got, err := api.Get(ctx, "a", metav1.GetOptions{}); err != nil || len(got.Object["spec"].(map[string]any)) != 2 {
		t.Errorf("version 1 is %v, %v; want it without sleeves", got, err)
	}
}

func TestDefinition_getsThePortOfItsConversionWebhook(t *testing.T) {
	_, client := start(t)
	crd := object(t, shirts)
	conversion := object(t, "{strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {service: {namespace: default, name: convert}}}}")
	if err := unstructured.SetNestedMap(crd.Object, conversion.Object, "spec", "conversion"); err != nil {
		t.Fatal(err)
	}
	made, err := client.Resource(crds).Create(ctx, crd, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if port, _, _ := unstructured.NestedInt64(made.Object, "spec", "conversion", "webhook", "clientConfig", "service", "port"); port != 443 {
		t.Errorf("port = %d; want 443", port)
	}
}

func TestDefinition_validatesIntegersOfAnApply(t *testing.T) {
	_, client := start(t)
	text := strings.Replace(shirts, "size: {type", "price: {type: integer, x-kubernetes-validations: [{rule: self > 0}]}\n              size: {type", 1)
	things := define(t, client, text)
	for range 2 { // creates, then changes nothing
		got, err := things.Apply(ctx, "a", shirt(t, "a", "{color: blue, price: 3}"), metav1.ApplyOptions{FieldManager: "x"})
		if err != nil || got.GetGeneration() != 1 {
			t.Fatalf("apply = %v, %v; want generation 1", got, err)
		}
	}
}

func TestDefinition_validatesInTheVersionOfTheRequest(t *testing.T) {
	_, client := start(t)
	text := strings.Replace(shirts, "  versions:\n", "  versions:\n"+
		"  - {name: v1beta1, served: true, storage: false, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}\n", 1)
	define(t, client, text)
	old := client.Resource(schema.GroupVersionResource{Group: "example.com", Version: "v1beta1", Resource: "shirts"}).Namespace("default")
	colorless := shirt(t, "a", "{}")
	colorless.SetAPIVersion("example.com/v1beta1")
	got, err := old.Create(ctx, colorless, metav1.CreateOptions{})
	if err != nil {
		t.Fatalf("create without a field that only v1 requires: %v", err)
	}
	got.SetLabels(map[string]string{"a": "b"})
	if _, err := old.Update(ctx, got, metav1.UpdateOptions{}); err != nil {
		t.Errorf("update without a field that only v1 requires: %v", err)
	}
}

func TestCustomResources_haveTheirStatusValidatedByItsOwnSchema(t *testing.T) {
	_, client := start(t)
	api := define(t, client, shirts)
	if _, err := api.Create(ctx, shirt(t, "a", "{color: blue}"), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	_, err := api.Patch(ctx, "a", types.MergePatchType, []byte(`{"status":{"ready":"x"}}`), metav1.PatchOptions{}, "status")
	if want := `status.ready: Invalid value: "string": ready in body must be`; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Patch = %v; want %q", err, want)
	}
}
