package view

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/apitesting/fuzzer"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	metafuzzer "k8s.io/apimachinery/pkg/apis/meta/fuzzer"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// randomPart returns a random view of t. Like a user's view, it may leave out
// fields, drop pointers, and use string in place of a named string type.
func randomPart(r *rand.Rand, t reflect.Type, depth int) reflect.Type {
	if decodesItself(t) || depth > 8 || depth > 0 && r.IntN(10) == 0 {
		return t
	}
	switch t.Kind() {
	case reflect.Pointer:
		if r.IntN(2) == 0 {
			return randomPart(r, t.Elem(), depth+1)
		}
		return reflect.PointerTo(randomPart(r, t.Elem(), depth+1))
	case reflect.Slice:
		return reflect.SliceOf(randomPart(r, t.Elem(), depth+1))
	case reflect.Map:
		return reflect.MapOf(reflect.TypeFor[string](), randomPart(r, t.Elem(), depth+1))
	case reflect.String:
		return reflect.TypeFor[string]()
	case reflect.Struct:
		var members []reflect.StructField
		for _, f := range fieldsOf(t) {
			isTypeMeta := f.numbers[0] == 0 && (f.name == "kind" || f.name == "apiVersion")
			if !isTypeMeta && r.IntN(4) > 0 {
				members = append(members, reflect.StructField{
					Name: "F" + strings.NewReplacer("-", "", "$", "").Replace(f.name),
					Type: randomPart(r, f.typ, depth+1),
					Tag:  reflect.StructTag(`json:"` + f.name + `"`),
				})
			}
		}
		return reflect.StructOf(members)
	}
	return t
}

func mustObject(t testing.TB, encoding wire.Encoding, raw []byte, err error) *wire.Object {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	object, err := wire.NewObject(encoding, raw)
	if err != nil {
		t.Fatal(err)
	}
	return object
}

type protobufEncoder interface{ Marshal() ([]byte, error) }

// bothEncodings returns an object in protobuf and in JSON. Both have the same content.
func bothEncodings(t testing.TB, object any) (inProtobuf, inJSON *wire.Object) {
	raw, err := object.(protobufEncoder).Marshal()
	inProtobuf = mustObject(t, wire.Protobuf, raw, err)

	// Encode what has survived protobuf, so that the JSON holds nothing more.
	served := reflect.New(reflect.TypeOf(object).Elem()).Interface()
	if err := served.(protobuf.Message).Unmarshal(raw); err != nil {
		t.Fatal(err)
	}
	raw, err = json.Marshal(served)
	return inProtobuf, mustObject(t, wire.JSON, raw, err)
}

func TestApply_equalsTheJSONDecoderForEveryBuiltInKind(t *testing.T) {
	r := randtest.New(t)
	filler := fuzzer.FuzzerFor(metafuzzer.Funcs, source{r}, scheme.Codecs).NilChance(0.2)
	kinds := 0
	for gvk, kindType := range scheme.Scheme.AllKnownTypes() {
		object, isObject := reflect.New(kindType).Interface().(metav1.Object)
		if _, hasCode := object.(protobufEncoder); !isObject || !hasCode {
			continue
		}
		kinds++

		filler.NumElements(1, 1)
		if gvk.Kind == "Pod" { // longer lists in all kinds would take seconds
			filler.NumElements(1, 3)
		}

		for range 2 {
			filler.Fill(object)
			object.SetName("a")
			inProtobuf, inJSON := bothEncodings(t, object)

			viewType := randomPart(r, kindType, 0)
			plan, err := newPlan(viewType, kindType)
			if err != nil || !plan.ReadsProtobuf {
				t.Fatalf("%s: %v, or no protobuf", gvk, err)
			}

			want := reflect.New(viewType).Interface()
			if err := json.Unmarshal(inJSON.AppendBytes(nil), want); err != nil {
				t.Fatal(err)
			}
			for _, whole := range []*wire.Object{inProtobuf, inJSON} {
				masked := plan.Apply(whole)
				if got := viewOf(masked); !equality.Semantic.DeepEqual(got, want) {
					t.Fatalf("%s in %v:\ngot  %+v\nwant %+v", gvk, whole.Encoding(), got, want)
				}
				checkMetadata(t, masked, whole)
			}
		}
	}

	if kinds < 100 {
		t.Errorf("only %d kinds were checked", kinds)
	}
}

