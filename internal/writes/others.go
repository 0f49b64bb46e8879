package writes

import (
	"net/http"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"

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
	if explains(sent, before, after) {
		return 0
	}
	return w.Version
}

// sentFields returns the fields that a deletion or patch sets, as explains expects them,
// and the version that the request names, or 0. It leaves out what it cannot read.
func (w *Write) sentFields() (sent map[string]any, basedOn uint64) {
	switch {
	case w.Method == http.MethodPut:
		return nil, sentVersion(w.sent)
	case w.Deletes():
		return map[string]any{"metadata": map[string]any{
			"deletionTimestamp":          whole{},
			"deletionGracePeriodSeconds": whole{},
			"finalizers":                 []any{metav1.FinalizerOrphanDependents, metav1.FinalizerDeleteDependents},
		}}, 0
	}

	body, _ := requestBody(w.sent)
	patchType := types.PatchType(w.sent.Header.Get("Content-Type"))
	if patchType == types.JSONPatchType {
		return fieldsOfJSONPatch(body), 0
	}
	if json.Unmarshal(body, &sent) != nil {
		return nil, 0
	}

	version, _, _ := unstructured.NestedString(sent, "metadata", "resourceVersion")
	basedOn, _ = strconv.ParseUint(version, 10, 64) // 0 after an error
	if patchType == types.MergePatchType {
		markListsAsWhole(sent)
	}

	// The server stores the stringData of a Secret under data.
	if text, ok := sent["stringData"].(map[string]any); ok && w.Resource.Resource == "secrets" {
		for name := range text {
			setSent(sent, []string{"data", name}, whole{})
		}
	}
	return sent, basedOn
}

// replacedFields returns the top-level fields that an update replaces. That is the status
// for the subresource of that name, and everything else for the object itself.
func (w *Write) replacedFields(states ...map[string]any) map[string]any {
	replaced := map[string]any{}
	for _, state := range states {
		for name := range state {
			if name == w.Subresource || (w.Subresource == "" && name != "status") {
				replaced[name] = whole{}
			}
		}
	}
	return replaced
}

// markListsAsWhole prepares a JSON merge patch, which never merges a list.
func markListsAsWhole(patch map[string]any) {
	for name, value := range patch {
		switch value := value.(type) {
		case []any:
			patch[name] = whole{}
		case map[string]any:
			markListsAsWhole(value)
		}
	}
}

// pointerEscapes undoes the escapes of RFC 6901.
var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// fieldsOfJSONPatch returns the targets of the operations of RFC 6902. The index of an
// item is a name like any other.
func fieldsOfJSONPatch(body []byte) map[string]any {
	var operations []struct {
		Op   string `json:"op"`
		Path string `json:"path"`
	}
	if json.Unmarshal(body, &operations) != nil {
		return nil
	}

	sent := map[string]any{}
	for _, operation := range operations {
		pointer, isValid := strings.CutPrefix(operation.Path, "/")
		if !isValid || operation.Op == "test" {
			continue
		}

		path := strings.Split(pointer, "/")
		for i := range path {
			path[i] = pointerEscapes.Replace(path[i])
		}
		setSent(sent, path, whole{addsOrRemoves: operation.Op == "add" || operation.Op == "remove"})
	}
	return sent
}

// setSent adds a field, unless one of its parents is set as a whole.
func setSent(sent map[string]any, path []string, value whole) {
	for _, name := range path[:len(path)-1] {
		if _, exists := sent[name]; !exists {
			sent[name] = map[string]any{}
		}
		inner, isMap := sent[name].(map[string]any)
		if !isMap {
			return
		}
		sent = inner
	}
	sent[path[len(path)-1]] = value
}
