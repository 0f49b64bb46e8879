package codec

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/wiretest"
)

func TestAs_decodesAGeneratedTypeWithItsKind(t *testing.T) {
	wiretest.EachEncoding(t, func(t *testing.T, kept *wire.Object) {
		got, err := As[corev1.Pod](kept)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(got, wiretest.DecodedPod()); diff != "" {
			t.Errorf("As (-got +want):\n%s", diff)
		}

		// Nothing that the target held before may survive.
		into := &corev1.Pod{Spec: corev1.PodSpec{Hostname: "left over"}}
		if err := Decode(podKind, kept, into); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(into, wiretest.DecodedPod()); diff != "" {
			t.Errorf("Decode into a used one (-got +want):\n%s", diff)
		}
	})
}

func TestAs_returnsUnstructuredObjectsLikeTheDynamicClient(t *testing.T) {
	want, err := runtime.DefaultUnstructuredConverter.ToUnstructured(wiretest.DecodedPod())
	if err != nil {
		t.Fatal(err)
	}

	wiretest.EachEncoding(t, func(t *testing.T, kept *wire.Object) {
		got := &unstructured.Unstructured{Object: map[string]any{"left": "over"}}
		if err := Decode(podKind, kept, got); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(got.Object, want); diff != "" {
			t.Errorf("Decode (-got +want):\n%s", diff)
		}
	})
}

func TestAs_returnsUnstructuredNumbersLikeAPIMachinery(t *testing.T) {
	raw := `{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w"},"spec":{"big":9007199254740993,"real":1.5,"whole":2.0}}`
	got, err := As[unstructured.Unstructured](wiretest.NewObject(t, wire.JSON, []byte(raw)))
	if err != nil {
		t.Fatal(err)
	}

	var want unstructured.Unstructured
	if err := want.UnmarshalJSON([]byte(raw)); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(got.Object, want.Object); diff != "" {
		t.Errorf("As (-got +want):\n%s", diff)
	}

	// A float64 cannot hold this number exactly.
	if big, _, _ := unstructured.NestedInt64(got.Object, "spec", "big"); big != 1<<53+1 {
		t.Errorf("spec.big is %d; want %d", big, 1<<53+1)
	}
}

func TestAs_decodesOnlyTheMetadata(t *testing.T) {
	wiretest.EachEncoding(t, func(t *testing.T, kept *wire.Object) {
		got := &metav1.PartialObjectMetadata{}
		if err := Decode(podKind, kept, got); err != nil {
			t.Fatal(err)
		}
		pod := wiretest.DecodedPod()
		want := &metav1.PartialObjectMetadata{TypeMeta: pod.TypeMeta, ObjectMeta: pod.ObjectMeta}
		if diff := cmp.Diff(got, want); diff != "" {
			t.Errorf("Decode (-got +want):\n%s", diff)
		}
	})
}

func TestDecode_makesAnUnstructuredOfTheMetadataOfACustomKind(t *testing.T) {
	metadata := wiretest.Encode(t, wire.Protobuf, &metav1.PartialObjectMetadata{Name: "a"})

	var got unstructured.Unstructured
	if err := Decode(schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Gear"}, metadata, &got); err != nil {
		t.Fatal(err)
	}
	want := map[string]any{"apiVersion": "example.com/v1", "kind": "Gear", "metadata": map[string]any{"name": "a"}}
	if diff := cmp.Diff(got.Object, want); diff != "" {
		t.Errorf("Decode (-got +want):\n%s", diff)
	}
}

// gear is a type that no scheme knows.
type gear struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Teeth int `json:"teeth"`
	} `json:"spec"`
}

func TestAs_decodesACustomTypeFromJSON(t *testing.T) {
	raw := `{"apiVersion":"example.com/v1","kind":"Gear","metadata":{"name":"g"},"spec":{"teeth":12,"Teeth":99}}`
	got, err := As[gear](wiretest.NewObject(t, wire.JSON, []byte(raw)))
	if err != nil {
		t.Fatal(err)
	}
	if got.Spec.Teeth != 12 || got.Kind != "Gear" || got.Name != "g" {
		t.Errorf("As = %+v; want 12 teeth (names are exact), kind Gear", got)
	}
}

func TestAs_returnsACopyForEachCall(t *testing.T) {
	wiretest.EachEncoding(t, func(t *testing.T, kept *wire.Object) {
		first, err := As[corev1.Pod](kept)
		if err != nil {
			t.Fatal(err)
		}
		first.Labels["app"] = "changed"
		first.ManagedFields[0].FieldsV1.SetRawString("changed")
		first.Spec.Containers[0].Image = "changed"

		// Later calls reuse the decoder's buffers, which must not affect the
		// first result.
		for range 100 {
			second, err := As[corev1.Pod](kept)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(second, wiretest.DecodedPod()); diff != "" {
				t.Fatalf("a later result (-got +want):\n%s", diff)
			}
		}

		if first.Name != "a" || first.Spec.NodeName != "node-1" {
			t.Errorf("an earlier result changed: %+v", first)
		}
	})
}

