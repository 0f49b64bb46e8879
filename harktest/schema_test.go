package harktest_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest"
)

// suites/real/conformance compares the rules for schemas with a real server. These tests cover
// the most common ones, and what only harktest has.

var shelfKind = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Shelf"}

// startWithShelves returns a server with a CRD whose spec has the given properties.
func startWithShelves(t *testing.T, properties string) *harktest.Server {
	s := harktest.StartWith(t, harktest.Options{InMemory: true})
	_, err := s.Load(strings.NewReader(`
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: shelfs.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: shelfs, kind: Shelf}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: ` + properties + `}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func shelf(metadata, spec string) string {
	return fmt.Sprintf("apiVersion: example.com/v1\nkind: Shelf\nmetadata: {name: a, %s}\nspec: %s", metadata, spec)
}

// wantApply applies a Shelf, and checks the code and a part of the response.
func wantApply(t *testing.T, s *harktest.Server, manager, body string, code int, part string) {
	t.Helper()
	got, response := request(t, s, http.MethodPatch, "/apis/example.com/v1/shelfs/a?fieldManager="+manager,
		body, "Content-Type", "application/apply-patch+yaml")
	if got != code || !strings.Contains(string(response), part) {
		t.Errorf("applying\n%s\ngot %d %s\nwant %d with %s", body, got, response, code, part)
	}
}

func TestApply_followsTheSchemaOfACRD(t *testing.T) {
	s := startWithShelves(t, "{tags: {type: array, x-kubernetes-list-type: set, items: {type: string}}}")
	wantApply(t, s, "one", shelf("", "{tags: [a]}"), http.StatusCreated, `"tags":["a"]`)
	wantApply(t, s, "two", shelf("", "{tags: [b]}"), http.StatusOK, `"tags":["a","b"]`)
	wantApply(t, s, "two", shelf("", "{tag: b}"), http.StatusInternalServerError, "not declared in schema")
	wantApply(t, s, "two", shelf("", "{tags: [1]}"), http.StatusInternalServerError, "expected string")
}

func TestApply_refusesANullThatIsNotNullable(t *testing.T) {
	s := startWithShelves(t, "{note: {type: string}, maybe: {type: string, nullable: true}}")
	wantApply(t, s, "one", shelf("", "{note: null}"), http.StatusUnprocessableEntity, "must be of type string")
	wantApply(t, s, "one", shelf("", "{maybe: null}"), http.StatusCreated, `"maybe":null`)
}

func TestApply_namesAnInvalidSchema(t *testing.T) {
	s := startWithShelves(t, "{tags: {type: array}}")
	wantApply(t, s, "one", shelf("", "{}"), http.StatusInternalServerError,
		"the schema of Shelf.example.com is invalid")
}

func TestApply_mergesTheFinalizersOfARegisteredKind(t *testing.T) {
	s := harktest.StartWith(t, harktest.Options{InMemory: true})
	if err := s.Register(harktest.Kind{GroupVersionKind: shelfKind, ClusterScoped: true}); err != nil {
		t.Fatal(err)
	}
	wantApply(t, s, "one", shelf("finalizers: [a.io/a]", "{any: 1}"), http.StatusCreated, `"any":1`)
	wantApply(t, s, "two", shelf("finalizers: [a.io/b]", "{}"), http.StatusOK, `"finalizers":["a.io/a","a.io/b"]`)
}

func TestCreate_prunesWhatTheSchemaLacks(t *testing.T) {
	s := startWithShelves(t, "{note: {type: string}}")
	object := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"note": "a", "tag": "b"}}}
	object.SetGroupVersionKind(shelfKind)
	object.SetName("a")
	if err := s.Create(t.Context(), object); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(object.Object["spec"]); got != "map[note:a]" {
		t.Errorf("the spec is %s; want only its note", got)
	}
}

func TestLoad_refusesWhatTheSchemaLacks(t *testing.T) {
	s := startWithShelves(t, "{note: {type: string}}")
	_, err := s.Load(strings.NewReader(shelf("", "{tag: b}")))
	if err == nil || !strings.Contains(err.Error(), `unknown field "spec.tag"`) {
		t.Errorf("got %v; want an error that names the field", err)
	}
}
