package telemetry_test

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
)

func TestSecrets_withholdsTheTextIfASecretCannotBeDecoded(t *testing.T) {
	// The number is too large for an unstructured object.
	const raw = `{"metadata":{"name":"a"},"data":{"password":"aHVudGVyMg=="},"extra":1e999}`
	secret, err := wire.NewObject(wire.JSON, []byte(raw))
	if err != nil {
		t.Fatal(err)
	}

	var secrets telemetry.Secrets
	secrets.Add(&kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Secret")}, secret)
	if got := secrets.Hide(errors.New("hunter2 is wrong")).Error(); got != redact.Withheld {
		t.Errorf("got %q; want %q", got, redact.Withheld)
	}
}
