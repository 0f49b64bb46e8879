package dropin

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/kube"
)

func TestHasSecrets_followsTheResourceIfTheExampleHasNoKind(t *testing.T) {
	for resource, want := range map[schema.GroupResource]bool{
		{Resource: "secrets"}:                       true,
		{Resource: "configmaps"}:                    false,
		{Group: "example.com", Resource: "secrets"}: false,
	} {
		i := New(Direct{}, &metav1.PartialObjectMetadata{}, 0, nil)
		i.setSelection(writes.Collection{Resource: resource.WithVersion("v1")})
		if got := i.hasSecrets(); got != want {
			t.Errorf("%s: got %t; want %t", resource, got, want)
		}
	}
}

func TestEncoder_keepsNoContentForAnInformerOfMetadata(t *testing.T) {
	const password = "a password"
	secret := &corev1.Secret{Name: "a", ResourceVersion: "1", Data: map[string][]byte{"key": []byte(password)}}
	secrets := kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Secret")}
	want := &metav1.PartialObjectMetadata{APIVersion: "v1", Kind: "Secret", ObjectMeta: secret.ObjectMeta}

	for name, sent := range map[string]wiretest.Message{"an event": want, "the response to a write": secret} {
		i := New(Direct{Kind: secrets}, &metav1.PartialObjectMetadata{}, 0, nil)
		stored := must.Get(i.toStored(i.source.decode(wiretest.Encode(t, wire.Protobuf, sent))))

		if bytes.Contains(stored.AppendBytes(nil), []byte(password)) {
			t.Errorf("after %s, the store has the password", name)
		}
		if diff := cmp.Diff(i.encoder.valueOf(stored), want); diff != "" {
			t.Errorf("after %s (-got +want):\n%s", name, diff)
		}
	}
}

func TestEncoder_keepsTheKindThatATransformGivesToMetadata(t *testing.T) {
	secrets := kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Secret")}
	sent := &metav1.PartialObjectMetadata{Name: "a", ResourceVersion: "1"}

	for _, want := range []metav1.TypeMeta{{}, {Kind: "Secret"}, {APIVersion: "v1", Kind: "Secret"}} {
		i := New(Direct{Kind: secrets}, &metav1.PartialObjectMetadata{}, 0, nil)
		err := i.SetTransform(func(object any) (any, error) {
			object.(*metav1.PartialObjectMetadata).TypeMeta = want
			return object, nil
		})
		if err != nil {
			t.Fatal(err)
		}

		stored := must.Get(i.toStored(i.source.decode(wiretest.Encode(t, wire.Protobuf, sent))))
		if got := i.encoder.valueOf(stored).(*metav1.PartialObjectMetadata).TypeMeta; got != want {
			t.Errorf("the transform has set %+v, but the stored object has %+v", want, got)
		}
	}
}
