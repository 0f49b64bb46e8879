package harktest_test

import (
	"errors"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest"
)

// painter is an extension that accepts all definitions. It handles their objects with paint.
type painter struct{ converts map[string]int }

func (painter) ValidateDefinition(_, _ *unstructured.Unstructured, _ string) field.ErrorList {
	return nil
}

func (painter) DefinitionJSON([]byte) ([]byte, error) { return nil, errors.ErrUnsupported }

func (p painter) Define(d *unstructured.Unstructured) harktest.CustomResources {
	return &paint{defaults: d.GetLabels(), converts: p.converts}
}

// paint handles custom resources with a field spec.colour. Version v2 calls it spec.color. The
// labels of the definition are further fields with their defaults.
type paint struct {
	defaults map[string]string
	mu       sync.Mutex
	converts map[string]int // by name
}

func colourField(u *unstructured.Unstructured) string {
	if u.GetAPIVersion() == "x.example/v2" {
		return "color"
	}
	return "colour"
}

func colourOf(u *unstructured.Unstructured) string {
	colour, _, _ := unstructured.NestedString(u.Object, "spec", colourField(u))
	return colour
}

func (p *paint) Prune(u *unstructured.Unstructured) (unknown []string) {
	spec, _ := u.Object["spec"].(map[string]any)
	for name := range spec {
		if name != colourField(u) && p.defaults[name] == "" {
			unknown = append(unknown, "spec."+name)
			delete(spec, name)
		}
	}
	return unknown
}

func (p *paint) Default(u *unstructured.Unstructured) {
	spec := map[string]any{colourField(u): "red"}
	for name, value := range p.defaults {
		spec[name] = value
	}
	sent, _ := u.Object["spec"].(map[string]any)
	maps.Copy(spec, sent)
	u.Object["spec"] = spec
}

func (p *paint) Validate(u, old *unstructured.Unstructured, _ string) ([]string, field.ErrorList) {
	path, colour := field.NewPath("spec", colourField(u)), colourOf(u)
	switch {
	case old != nil && colourOf(old) != colour:
		return nil, field.ErrorList{field.Forbidden(path, "is immutable")}
	case colour == "infrared":
		return nil, field.ErrorList{field.Invalid(path, colour, "cannot be seen")}
	}
	return nil, nil
}

func (p *paint) Convert(u *unstructured.Unstructured, version string) (*unstructured.Unstructured, error) {
	p.mu.Lock()
	p.converts[u.GetName()]++
	p.mu.Unlock()
	colour := colourOf(u)
	if colour == "octarine" {
		return nil, errors.New("no word for it")
	}
	u.SetAPIVersion("x.example/" + version)
	u.Object["spec"] = map[string]any{colourField(u): colour}
	return u, nil
}

func (p *paint) TypeConverter() managedfields.TypeConverter { return nil }

const twoVersions = `[{"name":"v1","served":true,"storage":true,` + anyType + `},{"name":"v2","served":true,"storage":false,` + anyType + `}]`

// startPainted returns a server of Things that uses paint. The map counts the conversions of each
// object.
func startPainted(t *testing.T) (s *harktest.Server, converts map[string]int) {
	t.Helper()
	converts = map[string]int{}
	s = harktest.StartWith(t, harktest.Options{Extend: func() harktest.Extension { return painter{converts} }})
	mustCode(t, s, 201, http.MethodPost, crdPath, definition("things", "Thing", twoVersions))
	return s, converts
}

// painted returns a Thing in JSON.
func painted(version, name, spec string) string {
	return strings.TrimSuffix(thing(version, name, ""), "}") + `,"spec":` + spec + `}`
}

func mustContain(t *testing.T, what, body string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(body, want) {
			t.Errorf("%s: %s; want %s", what, body, want)
		}
	}
}