func TestDecode_namesTheObjectAndItsVersionInErrors(t *testing.T) {
	wrong := wiretest.NewObject(t, wire.JSON,
		[]byte(`{"apiVersion":"v1","kind":"Pod","metadata":{"namespace":"default","name":"bad","resourceVersion":"9"},"spec":{"priority":"high"}}`))
	broken := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("bad", "9")).AppendBytes(nil)
	broken = append(broken, 0x12, 0x02, 0xff, 0xff) // a spec that is no message
	unnamed := wiretest.NewObject(t, wire.JSON,
		[]byte(`{"metadata":{"namespace":"default","name":"bad","resourceVersion":"9"}}`))
	good := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("bad", "9"))

	for _, tc := range []struct {
		name   string
		decode func() error
		want   string
	}{
		{
			"a string for a number",
			func() error { _, err := As[corev1.Pod](wrong); return err },
			"into *v1.Pod: ",
		},
		{
			"broken protobuf",
			func() error { _, err := As[corev1.Pod](wiretest.NewObject(t, wire.Protobuf, broken)); return err },
			"into *v1.Pod: ",
		},
		{
			"another type",
			func() error { return Decode(nodeKind, good, new(corev1.Pod)) },
			"the object is v1 Node",
		},
		{
			"a pointer to nothing",
			func() error { return Decode(podKind, good, (*corev1.Pod)(nil)) },
			"a non-nil pointer",
		},
		{"no pointer", func() error { return Decode(podKind, good, corev1.Pod{}) }, "a non-nil pointer"},
		{"nothing", func() error { return Decode(podKind, good, nil) }, "a non-nil pointer"},
		{
			"a type without protobuf",
			func() error { return Decode(podKind, good, new(gear)) },
			"only from JSON",
		},
		{
			"unstructured of no kind, protobuf",
			func() error { _, err := As[unstructured.Unstructured](good); return err },
			"does not name its kind",
		},
		{
			"unstructured of no kind, JSON",
			func() error { _, err := As[unstructured.Unstructured](unnamed); return err },
			"does not name its kind",
		},
		{
			"unstructured of an unknown kind",
			func() error { return Decode(widgetKind, good, new(unstructured.Unstructured)) },
			"example.com/v1",
		},
	} {
		err := tc.decode()
		if err == nil || !strings.Contains(err.Error(), "default/bad at version 9") ||
			!strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: %v; want the object, its version and %q", tc.name, err, tc.want)
		}
	}

	if err := Decode(podKind, nil, new(corev1.Pod)); err == nil {
		t.Error("no object at all was decoded")
	}
}

func FuzzDecodingNeverPanics(f *testing.F) {
	whole, err := wiretest.Pod("a", "1").Marshal()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole, true)
	f.Add([]byte(`{"kind":"Pod","metadata":{"name":"x","labels":{"a":"b"}},"spec":{"priority":3}}`), false)
	f.Add([]byte(`{"metadata":{"name":"x"},"apiVersion":1}`), false)

	f.Fuzz(func(t *testing.T, raw []byte, protobuf bool) {
		encoding := wire.JSON
		if protobuf {
			encoding = wire.Protobuf
		}
		scanned, err := wire.NewObject(encoding, raw)
		if err != nil {
			return
		}

		kept := scanned
		typed, err := As[corev1.Pod](kept)
		if err == nil && typed.Name != kept.Key().Name {
			t.Errorf("the decoder reads the name %q; the scan %q", typed.Name, kept.Key().Name)
		}

		// For these types it is enough that Decode does not panic.
		Decode(podKind, kept, new(unstructured.Unstructured))
		Decode(podKind, kept, new(metav1.PartialObjectMetadata))
	})
}

var (
	podKind    = corev1.SchemeGroupVersion.WithKind("Pod")
	nodeKind   = corev1.SchemeGroupVersion.WithKind("Node")
	widgetKind = schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"}
)

func TestDecode_setsTheKindOfAStoredGoValue(t *testing.T) {
	value := &corev1.Pod{Name: "a", ResourceVersion: "7"}
	stored := flat.Wrap(flat.HeaderOf(value), value)

	for _, into := range []runtime.Object{
		&corev1.Pod{}, &unstructured.Unstructured{}, &metav1.PartialObjectMetadata{},
	} {
		if err := Decode(podKind, stored, into); err != nil {
			t.Fatal(err)
		}
		if got := into.GetObjectKind().GroupVersionKind(); got != podKind {
			t.Errorf("the kind of %T is %q; want %q", into, got, podKind)
		}
	}
}
