package harkcache

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/cache"
)

func TestStripsManagedFields_recognizesOnlyControllerRuntimesTransform(t *testing.T) {
	if !stripsManagedFields(cache.TransformStripManagedFields()) {
		t.Error("the transform is not recognized")
	}
	if stripsManagedFields(func(obj any) (any, error) { return cache.TransformStripManagedFields()(obj) }) {
		t.Error("a transform that calls it would be skipped")
	}
}
