package authorship

import (
	"iter"
	"reflect"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// write is what a successful request has done to one object.
type write struct {
	resource schema.GroupResource
	uid      string // "" if the response does not have it
	version  uint64 // 0 if the response does not have it
	// deletes is set for a deletion or eviction, and removes if the object is certainly gone.
	deletes, removes bool
	// patch is the body of a PATCH whose fields are those of the object, or nil.
	patch []byte
}

// writesOf iterates over the objects that a write has changed. w may be nil.
func writesOf(w *writes.Write) iter.Seq2[watch.Key, write] {
	return func(yield func(watch.Key, write) bool) {
		if w == nil {
			return
		}
		own := write{resource: w.Resource.GroupResource(), uid: w.UID, deletes: w.Deletes(), removes: w.Effect == writes.Removed}
		if !w.IsNoOp {
			own.version = w.Version
		}
		if w.Subresource != "scale" {
			own.patch = w.Patch
		}
		if w.Key.Name != "" && !yield(w.Key, own) {
			return
		}
		for _, item := range w.Items {
			own.uid = item.UID
			if !yield(item.Key, own) {
				return
			}
		}
	}
}

// matches reports whether an event of the write's object has its result.
func (w write) matches(e event) bool {
	object := e.Object()
	if object == nil || w.resource != e.kind.GVR.GroupResource() {
		return false
	}
	if w.uid != "" && w.uid != object.UID() {
		return false
	}
	if w.version != 0 && w.version == (*wire.Object)(object).Version().Number() {
		return true
	}
	if e.New == nil { // the end of a terminating object is the work of others
		return w.removes || w.deletes && !object.Deleting()
	}
	beginsDeletion := e.Old != nil && !e.Old.Deleting() && e.New.Deleting()
	return w.deletes && beginsDeletion
}

// changedItsFields reports false for a patch whose fields are the same before and after an event. A patch that
// changes nothing is answered with the newest version, which another writer has made.
func (w write) changedItsFields(kind *kube.Kind, e untyped.Event) bool {
	if w.patch == nil || e.Type != watch.EventModified {
		return true
	}
	var patch any
	var before, after unstructured.Unstructured
	if yaml.Unmarshal(w.patch, &patch) != nil {
		return true
	}
	if kind.Decode(e.Old, &before) != nil || kind.Decode(e.New, &after) != nil {
		return true
	}
	operations, isJSONPatch := patch.([]any)
	if !isJSONPatch {
		return mayHaveChanged(patch, before.Object, after.Object)
	}
	for _, operation := range operations {
		if mayHaveChanged(asMergePatch(operation, after.Object), before.Object, after.Object) {
			return true
		}
	}
	return false
}

// mayHaveChanged compares the fields of a merge patch or an applied object in two states. A list is one field.
func mayHaveChanged(patch, before, after any) bool {
	fields, isObject := patch.(map[string]any)
	if !isObject {
		isSet := patch != nil && !reflect.ValueOf(patch).IsZero()
		isHidden := isSet && after == nil // the cache has only the metadata
		return isHidden || !reflect.DeepEqual(before, after)
	}
	beforeFields, _ := before.(map[string]any)
	afterFields, _ := after.(map[string]any)
	for name, value := range fields {
		isDirective := strings.HasPrefix(name, "$") // of a strategic merge patch; it concerns the whole object
		if isDirective && !reflect.DeepEqual(before, after) {
			return true
		}
		if !isDirective && mayHaveChanged(value, beforeFields[name], afterFields[name]) {
			return true
		}
	}
	return false
}

// asMergePatch returns a merge patch for the field that an operation of a JSON patch (RFC 6902) concerns. A path
// into a list of the object stands for the whole list.
func asMergePatch(operation any, object map[string]any) map[string]any {
	fields, _ := operation.(map[string]any)
	pointer, _ := fields["path"].(string)
	patch := map[string]any{}
	if fields["op"] == "test" {
		return patch
	}
	unescape := strings.NewReplacer("~1", "/", "~0", "~")
	names := strings.Split(strings.TrimPrefix(pointer, "/"), "/")
	inner := patch
	for i, name := range names {
		name = unescape.Replace(name)
		if _, isList := object[name].([]any); isList || i == len(names)-1 {
			inner[name] = fields["op"] != "remove" // so mayHaveChanged compares the whole field
			break
		}
		next := map[string]any{}
		inner[name] = next
		inner = next
		object, _ = object[name].(map[string]any)
	}
	return patch
}
