package writes

import (
	"net/http"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file tells whether a response shows more than its own write. The version in
// the request answers that if there is one. Otherwise the differences between the
// cached object and the response are compared with what the request has set.

// OthersVersion returns the version that a cache must reach to have each change by
// another writer that Object shows. It returns 0 if Object shows none that cached lacks.
// In doubt a change counts as another writer's, as those of a webhook do.
//
// cached may be nil. differences is called only if the versions do not decide. It
// returns cached and Object in the form of JSON, and may leave out what is equal.
func (w *Write) OthersVersion(
	cached *wire.Object, differences func() (before, after map[string]any, err error),
) uint64 {
	var cachedVersion uint64
	if cached != nil {
		cachedVersion = cached.Version().Number()
	}
	if w.hasCreated || cachedVersion >= w.Version {
		return 0
	}

	// The server has applied the request to exactly the version that it names.
	sent, basedOn := w.sentFields()
	switch {
	case basedOn > cachedVersion:
		return basedOn
	case basedOn != 0:
		return 0
	case cached == nil:
		return w.Version
	}

	before, after, err := differences()
	if err != nil {
		return w.Version
	}

	// Any write changes these.
	for _, name := range []string{"resourceVersion", "generation", "managedFields"} {
		unstructured.RemoveNestedField(before, "metadata", name)
		unstructured.RemoveNestedField(after, "metadata", name)
	}
	if w.Method == http.MethodPut {
		sent = w.replacedFields(before, after)
	}
	isExplained := request{}.explains(sent, before, after) ||
		(w.isOnlyRemover(cached) && request{removesUnsent: true}.explains(sent, before, after))
	if isExplained {
		return 0
	}
	return w.Version
}

// MaySetLabels reports whether the request is an update, or a patch of labels.
func (w *Write) MaySetLabels() bool {
	if w.Method != http.MethodPatch {
		return w.Method == http.MethodPut && w.Subresource == ""
	}
	sent, _ := w.sentFields()
	metadata, _ := sent["metadata"].(map[string]any)
	_, setsLabels := metadata["labels"]
	return setsLabels
}

// isOnlyRemover reports whether the write is an apply, which removes the fields that it no
// longer sets, and no other manager has lost a field since cached.
func (w *Write) isOnlyRemover(cached *wire.Object) bool {
	if w.patchType() != types.ApplyPatchType {
		return false
	}

	manager := w.sent.URL.Query().Get("fieldManager")
	ofOthers := func(object *wire.Object) (entries []metav1.ManagedFieldsEntry, isKnown bool) {
		var partial metav1.PartialObjectMetadata
		err := unmarshal(object.Encoding(), object.AppendBytes(nil), &partial)
		isKnown = err == nil && len(partial.ManagedFields) > 0
		return slices.DeleteFunc(partial.ManagedFields, func(e metav1.ManagedFieldsEntry) bool {
			return e.Manager == manager && e.Operation == metav1.ManagedFieldsOperationApply
		}), isKnown
	}

	before, wasKnown := ofOthers(cached)
	after, isKnown := ofOthers(w.Object)
	return wasKnown && isKnown && slices.EqualFunc(before, after, func(a, b metav1.ManagedFieldsEntry) bool {
		return a.Manager == b.Manager && reflect.DeepEqual(a.FieldsV1, b.FieldsV1)
	})
}

func (w *Write) patchType() types.PatchType {
	return types.PatchType(w.sent.Header.Get("Content-Type"))
}