// viewOf is Kept for a type that is known only at run time.
func viewOf(masked *wire.Object) any {
	if q, hasQuantity := masked.View().(withQuantity); hasQuantity {
		return q.Value
	}
	return masked.View()
}

func TestUnchanged_ignoresWhatAQuantityWritesToItself(t *testing.T) {
	type sized struct {
		Marker[corev1.Pod]
		Spec struct {
			Volumes []corev1.Volume `json:"volumes"`
		} `json:"spec"`
	}
	plan, err := New(reflect.TypeFor[sized]())
	if err != nil {
		t.Fatal(err)
	}
	withLimit := func(limit string) *wire.Object {
		raw := []byte(`{"metadata":{"name":"a"},"spec":{"volumes":[{"emptyDir":{"sizeLimit":"` +
			limit + `"}}]}}`)
		return plan.Apply(mustObject(t, wire.JSON, raw, nil))
	}

	old := withLimit("1.5Gi")
	// The call of String matters: it caches its result inside the Quantity.
	t.Log(Kept[sized](old).Spec.Volumes[0].EmptyDir.SizeLimit.String())
	if !Unchanged(old, withLimit("1.5Gi")) || Unchanged(old, withLimit("2Gi")) {
		t.Error("Unchanged does not follow the size")
	}
}

// parsed has its own JSON decoder, and no encoder.
type parsed struct{ text string }

func (p *parsed) UnmarshalText(text []byte) error {
	p.text = string(text)
	return nil
}

// applyToSpec returns an object with a view of its spec.
func applyToSpec[T any](t *testing.T, spec string) *wire.Object {
	t.Helper()
	plan, err := New(reflect.TypeFor[withoutType[T]]())
	if err != nil {
		t.Fatal(err)
	}
	raw := []byte(`{"metadata":{"name":"a"},"spec":` + spec + `}`)
	return plan.Apply(mustObject(t, wire.JSON, raw, nil))
}

func TestUnchanged_seesAPrivateFieldBesideAQuantity(t *testing.T) {
	type spec struct {
		Size    resource.Quantity `json:"size"`
		Network parsed            `json:"network"`
	}

	old := applyToSpec[spec](t, `{"size":"1Gi","network":"a"}`)
	if Unchanged(old, applyToSpec[spec](t, `{"size":"1Gi","network":"b"}`)) {
		t.Error("Unchanged has missed the new network")
	}
	if !Unchanged(old, applyToSpec[spec](t, `{"size":"1Gi","network":"a","other":1}`)) {
		t.Error("Unchanged sees a field outside of the view")
	}
}

func TestUnchanged_ignoresWhatAnEmbeddedQuantityWritesToItself(t *testing.T) {
	type size struct{ resource.Quantity }
	old := applyToSpec[size](t, `"1Gi"`)
	// AsDec changes how the Quantity stores its value.
	Kept[withoutType[size]](old).Spec.AsDec()
	if !Unchanged(old, applyToSpec[size](t, `"1Gi"`)) || Unchanged(old, applyToSpec[size](t, `"2Gi"`)) {
		t.Error("Unchanged does not follow the size")
	}
}

// source lets the fuzzer use a generator of math/rand/v2.
type source struct{ *rand.Rand }

func (s source) Int63() int64 { return s.Int64() }
func (source) Seed(int64)     {}

