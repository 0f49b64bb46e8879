package writes

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// This file reads from each sort of request which fields it sets.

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
	if w.patchType() == types.JSONPatchType {
		return fieldsOfJSONPatch(body), 0
	}
	body, _ = yaml.ToJSON(body) // an apply may be in YAML; after an error the next step fails
	if json.Unmarshal(body, &sent) != nil {
		return nil, 0
	}

	version, _, _ := unstructured.NestedString(sent, "metadata", "resourceVersion")
	basedOn, _ = strconv.ParseUint(version, 10, 64) // 0 after an error
	switch w.patchType() {
	case types.MergePatchType:
		markListsAsWhole(sent)
	case types.StrategicMergePatchType:
		resolveDirectives(sent)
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

// resolveDirectives translates the directives of a strategic merge patch, such as $patch.
// It returns the new form of value, and changes maps and lists in place.
func resolveDirectives(value any) any {
	switch value := value.(type) {
	case []any:
		for i, item := range value {
			value[i] = resolveDirectives(item)
			if _, replacesList := value[i].(whole); replacesList {
				return whole{}
			}
		}
	case map[string]any:
		switch value["$patch"] {
		case "replace":
			return whole{}
		case "delete":
			return removal{}
		}

		for name, field := range value {
			value[name] = resolveDirectives(field)
		}
		for name, field := range value {
			if list, deletes := strings.CutPrefix(name, "$deleteFromPrimitiveList/"); deletes {
				items, _ := value[list].([]any)
				deleted, _ := field.([]any)
				value[list] = append(items, slices.Repeat([]any{removal{}}, len(deleted))...)
			}
		}
	}
	return value
}

// pointerEscapes undoes the escapes of RFC 6901.
var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// fieldsOfJSONPatch returns the targets of the operations of RFC 6902. The index of an
// item is a name like any other.
func fieldsOfJSONPatch(body []byte) map[string]any {
	var operations []struct {
		Op   string `json:"op"`
		Path string `json:"path"`
		From string `json:"from"`
	}
	if json.Unmarshal(body, &operations) != nil {
		return nil
	}

	sent := map[string]any{}
	set := func(pointer string, value whole) {
		path := strings.Split(pointer, "/")[1:]
		for i := range path {
			path[i] = pointerEscapes.Replace(path[i])
		}
		if len(path) > 0 {
			setSent(sent, path, value)
		}
	}
	for _, operation := range operations {
		if operation.Op == "move" {
			set(operation.From, whole{addsOrRemoves: true})
		}
		if operation.Op != "test" {
			set(operation.Path, whole{addsOrRemoves: operation.Op != "replace"})
		}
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
