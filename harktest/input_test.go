package harktest_test

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/harktest"
)

const gadgetDefinition = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: gadgets, kind: Gadget}
  versions: [{name: v1, served: true, storage: true}]
`

func TestLoad_readsFilesAsEditorsSaveThem(t *testing.T) {
	const first = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}`
	const second = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"b"},"data":{"x":"你好"}}`

	for format, text := range map[string]string{
		"JSON": first + "\r\n" + second + "\r\n",
		"YAML": "# two maps\r\n" + first + "\r\n---\r\n" + second + "\r\n",

		"YAML with CR": "# two maps\r" + first + "\r---\r" + second + "\r",
	} {
		for name, as := range map[string]encoding.Encoding{
			"UTF-8":            unicode.UTF8,
			"UTF-8 with a BOM": unicode.UTF8BOM,
			"UTF-16LE":         unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
			"UTF-16BE":         unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		} {
			saved, err := as.NewEncoder().String(text)
			if err != nil {
				t.Fatal(err)
			}

			s := harktest.Start(t)
			n, err := s.Load(strings.NewReader(saved))
			b := configMap("default", "b", nil)
			if n != 2 || err != nil || s.Get(ctx, b) != nil || b.Data["x"] != "你好" {
				t.Errorf("%s in %s: Load = %d, %v, with the data %v", format, name, n, err, b.Data)
			}
		}
	}
}

func TestLoad_keepsLargeIntegers(t *testing.T) {
	s := harktest.Start(t)
	_, err := s.Load(strings.NewReader(gadgetDefinition + `---
apiVersion: example.com/v1
kind: Gadget
metadata: {name: a}
spec: {serial: 9007199254740993}
`))
	if err != nil {
		t.Fatal(err)
	}

	gadget := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "example.com/v1", "kind": "Gadget", "metadata": map[string]any{"name": "a"},
	}}
	if err := s.Get(ctx, gadget); err != nil {
		t.Fatal(err)
	}
	if got, _, err := unstructured.NestedInt64(gadget.Object, "spec", "serial"); got != 9007199254740993 {
		t.Errorf("spec.serial is %d: %v", got, err)
	}
}

func TestLoad_refusesWhatItWouldMisread(t *testing.T) {
	const web = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web"},`
	changed := func(from, to string) string { return strings.Replace(gadgetDefinition, from, to, 1) }

	for text, want := range map[string]string{
		web + `"spec":{"Replicas":3}}`: `Deployment default/web: strict decoding error: unknown field "spec.Replicas"`,

		`{"kind":"List","items":[` + web + `"spec":{"replica":3}}]}`: `unknown field "spec.replica"`,
		web + `"spec":{"minReadySeconds":4294967299}}`:               "minReadySeconds",
		web + `"status":{"conditions":[{"type":"caf` + "\xe9\"}]}}":  "invalid UTF-8",

		changed("Namespaced", "namespaced"):        `spec.scope: Unsupported value: "namespaced"`,
		changed("scope:", "Scope:"):                `unknown field "spec.Scope"`,
		changed("plural: gadgets", "plural: toys"): "metadata.name: Invalid value",
		changed("storage: true", "storage: false"): "storage version",

		changed("served:", "subResources: {status: {}}, served:"): `unknown field "spec.versions[0].subResources"`,
	} {
		n, err := harktest.Start(t).Load(strings.NewReader(text))
		if n != 0 || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Load(%q) = %d, %v; want an error with %s", text, n, err, want)
		}
	}
}

func TestLoad_checksOnlyTheMetadataOfACustomResource(t *testing.T) {
	const gadget = "---\n{apiVersion: example.com/v1, kind: Gadget, anything: 1, metadata: "
	const rareFields = "  conversion: {strategy: None}\n  preserveUnknownFields: false\nstatus: {observedGeneration: 1}\n"

	text := gadgetDefinition + rareFields + gadget + "{name: a}}\n" + gadget + "{name: b, Namespace: other}}\n"
	n, err := harktest.Start(t).Load(strings.NewReader(text))
	if n != 2 || err == nil || !strings.Contains(err.Error(), `unknown field "metadata.Namespace"`) {
		t.Errorf("Load = %d, %v; want 2, and an error for the second Gadget", n, err)
	}
}