func TestCustomResources_completeAndValidateObjects(t *testing.T) {
	s, _ := startPainted(t)
	for _, c := range []struct {
		what                 string
		code                 int
		method, path, body   string
		contentType, contain string
	}{
		{"a default", 201, "POST", "", thing("v1", "plain", ""), jsonType, `"spec":{"colour":"red"}`},
		{"a pruned field", 201, "POST", "", painted("v1", "blue", `{"colour":"blue","size":1}`), jsonType, `"spec":{"colour":"blue"}`},
		{"a pruned field of a patch", 200, "PATCH", "/blue", `{"spec":{"size":1}}`, mergePatch, `"spec":{"colour":"blue"}`},
		{"a strict create", 400, "POST", "?fieldValidation=Strict", painted("v1", "x", `{"size":1}`), jsonType, `strict decoding error: unknown field \"spec.size\"`},
		{"a strict patch", 422, "PATCH", "/blue?fieldValidation=Strict", `{"spec":{"size":1}}`, mergePatch, `unknown field \"spec.size\"`},
		{"an invalid object", 422, "POST", "", painted("v1", "x", `{"colour":"infrared"}`), jsonType, `spec.colour: Invalid value: \"infrared\": cannot be seen`},
		{"an invalid change", 422, "PATCH", "/blue", `{"spec":{"colour":"green"}}`, mergePatch, "spec.colour: Forbidden: is immutable"},
		{"an apply", 201, "PATCH", "/applied?fieldManager=m", thing("v1", "applied", ""), "application/apply-patch+yaml", `"spec":{"colour":"red"}`},
	} {
		mustContain(t, c.what, mustCode(t, s, c.code, c.method, things+c.path, c.body, "Content-Type", c.contentType), c.contain)
	}

	// Objects that already exist also get the new default.
	mustCode(t, s, 200, http.MethodPatch, crdPath+"/things.x.example", `{"metadata":{"labels":{"shade":"dark"}},"spec":{"names":{"shortNames":["t"]}}}`, "Content-Type", mergePatch)
	mustContain(t, "after a change of the definition", mustCode(t, s, 200, http.MethodGet, things+"/plain", ""), `"spec":{"colour":"red","shade":"dark"}`)
	before := s.Version()
	for range 2 { // the first patch stores the default
		mustCode(t, s, 200, http.MethodPatch, things+"/plain", `{}`, "Content-Type", mergePatch)
	}
	if got := s.Version() - before; got != 1 {
		t.Errorf("two empty patches made %d versions; want 1", got)
	}
}

func TestCustomResources_convertObjectsForEachReader(t *testing.T) {
	s, converts := startPainted(t)
	const things2 = "/apis/x.example/v2/namespaces/default/things"
	mustCode(t, s, 201, http.MethodPost, things, painted("v1", "one", `{"colour":"blue"}`))
	mustContain(t, "created in v2", mustCode(t, s, 201, http.MethodPost, things2, painted("v2", "two", `{"color":"pink"}`)), `"spec":{"color":"pink"}`, "x.example/v2")
	mustContain(t, "read in v1", mustCode(t, s, 200, http.MethodGet, things+"/two", ""), `"spec":{"colour":"pink"}`, "x.example/v1")
	clear(converts)
	resource := schema.GroupVersionResource{Group: "x.example", Version: "v2", Resource: "things"}
	for range 3 {
		mustContain(t, "listed in v2", mustCode(t, s, 200, http.MethodGet, things2, ""), `"spec":{"color":"blue"}`, `"spec":{"color":"pink"}`)
		w, err := dynamicClient(t, s).Resource(resource).Watch(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		event := <-w.ResultChan()
		w.Stop()
		if u, ok := event.Object.(*unstructured.Unstructured); !ok || colourOf(u) != "blue" {
			t.Errorf("watched in v2: %v; want the colour blue", event.Object)
		}
	}
	if converts["one"] != 1 {
		t.Errorf("an object was converted %d times for all reads; want 1", converts["one"])
	}
	mustContain(t, "patched in v2", mustCode(t, s, 200, http.MethodPatch, things2+"/one", `{"metadata":{"labels":{"a":"b"}}}`, "Content-Type", mergePatch), `"spec":{"color":"blue"}`)

	mustCode(t, s, 201, http.MethodPost, things, painted("v1", "magic", `{"colour":"octarine"}`))
	mustContain(t, "GET with a failed conversion", mustCode(t, s, 500, http.MethodGet, things2+"/magic", ""), "no word for it")
	mustContain(t, "POST with a failed conversion", mustCode(t, s, 500, http.MethodPost, things2, painted("v2", "more", `{"color":"octarine"}`)), "no word for it")
}
