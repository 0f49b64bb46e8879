package harkctrl_test

import (
	"testing"

	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/gocampus/hark/internal/dropin"
)

// TransformStripManagedFields has the name of controller-runtime's, but does more.
func TransformStripManagedFields() toolscache.TransformFunc {
	return func(any) (any, error) { return nil, nil }
}

func TestOnlyStripsManagedFields_recognizesControllerRuntime(t *testing.T) {
	if !dropin.OnlyStripsManagedFields(cache.TransformStripManagedFields()) {
		t.Error("controller-runtime's transform was not recognized where it is inlined")
	}
	for _, notInlined := range []func() toolscache.TransformFunc{cache.TransformStripManagedFields} {
		if !dropin.OnlyStripsManagedFields(notInlined()) {
			t.Error("controller-runtime's transform was not recognized")
		}
	}
	if dropin.OnlyStripsManagedFields(TransformStripManagedFields()) {
		t.Error("another function with the same name was taken for it")
	}
}
