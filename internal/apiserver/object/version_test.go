package object

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

var kinds = kind.NewRegistry()

func podKind() *kind.Kind { return kinds.ByResource(corev1.SchemeGroupVersion.WithResource("pods")) }

func samplePod(random *rand.Rand) *corev1.Pod {
	text := func(n int) string { return strings.Repeat("x", random.IntN(n)) }
	p := &corev1.Pod{
		Namespace:       "ns",
		Name:            "p" + text(200),
		UID:             "uid",
		ResourceVersion: fmt.Sprint(random.Uint64N(1 << random.IntN(40))),
		Annotations:     map[string]string{"a": text(400), `"resourceVersion":"7"`: "trap"},
		Labels:          map[string]string{"l": text(5)},
		Spec: corev1.PodSpec{
			NodeName:   text(10),
			Containers: []corev1.Container{{Name: "c", Image: text(30)}},
		},
	}
	p.Status.Message = text(1000)
	return p
}

func TestPack_keepsTheContent(t *testing.T) {
	original := samplePod(rand.New(rand.NewPCG(1, 2)))
	v := New(podKind(), original.DeepCopy())
	v.PrepareForPack()
	v.SetResourceVersion(7)
	v.Pack()
	if v.object.Load() != nil {
		t.Fatal("the decoded object was kept")
	}

	original.ResourceVersion = "7"
	if d := cmp.Diff(runtime.Object(original), v.Object()); d != "" {
		t.Errorf("object differs (-want +got):\n%s", d)
	}
	if got := v.Fields()["metadata.name"]; got != original.Name {
		t.Errorf("field metadata.name = %q", got)
	}

	copied := v.Copy().(*corev1.Pod)
	copied.Name = "changed"
	if v.Object().(*corev1.Pod).Name == "changed" {
		t.Error("changing the copy changed the version")
	}
}

func TestEnvelope_equalsTheSerializersOutput(t *testing.T) {
	for _, obj := range []runtime.Object{
		samplePod(rand.New(rand.NewPCG(3, 4))),
		&appsv1.Deployment{Name: "d"},
	} {
		gvk := kinds.ByObject(obj).GVK
		raw, err := encodeProtobuf(obj)
		if err != nil {
			t.Fatal(err)
		}
		// The last four bytes are the envelope's empty contentEncoding and
		// contentType.
		got := append(append(AppendEnvelopeHeader(nil, gvk, len(raw)), raw...), "\x1a\x00\x22\x00"...)

		typed := obj.DeepCopyObject()
		typed.GetObjectKind().SetGroupVersionKind(gvk)
		var want bytes.Buffer
		if err := protobuf.NewSerializer(kinds, kinds).Encode(typed, &want); err != nil {
			t.Fatal(err)
		}

		if !bytes.Equal(got, want.Bytes()) {
			t.Errorf("envelope of %s:\ngot  %q\nwant %q", gvk, got, want.Bytes())
		}
	}
}

func FuzzDecode(f *testing.F) {
	decoder := NewDecoder(kinds)
	raw, err := samplePod(rand.New(rand.NewPCG(1, 1))).Marshal()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(append(AppendEnvelopeHeader(nil, podKind().GVK, len(raw)), raw...), uint8(2))
	f.Add([]byte(`{"kind":"Pod","apiVersion":"v1","metadata":{"name":"a"}}`), uint8(0))
	f.Add([]byte("kind: Pod\napiVersion: v1\n"), uint8(1))

	types := []string{MediaJSON, MediaYAML, MediaProtobuf}
	f.Fuzz(func(t *testing.T, body []byte, kind uint8) {
		obj, err := decoder.Decode(body, types[int(kind)%len(types)], podKind().GVK,
			FieldValidation{Strict: kind > 100})
		if err == nil && kinds.ByObject(obj) == nil {
			t.Errorf("decoded %T of an unknown kind", obj)
		}
	})
}
