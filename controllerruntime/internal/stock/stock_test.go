package stock

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/cache"
)

func TestStripsManagedFields_recognizesOnlyControllerRuntimesTransform(t *testing.T) {
	if !StripsManagedFields(cache.TransformStripManagedFields()) {
		t.Error("the transform is not recognized")
	}
	if StripsManagedFields(func(obj any) (any, error) { return cache.TransformStripManagedFields()(obj) }) {
		t.Error("a transform that calls it would be skipped")
	}
}
