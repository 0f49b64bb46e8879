package codec

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"weak"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiruntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/wiretest"
)

// podReader reads a list of pods.
func podReader(t testing.TB, pods ...*corev1.Pod) *wire.ListReader {
	t.Helper()
	list := &corev1.PodList{}
	for _, p := range pods {
		list.Items = append(list.Items, *p)
	}
	raw, err := list.Marshal()
	if err != nil {
		t.Fatal(err)
	}

	envelope, err := (&apiruntime.Unknown{
		APIVersion: "v1", Kind: "PodList",
		Raw: raw,
	}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return wire.NewListReader(bytes.NewReader(append([]byte("k8s\x00"), envelope...)),
		wire.Protobuf, wire.Options{KeepManagedFields: true})
}

// keptPods returns the pods in three forms: made by NewObject, cloned from a
// reader, and compacted.
func keptPods(t testing.TB, pods ...*corev1.Pod) (whole, cloned, compact []*wire.Object) {
	t.Helper()
	for _, p := range pods {
		whole = append(whole, wiretest.Encode(t, wire.Protobuf, p))
	}

	r := podReader(t, pods...)
	var compactor wire.Compactor
	for range pods {
		o, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		cloned = append(cloned, o.Clone())
		compactor.Compact(o, nil) // the compactor needs some pods to find their common bytes
	}

	for _, o := range cloned {
		smaller := compactor.Compact(o, nil)
		compact = append(compact, smaller)
	}
	return whole, cloned, compact
}

// manyPods returns 60 similar pods of different sizes.
func manyPods() []*corev1.Pod {
	var pods []*corev1.Pod
	for i := range 60 {
		p := wiretest.Pod(fmt.Sprint("web-", i), fmt.Sprint(i))
		p.OwnerReferences = []metav1.OwnerReference{
			{Kind: "ReplicaSet", Name: "web", UID: "u", Controller: new(true)},
		}
		p.Annotations = map[string]string{"padding": strings.Repeat("x", 2000+i*32)}
		p.Status.Message = strings.Repeat("y", i)
		pods = append(pods, p)
	}
	return pods
}

func TestAs_decodesEachFormOfAStoredObject(t *testing.T) {
	pods := manyPods()
	whole, cloned, compact := keptPods(t, pods...)
	for form, objects := range map[string][]*wire.Object{"whole": whole, "cloned": cloned, "compact": compact} {
		for i, o := range objects {
			got, err := As[corev1.Pod](o)
			if err != nil {
				t.Fatal(err)
			}
			want := pods[i].DeepCopy()
			want.TypeMeta = wiretest.DecodedPod().TypeMeta

			// Decoding another pod reuses the buffers, which must not change got.
			for range 3 {
				if _, err := As[corev1.Pod](objects[(i+1)%len(objects)]); err != nil {
					t.Fatal(err)
				}
			}
			if diff := cmp.Diff(got, want); diff != "" {
				t.Fatalf("%s, pod %d (-got +want):\n%s", form, i, diff)
			}
		}
	}
}

func TestAs_keepsNoBytesOfTheObjectAlive(t *testing.T) {
	raw := wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7")).AppendBytes(nil)
	watched := weak.Make(&raw[0])
	o, err := wire.NewObject(wire.Protobuf, raw)
	if err != nil {
		t.Fatal(err)
	}

	// The key and the decoded pod stay in use, so neither may point into the
	// bytes.
	k := o.Key()
	p, err := As[corev1.Pod](o)
	heaptest.CollectUntil(t, "the bytes", func() bool { return watched.Value() == nil })
	if err != nil || p.Name != k.Name {
		t.Errorf("As = %v, %v; want %s", p, err, k)
	}
}

// A reader reuses its memory for the next object, which must not change the
// pods that were decoded before.
func TestAs_ofABorrowedObjectStaysValid(t *testing.T) {
	pods := manyPods()
	r := podReader(t, pods...)

	var decoded []*corev1.Pod
	for range pods {
		next, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		o := next
		own, err := As[corev1.Pod](o)
		if err != nil {
			t.Fatal(err)
		}
		decoded = append(decoded, own)
	}

	for i, want := range pods {
		want.TypeMeta = wiretest.DecodedPod().TypeMeta
		if diff := cmp.Diff(decoded[i], want); diff != "" {
			t.Fatalf("As (-got +want):\n%s", diff)
		}
	}
}

func TestDecode_refusesProtobufForTypesWithoutGeneratedCode(t *testing.T) {
	type ownPod corev1.Pod
	for _, into := range []any{
		new(struct{ metav1.ObjectMeta }),
		new(struct{ metav1.TypeMeta }),
		new(struct{ corev1.Pod }),
		new(struct{ *corev1.Pod }),
		new(struct{ metav1.PartialObjectMetadata }),
		new(ownPod),
		new(metav1.ObjectMeta),
		new(corev1.PodSpec),
		new(map[string]any),
	} {
		err := Decode(podKind, wiretest.Encode(t, wire.Protobuf, wiretest.Pod("a", "7")), into)
		if err == nil || !strings.Contains(err.Error(), "only from JSON") {
			t.Errorf("%T: %v; want an error that names the option", into, err)
		}
	}
}

func TestDecode_acceptsProtobufForAllBuiltInKinds(t *testing.T) {
	for gvk, goType := range scheme.Scheme.AllKnownTypes() {
		if _, isObject := goType.FieldByName("ObjectMeta"); isObject &&
			strings.HasPrefix(goType.PkgPath(), "k8s.io/api/") && !protobuf.PlanFor(goType).IsObject() {
			t.Errorf("%s is read in JSON", gvk)
		}
	}
}