// checkMetadata checks that masking has kept the metadata that Hark itself
// reads.
func checkMetadata(t *testing.T, masked, whole *wire.Object) {
	t.Helper()
	describe := func(o *wire.Object) []any {
		labels := maps.Collect(o.Labels().All)
		return []any{o.Key(), o.UID(), o.Version(), o.Deleting(), o.Owner(), labels}
	}
	if got, want := describe(masked), describe(whole); !reflect.DeepEqual(got, want) {
		t.Errorf("the masked object has %v; want %v", got, want)
	}
}

type endpoint struct {
	Marker[corev1.Pod]
	Metadata struct {
		Labels struct {
			App     string `json:"app"`
			Missing string `json:"example.com/missing"`
		} `json:"labels"`
	} `json:"metadata"`
	Spec struct {
		Containers []struct {
			Image     string `json:"image"`
			Resources struct {
				Limits map[string]resource.Quantity `json:"limits"`
			} `json:"resources"`
		} `json:"containers"`
		Priority int32 `json:"priority"`
	} `json:"spec"`
}

// samplePod returns a pod with "unwanted" in fields that endpoint does not
// have.
func samplePod() *corev1.Pod {
	return &corev1.Pod{
		Name:        "a",
		Labels:      map[string]string{"app": "web"},
		Annotations: map[string]string{"note": "unwanted"},
		Spec: corev1.PodSpec{Priority: new(int32(7)), NodeName: "unwanted", Containers: []corev1.Container{{
			Name:  "unwanted",
			Image: "web:1",
			Resources: corev1.ResourceRequirements{
				Limits: corev1.ResourceList{"cpu": resource.MustParse("1")},
			},
		}}},
	}
}

func TestApply_keepsNoOtherField(t *testing.T) {
	plan, err := New(reflect.TypeFor[endpoint]())
	if err != nil {
		t.Fatal(err)
	}

	inProtobuf, inJSON := bothEncodings(t, samplePod())
	for _, whole := range []*wire.Object{inProtobuf, inJSON} {
		if kept := string(plan.Apply(whole).AppendBytes(nil)); strings.Contains(kept, "unwanted") ||
			!strings.Contains(kept, "web:1") {
			t.Errorf("kept %q", kept)
		}
		if got := viewOf(plan.Apply(whole)).(*endpoint); got.Metadata.Labels.App != "web" ||
			got.Spec.Priority != 7 {
			t.Errorf("got %+v from %v", got, whole.Encoding())
		}
	}
}

func TestKeeps_isTrueOnlyForAWholeField(t *testing.T) {
	plan, err := New(reflect.TypeFor[endpoint]())
	if err != nil {
		t.Fatal(err)
	}

	for path, want := range map[string]bool{
		"spec.priority":        true,
		"metadata.labels.tier": true,
		"spec":                 false,
		"spec.nodeName":        false,
		"status.phase":         false,
	} {
		if got := plan.Keeps(path); got != want {
			t.Errorf("Keeps(%q) = %t; want %t", path, got, want)
		}
	}
}

type placement struct {
	NodeName string `json:"nodeName"`
}

func TestApply_fillsAnEmbeddedStructWithAPrivateName(t *testing.T) {
	type placed struct {
		Marker[corev1.Pod]
		placement `json:"spec"`
	}
	plan, err := New(reflect.TypeFor[placed]())
	if err != nil {
		t.Fatal(err)
	}

	inProtobuf, inJSON := bothEncodings(t, samplePod())
	for _, whole := range []*wire.Object{inProtobuf, inJSON} {
		if got := plan.Apply(whole).View().(*placed); got.NodeName != samplePod().Spec.NodeName {
			t.Errorf("got %+v from %v", got, whole.Encoding())
		}
	}
}

