package harkinformers

import (
	"iter"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Kinds yields the resource and an example of each row of the table.
func Kinds() iter.Seq2[schema.GroupVersionResource, runtime.Object] {
	return func(yield func(schema.GroupVersionResource, runtime.Object) bool) {
		for _, k := range kinds {
			if !yield(k.resource, k.example) {
				return
			}
		}
	}
}
