package redact_test

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/internal/display/redact"
)

// maskers holds each way in which a whole Secret is masked for output.
var maskers = map[string]func(map[string]any){
	"Secret": redact.Secret,
	"Marker": redact.NewMarker().Secret,
	"Pair, then Secret": func(secret map[string]any) {
		redact.Pair(secretWith("another"), secret)
		redact.Secret(secret)
	},
}

// isAccepted decodes and validates a Secret as the API server does.
func isAccepted(object map[string]any) bool {
	var secret corev1.Secret
	if runtime.DefaultUnstructuredConverter.FromUnstructured(object, &secret) != nil {
		return false
	}
	secret.Name = "s"
	return len(validation.ValidateObjectMeta(
		&secret.ObjectMeta, false, validation.NameIsDNSSubdomain, field.NewPath("metadata"))) == 0
}

func TestSecret_cannotBeAppliedOnceItIsMasked(t *testing.T) {
	for how, mask := range maskers {
		noted := func() map[string]any {
			return map[string]any{"annotations": map[string]any{"note": `{"a":1}`}}
		}
		for name, secret := range map[string]map[string]any{
			"a value":            secretWith("hunter22"),
			"an empty value":     secretWith(""),
			"only an annotation": {"metadata": noted()},
			"a null value":       {"metadata": noted(), "data": map[string]any{"v": nil}},
		} {
			if !isAccepted(secret) {
				t.Fatalf("%s is refused without a mask", name)
			}
			if mask(secret); isAccepted(secret) {
				t.Errorf("%s, %s: the server would accept %v", how, name, secret)
			}
		}
	}
}

func TestSecret_hidesAnnotationsThatNoSearchCouldMatch(t *testing.T) {
	for how, mask := range maskers {
		secret := withMetadata("1234", "annotations", map[string]any{
			"short": "1234", "rotated": "it was hunter22",
		})
		mask(secret)
		if got := fmt.Sprint(secret); strings.Contains(got, "1234") || strings.Contains(got, "hunter") {
			t.Errorf("%s shows %s", how, got)
		}
	}
}
