package telemetry_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/wiretest"
	"github.com/gocampus/hark/internal/workqueue"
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

func TestSecrets_withholdsAnErrorThatIsTooLongToSearch(t *testing.T) {
	secret := &corev1.Secret{Data: map[string][]byte{"password": []byte("hunter22")}}
	secret.Name = "a"
	var secrets telemetry.Secrets
	secrets.Add(&kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Secret")},
		wiretest.Encode(t, wire.Protobuf, secret))

	ordinary := strings.Repeat(`spec.name: Invalid value: "a\\b"; `, 400)
	if got := secrets.Hide(errors.New(ordinary + "hunter22")).Error(); got != ordinary+redact.TextMask {
		t.Errorf("an error of %d bytes became %.100q", len(ordinary), got)
	}

	crafted := errors.New(strings.Repeat(`a\\\\%2525++&amp;amp;''''`, 4000) + "hunter22")
	var got string
	allocated := heaptest.Allocated(func() { got = secrets.Hide(crafted).Error() })
	if got != redact.Withheld || allocated > len(crafted.Error()) {
		t.Errorf("%d bytes are allocated for %.100q; want it withheld without a search", allocated, got)
	}
}

func TestSecrets_stillNameAPanicWhoseTextIsWithheld(t *testing.T) {
	const small = `{"metadata":{"name":"a"},"data":{"password":"aHVudGVyMg=="}}`
	large := strings.Replace(small, "aHVudGVyMg==", strings.Repeat("AAAA", 20_000), 1)
	undecodable := strings.Replace(small, `"data"`, `"extra":1e999,"data"`, 1)

	for name, test := range map[string]struct{ secret, panicValue string }{
		"long error":         {small, strings.Repeat("hunter2 ", 3000)},
		"large Secret":       {large, "hunter2"},
		"undecodable Secret": {undecodable, "hunter2"},
	} {
		t.Run(name, func(t *testing.T) {
			secret, err := wire.NewObject(wire.JSON, []byte(test.secret))
			if err != nil {
				t.Fatal(err)
			}
			var secrets telemetry.Secrets
			secrets.Add(&kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("Secret")}, secret)

			failure := fmt.Errorf("cleanup: %w", &workqueue.PanicError{Value: test.panicValue})
			want := "workqueue: the run panicked: " + redact.Withheld
			if got := secrets.Hide(failure).Error(); got != want {
				t.Errorf("got %.100q; want %q", got, want)
			}
		})
	}
}