func FuzzApply(f *testing.F) {
	plan, err := New(reflect.TypeFor[endpoint]())
	if err != nil {
		f.Fatal(err)
	}

	inProtobuf, inJSON := bothEncodings(f, samplePod())
	f.Add(inProtobuf.AppendBytes(nil), false)
	f.Add(inJSON.AppendBytes(nil), true)
	f.Add([]byte(`{"metadata":{"name":"a"},"spec" : {"containers":[ null, {"im\u0061ge":"x"} ],"containers":[[{}]]}}`), true)

	// The value of a label runs on into an annotation, and the name of a limit
	// into a request.
	f.Add([]byte("\n+\n\x0102\x002\x002\x002\x002\x002\x002\x00Z\n2\x03000\x12\x0f000b\f0000000000000000"), false)
	f.Add([]byte("\n\x03\n\x01a\x12\x0a\x12\x08B\x06\n\x02\n\x02\x12\x00"), false)

	f.Fuzz(func(t *testing.T, raw []byte, isJSON bool) {
		encoding := wire.Protobuf
		if isJSON {
			encoding = wire.JSON
		}
		whole, err := wire.NewObject(encoding, raw)
		if err != nil {
			return
		}

		masked := plan.Apply(whole)
		checkMetadata(t, masked, whole)

		want := new(endpoint)
		// There is nothing to compare for a damaged object. The damage may be
		// outside of the view.
		if plan.Decode(whole, want) != nil || !masked.IsMasked() {
			return
		}
		if !isJSON && hasDamagedEntry(raw) {
			return
		}
		if got := viewOf(masked); !equality.Semantic.DeepEqual(got, want) {
			t.Errorf("got %+v; want %+v", got, want)
		}
	})
}

// hasDamagedEntry reports whether a pod in protobuf has a label or a limit that
// cannot be decoded by itself. These are the two maps that endpoint reads.
//
// The generated decoder can miss that damage in a whole object. It lets a key or
// value run past the end of its entry into the next fields, which a mask may
// remove.
func hasDamagedEntry(pod []byte) bool {
	for _, label := range fieldsAt(pod, 1, 11) { // metadata.labels
		if new(metav1.ObjectMeta).Unmarshal(label) != nil {
			return true
		}
	}
	for _, limit := range fieldsAt(pod, 2, 2, 8, 1) { // spec.containers.resources.limits
		if new(corev1.ResourceRequirements).Unmarshal(limit) != nil {
			return true
		}
	}
	return false
}

// fieldsAt returns the fields at a path in a protobuf message, each with its tag.
func fieldsAt(message []byte, path ...protowire.Number) (fields [][]byte) {
	for {
		number, _, length := protowire.ConsumeField(message)
		if length < 0 {
			return fields
		}
		field := message[:length]
		message = message[length:]

		switch {
		case number != path[0]:
		case len(path) == 1:
			fields = append(fields, field)
		default:
			_, _, tagLength := protowire.ConsumeTag(field)
			inner, _ := protowire.ConsumeBytes(field[tagLength:])
			fields = append(fields, fieldsAt(inner, path[1:]...)...)
		}
	}
}

type ofPod[T any] struct {
	Marker[corev1.Pod]
	Spec T `json:"spec"`
}

type recursive struct {
	Children []recursive `json:"children"`
}

