package dropin

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/writes"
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
