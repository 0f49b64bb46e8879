package decoded

import (
	"encoding/json"
	"testing"

	"github.com/gocampus/hark/kube"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/wire"
)

var (
	podKind        = kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Pod")}
	deploymentKind = kube.Kind{GVK: appsv1.SchemeGroupVersion.WithKind("Deployment")}
	widgetKind     = kube.Kind{
		GVK: schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"},
	}
)

func pod(name, version string) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:       "default",
			Name:            name,
			ResourceVersion: version,
			Labels:          map[string]string{"app": name},
		},
		Spec: corev1.PodSpec{NodeName: "node-1"},
	}
}

// object returns an encoded object.
func object(t testing.TB, encoding wire.Encoding, o interface{ Marshal() ([]byte, error) }) *wire.Object {
	t.Helper()
	raw, err := o.Marshal()
	if encoding == wire.JSON {
		raw, err = json.Marshal(o)
	}
	if err != nil {
		t.Fatal(err)
	}
	return keep(t, encoding, raw)
}

func keep(t testing.TB, encoding wire.Encoding, raw []byte) *wire.Object {
	t.Helper()
	kept, err := wire.NewObject(encoding, raw)
	if err != nil {
		t.Fatal(err)
	}
	return kept
}

// inBoth runs a test on a pod in each encoding.
func inBoth(t *testing.T, f func(t *testing.T, pod *wire.Object)) {
	for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
		t.Run(encoding.String(), func(t *testing.T) { f(t, object(t, encoding, pod("a", "7"))) })
	}
}

// wantPod is the pod of inBoth after decoding.
func wantPod() *corev1.Pod {
	want := pod("a", "7")
	want.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}
	return want
}