func TestNew_namesAWrongField(t *testing.T) {
	for want, viewType := range map[string]reflect.Type{
		"there is no field spec.node; " +
			"the JSON names at that place are volumes, ": reflect.TypeFor[ofPod[struct {
			Node string `json:"node"`
		}]](),
		"there is no field spec.NodeName: " +
			"give it the tag `json:\"nodeName\"`": reflect.TypeFor[ofPod[struct{ NodeName string }]](),
		"spec.priority has the type int32, but the view has string": reflect.TypeFor[ofPod[struct {
			Priority string `json:"priority"`
		}]](),
		"spec.nodeName has the type string, but the view has *string": reflect.TypeFor[ofPod[struct {
			NodeName *string `json:"nodeName"`
		}]](),
		"spec.containers has the type []v1.Container, " +
			"but the view has v1.Container": reflect.TypeFor[ofPod[struct {
			Containers corev1.Container `json:"containers"`
		}]](),
		"spec.overhead has the type resource.Quantity, " +
			"but the view has string": reflect.TypeFor[ofPod[struct {
			Overhead map[string]string `json:"overhead"`
		}]](),
		"embedded pointer": reflect.TypeFor[ofPod[struct{ *corev1.PodSpec }]](),
		"kind is the same for all objects": reflect.TypeFor[struct {
			Marker[corev1.Pod]
			metav1.TypeMeta
		}](),
		"would skip the UnmarshalJSON of the kind": reflect.TypeFor[struct{ Marker[metav1.Time] }](),
		"must be a struct":                         reflect.TypeFor[struct{ Marker[*corev1.Pod] }](),
		"there is no field metadata.title": reflect.TypeFor[struct {
			Marker[unstructured.Unstructured]
			Metadata struct {
				Title string `json:"title"`
			} `json:"metadata"`
		}](),
		"children has a type that contains itself": reflect.TypeFor[struct {
			Marker[struct{ tree }]
			recursive
		}](),
	} {
		if _, err := New(viewType); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("New: %v; want %q", err, want)
		}
	}
}

func TestNew_refusesAFieldThatJSONWouldNotFill(t *testing.T) {
	private := reflect.StructOf([]reflect.StructField{
		{Name: "size", PkgPath: "view", Type: reflect.TypeFor[int](), Tag: `json:"size"`},
	})
	twice := reflect.StructOf([]reflect.StructField{
		{Name: "A", Type: reflect.TypeFor[int](), Tag: `json:"size"`},
		{Name: "B", Type: reflect.TypeFor[int](), Tag: `json:"size"`},
	})
	type quoted struct {
		Size int `json:"size,string"`
	}
	type plain struct {
		Size int `json:"size"`
	}
	withSpec := func(spec reflect.Type) reflect.Type {
		return reflect.StructOf([]reflect.StructField{{Name: "Spec", Type: spec, Tag: `json:"spec"`}})
	}
	noType := reflect.TypeFor[unstructured.Unstructured]()

	for _, c := range []struct {
		view, kind reflect.Type
		want       string
	}{
		{withSpec(private), noType, "size is not exported"},
		{withSpec(reflect.MapOf(reflect.TypeFor[string](), private)), noType, "size is not exported"},
		{withSpec(reflect.SliceOf(twice)), noType, "two fields"},
		{withSpec(reflect.TypeFor[quoted]()), noType, "option string"},
		{reflect.TypeFor[plain](), reflect.TypeFor[quoted](), "option string"},
	} {
		if _, err := newPlan(c.view, c.kind); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s of %s: %v; want %q", c.view, c.kind, err, c.want)
		}
	}
}

type tree struct {
	Children []tree `json:"children"`
	Size     int    `json:"size"`
}

type withoutType[T any] struct {
	Marker[unstructured.Unstructured]
	Spec T `json:"spec"`
}

