package apply

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	applyapps "k8s.io/client-go/applyconfigurations/apps/v1"
	"sigs.k8s.io/randfill"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/kube"
)

func TestFieldsOf_agreesWithJSONForRandomObjects(t *testing.T) {
	filler := randfill.NewWithSeed(int64(randtest.Seed(t))).NumElements(0, 2).Funcs(
		func(*metav1.FieldsV1, randfill.Continue) {},
		func(q *resource.Quantity, c randfill.Continue) { q.SetMilli(c.Int63n(5000)) },
	)
	for range 20 {
		for _, object := range []any{&appsv1.StatefulSet{}, &corev1.Pod{}, &applyapps.DeploymentApplyConfiguration{}} {
			filler.Fill(object)
			if diff := cmp.Diff(any(must.Get(fieldsOf(object))), must.Get(treeOf(object))); diff != "" {
				t.Errorf("%T: -got +want:\n%s", object, diff)
			}
		}
	}
}

type untypedConfig map[string]any

func (untypedConfig) IsApplyConfiguration() {}

func TestNewConfig_keepsOnlyTheNullsThatMeanSomething(t *testing.T) {
	type typedSpec struct {
		Pointer *int                 `json:"pointer"`
		Bytes   []byte               `json:"bytes"`
		Time    metav1.Time          `json:"time"`
		Unset   runtime.RawExtension `json:"unset"`
		Values  runtime.RawExtension `json:"values"`
		Free    map[string]any       `json:"free"`
	}
	custom := schema.FromAPIVersionAndKind("example.com/v1", "Gadget")
	owner := Owner{Object: must.Get(codec.Encode(&corev1.Node{Name: "a", UID: "1"}))}

	for _, c := range []struct {
		kind schema.GroupVersionKind
		spec any
		want string
	}{
		{custom, untypedConfig{"a": nil, "b": (*int)(nil), "c": []int(nil), "d/e": map[string]int(nil)}, `{"a":null}`},
		{custom, untypedConfig{"a": []byte(nil), "b": map[string][]byte{"c": nil}}, `{"a":"","b":{"c":""}}`},
		{custom, untypedConfig{"a": json.RawMessage("null"), "b": json.RawMessage(nil)}, `{"a":null}`},
		{custom, []any{nil, untypedConfig{"a": nil, "b": []int(nil)}}, `[null,{"a":null}]`},
		{custom, json.RawMessage(`{"a": null, "metadata": {"creationTimestamp": null}}`), `{"a":null,"metadata":{}}`},
		{custom, typedSpec{Values: runtime.RawExtension{Raw: []byte(`{"limits": null}`)}, Free: map[string]any{"a": nil}},
			`{"free":{"a":null},"values":{"limits":null}}`},
		{custom, struct{ Untagged float32 }{0.1}, `{"Untagged":0.1}`},
		{corev1.SchemeGroupVersion.WithKind("Node"), untypedConfig{"a": nil}, `{}`},
	} {
		given := untypedConfig{
			"metadata": untypedConfig{"name": "a", "labels": nil},
			"spec":     c.spec,
			"status":   untypedConfig{"a": nil},
			"data":     nil,
		}
		fields := must.Get(NewConfig(given, kube.Kind{GVK: c.kind}, owner)).Fields()
		if got := string(must.Get(json.Marshal(fields["spec"]))); got != c.want {
			t.Errorf("the spec is %s; want %s", got, c.want)
		}
		if delete(fields, "spec"); hasNull(fields) {
			t.Errorf("%v has a null outside of the spec", fields)
		}
	}
}

func TestStatusOf_agreesWithTheJSONOfTheObject(t *testing.T) {
	type status struct {
		Ready bool `json:"ready"`
	}
	type embedded struct {
		Status status `json:"status"`
	}
	for _, object := range []any{
		&embedded{},
		&struct{ embedded }{},
		&struct {
			State status `json:"status,omitzero"`
		}{},
		&struct {
			Status *status `json:"status,omitempty"`
		}{&status{true}},
		&corev1.ConfigMap{},
	} {
		if diff := cmp.Diff(must.Get(statusOf(object)), must.Get(fieldsOf(object))["status"]); diff != "" {
			t.Errorf("%T: -got +want:\n%s", object, diff)
		}
	}
}
