// Package wiretest provides a sample Pod and encoded objects, for tests of the
// code that reads and decodes what an API server sends.
package wiretest

import (
	"encoding/json"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// Message is a generated type of Kubernetes, which can encode itself as protobuf.
type Message interface{ Marshal() ([]byte, error) }

// Encode returns m in an encoding. An error ends the test.
func Encode(t testing.TB, encoding wire.Encoding, m Message) *wire.Object {
	t.Helper()
	raw, err := m.Marshal()
	if encoding == wire.JSON {
		raw, err = json.Marshal(m)
	}
	if err != nil {
		t.Fatal(err)
	}
	return NewObject(t, encoding, raw)
}

// NewObject is like [wire.NewObject], but an error ends the test.
func NewObject(t testing.TB, encoding wire.Encoding, raw []byte) *wire.Object {
	t.Helper()
	object, err := wire.NewObject(encoding, raw)
	if err != nil {
		t.Fatal(err)
	}
	return object
}

// Pod returns a small running Pod, as a server would have stored it.
func Pod(name, version string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "default", Name: name, UID: "uid-1", ResourceVersion: version,
		Labels: map[string]string{"app": name},
		ManagedFields: []metav1.ManagedFieldsEntry{{
			Manager: "kubectl", Operation: "Update", FieldsType: "FieldsV1",
			FieldsV1: metav1.NewFieldsV1(`{"f:metadata":{}}`),
		}},
		Spec: corev1.PodSpec{
			NodeName:   "node-1",
			Containers: []corev1.Container{{Name: "c", Image: "nginx:1.27"}},
		},
		Status: corev1.PodStatus{Phase: corev1.PodRunning},
	}
}

// EachEncoding runs a subtest for each encoding of Pod("a", "7").
func EachEncoding(t *testing.T, test func(t *testing.T, pod *wire.Object)) {
	for _, encoding := range []wire.Encoding{wire.Protobuf, wire.JSON} {
		t.Run(encoding.String(), func(t *testing.T) { test(t, Encode(t, encoding, Pod("a", "7"))) })
	}
}

// DecodedPod returns the Pod of [EachEncoding] after decoding, which sets its kind.
func DecodedPod() *corev1.Pod {
	pod := Pod("a", "7")
	pod.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}
	return pod
}