func TestCheckSchema_namesAWrongField(t *testing.T) {
	var document Document
	if err := json.Unmarshal([]byte(`{"components":{"schemas":{
		"Port":{"type":"object","properties":{"number":{"type":"integer"}}},
		"Site":{"type":"object","x-kubernetes-group-version-kind":[{"group":"example.com","version":"v1","kind":"Site"}],
			"properties":{"spec":{"type":"object","properties":{
				"ports":{"type":"array","items":{"allOf":[{"$ref":"#/components/schemas/Port"}]}},
				"sizes":{"type":"object","additionalProperties":{"type":"integer"}},
				"extra":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}}}}}}`), &document); err != nil {
		t.Fatal(err)
	}

	for want, viewType := range map[string]reflect.Type{
		"": reflect.TypeFor[withoutType[struct {
			Ports []struct {
				Number *int32 `json:"number"`
			} `json:"ports"`
			Sizes map[string]int `json:"sizes"`
			Extra recursive      `json:"extra"`
		}]](),
		"there is no field spec.ports.name; " +
			"the JSON names at that place are number": reflect.TypeFor[withoutType[struct {
			Ports []struct {
				Name string `json:"name"`
			} `json:"ports"`
		}]](),
		"spec.sizes has the type integer, but the view has string": reflect.TypeFor[withoutType[struct {
			Sizes map[string]string `json:"sizes"`
		}]](),
	} {
		plan, err := New(viewType)
		if err != nil {
			t.Fatal(err)
		}

		isChecked, err := plan.CheckSchema(&document,
			metav1.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Site"})
		if !isChecked || (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("CheckSchema: %t, %v; want %q", isChecked, err, want)
		}
	}
}

func TestCheckSchema_acceptsOnlyATypeThatHoldsEveryValue(t *testing.T) {
	const (
		text        = `{"type":"string"}`
		integer     = `{"type":"integer"}`
		long        = `{"type":"integer","format":"int64"}`
		intOrString = `{"x-kubernetes-int-or-string":true}`
		quantity    = `{"oneOf":[{"type":"string"},{"type":"number"}]}`
		mixed       = `{"type":"object","properties":{"a":{"type":"string"},"b":{"type":"integer"}}}`
		texts       = `{"type":"object","additionalProperties":{"type":"string"}}`
	)

	for _, c := range []struct {
		schema string
		spec   any
		fits   bool
	}{
		{text, withoutType[metav1.Time]{}, true},
		{integer, withoutType[metav1.Time]{}, false},
		{integer, withoutType[*metav1.Duration]{}, false},
		{text, withoutType[time.Time]{}, true},
		{integer, withoutType[time.Time]{}, false},
		{text, withoutType[parsed]{}, true},
		{mixed, withoutType[parsed]{}, false},
		{mixed, withoutType[json.RawMessage]{}, true},
		{mixed, withoutType[resource.Quantity]{}, false},
		{quantity, withoutType[resource.Quantity]{}, true},
		{quantity, withoutType[int]{}, false},
		{intOrString, withoutType[resource.Quantity]{}, true},
		{intOrString, withoutType[intstr.IntOrString]{}, true},
		{intOrString, withoutType[any]{}, true},
		{intOrString, withoutType[int]{}, false},
		{intOrString, withoutType[string]{}, false},
		{`{"type":"boolean"}`, withoutType[intstr.IntOrString]{}, false},
		{text, withoutType[error]{}, false},
		{text, withoutType[[]byte]{}, false},
		{`{"type":"string","format":"byte"}`, withoutType[[]byte]{}, true},
		{long, withoutType[int]{}, true},
		{long, withoutType[int32]{}, false},
		{`{"type":"integer","format":"int32"}`, withoutType[int8]{}, false},
		{`{"type":"array","items":` + text + `}`, withoutType[[2]int]{}, false},
		{mixed, withoutType[map[string]any]{}, true},
		{mixed, withoutType[map[string]string]{}, false},
		{texts, withoutType[map[corev1.ResourceName]string]{}, true},
		{texts, withoutType[map[bool]string]{}, false},
		{`{"x-kubernetes-preserve-unknown-fields":true}`, withoutType[int]{}, true},
	} {
		var document Document
		if err := json.Unmarshal([]byte(`{"components":{"schemas":{"Site":{"type":"object",
			"x-kubernetes-group-version-kind":[{"kind":"Site"}],"properties":{"spec":`+c.schema+`}}}}}`),
			&document); err != nil {
			t.Fatal(err)
		}

		plan, err := New(reflect.TypeOf(c.spec))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := plan.CheckSchema(
			&document, metav1.GroupVersionKind{Kind: "Site"},
		); (err == nil) != c.fits {
			t.Errorf("%T for %s: %v; want it to fit: %t", c.spec, c.schema, err, c.fits)
		}
	}
}
