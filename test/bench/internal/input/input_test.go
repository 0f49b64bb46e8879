package input

import (
	"strconv"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

func decode(t *testing.T, kind kube.Kind, raw []byte) metav1.Object {
	t.Helper()
	var pod corev1.Pod
	widget := &unstructured.Unstructured{}
	if kind == Pods {
		if err := pod.Unmarshal(raw); err != nil {
			t.Fatal(err)
		}
		return &pod
	}
	if err := widget.UnmarshalJSON(raw); err != nil {
		t.Fatal(err)
	}
	return widget
}

func TestObject_changesVersionAndAnnotation(t *testing.T) {
	const objects = 2000
	for _, kind := range []kube.Kind{Pods, Widgets} {
		set, err := New(kind, objects)
		if err != nil {
			t.Fatal(err)
		}
		names, owners := map[watch.Key]bool{}, map[string]int{}
		for n := range objects {
			first, later := set.Object(n, FirstVersion+n), set.Object(n, 2*FirstVersion+n)
			if len(first) != len(later) || len(first) < 5500 || len(first) > 14_000 {
				t.Fatalf("%s %d has %d bytes, and later %d", kind.Singular, n, len(first), len(later))
			}
			want, got := decode(t, kind, first), decode(t, kind, later)
			version := strconv.Itoa(2*FirstVersion + n)
			want.SetResourceVersion(version)
			annotations := want.GetAnnotations()
			annotations[change] = version
			want.SetAnnotations(annotations)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Fatalf("%s %d differs between versions (-want +got):\n%s", kind.Singular, n, diff)
			}
			if k := (watch.Key{Namespace: got.GetNamespace(), Name: got.GetName()}); k != set.Key(n) || names[k] {
				t.Fatalf("%s %d is %s; want %s, once", kind.Singular, n, k, set.Key(n))
			}
			names[set.Key(n)] = true
			owners[string(got.GetOwnerReferences()[0].UID)]++
		}
		if len(owners) != objects/50 {
			t.Errorf("%d %s have %d owners; want 50 each", objects, kind.GVR.Resource, len(owners))
		}
	}
}
