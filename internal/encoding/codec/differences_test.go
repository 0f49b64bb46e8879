package codec_test

import (
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/support/podgen"
	"github.com/gocampus/hark/internal/testing/must"
)

var podType = reflect.TypeFor[corev1.Pod]()

func samplePod() *corev1.Pod {
	pod := podgen.Pod(1, podgen.Options{})
	pod.TypeMeta = metav1.TypeMeta{}
	return pod
}

func encodePod(pod *corev1.Pod, encoding wire.Encoding) *wire.Object {
	raw := must.Get(pod.Marshal())
	if encoding == wire.JSON {
		raw = must.Get(json.Marshal(pod))
	}
	return must.Get(wire.NewObject(encoding, raw))
}

// dropEqual removes from two trees what is equal in both.
func dropEqual(a, b map[string]any) {
	for name := range a {
		x, _ := a[name].(map[string]any)
		y, _ := b[name].(map[string]any)
		if reflect.DeepEqual(a[name], b[name]) {
			delete(a, name)
			delete(b, name)
		} else if x != nil && y != nil {
			dropEqual(x, y)
		}
	}
}

var podChanges = map[string]func(*corev1.Pod){
	"label":     func(p *corev1.Pod) { p.Labels["new"] = "yes" },
	"condition": func(p *corev1.Pod) { p.Status.Conditions[0].Reason += "x" },
	"no spec":   func(p *corev1.Pod) { p.Spec = corev1.PodSpec{} },
	"zero":      func(p *corev1.Pod) { p.Spec.ActiveDeadlineSeconds = new(int64) },
	"struct":    func(p *corev1.Pod) { p.Spec.OS = &corev1.PodOS{Name: corev1.Linux} },
	"finalizer": func(p *corev1.Pod) { p.Finalizers = append(p.Finalizers, "a.example/f") },
}

func TestDifferences_areThoseOfTheWholeObjects(t *testing.T) {
	for nameOfA, changeA := range podChanges {
		for nameOfB, changeB := range podChanges {
			a, b := samplePod(), samplePod()
			changeA(a)
			changeB(b)
			wantX := must.Get(runtime.DefaultUnstructuredConverter.ToUnstructured(a))
			wantY := must.Get(runtime.DefaultUnstructuredConverter.ToUnstructured(b))
			unstructured.RemoveNestedField(wantX, "metadata", "managedFields")
			unstructured.RemoveNestedField(wantY, "metadata", "managedFields")
			dropEqual(wantX, wantY)

			for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
				x, y, err := codec.Differences(podType, encodePod(a, wire.Protobuf), encodePod(b, encoding))
				dropEqual(x, y)
				if err != nil || !reflect.DeepEqual(x, wantX) || !reflect.DeepEqual(y, wantY) {
					t.Errorf("%s and %s in %v: got %v and %v, %v; want %v and %v", nameOfA, nameOfB, encoding, x, y, err, wantX, wantY)
				}
			}
		}
	}
}

// BenchmarkDifferences compares a cached pod with the response to a patch, beside the
// decoding of that response by a clientset.
func BenchmarkDifferences(b *testing.B) {
	for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
		raw := encodePod(samplePod(), encoding).AppendBytes(nil)
		b.Run(encoding.String()+"/decode", func(b *testing.B) {
			for b.Loop() {
				if pod := new(corev1.Pod); encoding == wire.JSON {
					_ = json.Unmarshal(raw, pod)
				} else {
					_ = pod.Unmarshal(raw)
				}
			}
		})

		for _, name := range []string{"label", "condition"} {
			pod := samplePod()
			podChanges[name](pod)
			cached, response := encodePod(samplePod(), wire.Protobuf), encodePod(pod, encoding)
			b.Run(encoding.String()+"/"+name, func(b *testing.B) {
				for b.Loop() {
					if _, _, err := codec.Differences(podType, cached, response); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// keeper keeps the input of its UnmarshalJSON, which apimachinery's decoder tolerates.
type keeper struct{ raw []byte }

func (k *keeper) UnmarshalJSON(raw []byte) error {
	k.raw = raw
	return nil
}

func TestDecode_letsAFieldKeepItsInput(t *testing.T) {
	type holder struct {
		Spec keeper `json:"spec"`
	}
	decode := func(name string) *holder {
		raw := `{"metadata":{"name":"x"},"spec":"` + name + `"}`
		return must.Get(codec.As[holder](must.Get(wire.NewObject(wire.JSON, []byte(raw)))))
	}

	if a, b := decode("a"), decode("b"); string(a.Spec.raw) != `"a"` || string(b.Spec.raw) != `"b"` {
		t.Errorf("got %s and %s; want a and b", a.Spec.raw, b.Spec.raw)
	}
}
