package authorship

import (
	"iter"
	"net/http"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/yaml"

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
	// patch has the fields that the request can change. It is nil if the version alone proves a change.
	patch []byte
	// keepsStatus is set for an update without a resourceVersion. It can change all other fields.
	keepsStatus bool
}

// These patches name the fields that other requests can change. Their values have no meaning but for mayHaveChanged.
const (
	statusFields   = `{"status":true}`
	scaleFields    = `{"spec":{"replicas":true}}`
	deletionFields = `{"metadata":{"deletionTimestamp":null}}`
)

// newWrite returns what a request has done. The server answers a request that changes nothing with the newest
// version, which another writer has made. So newWrite also notes how to tell that case.
func newWrite(w *writes.Write) write {
	own := write{resource: w.Resource.GroupResource(), uid: w.UID, deletes: w.Deletes(), removes: w.Effect == writes.Removed}
	if !w.IsNoOp {
		own.version = w.Version
	}
	var sentVersion uint64
	if w.Method == http.MethodPut {
		sentVersion = w.SentVersion()
	}
	switch {
	case own.deletes:
		own.patch = []byte(deletionFields)
	case w.Method == http.MethodPost:
	case sentVersion != 0:
		if sentVersion == w.Version {
			own.version = 0
		}
	case w.Subresource == "scale":
		own.patch = []byte(scaleFields)
	case w.Method == http.MethodPatch:
		own.patch = w.Body
	case w.Subresource == "status":
		own.patch = []byte(statusFields)
	case w.Subresource == "":
		own.keepsStatus = true
	}
	return own
}

// writesOf iterates over the objects that a write has changed. w may be nil.
func writesOf(w *writes.Write) iter.Seq2[watch.Key, write] {
	return func(yield func(watch.Key, write) bool) {
		if w == nil {
			return
		}
		own := newWrite(w)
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

// announcesRemoval reports whether the request behind the event goes on to remove the object. The server marks a
// Pod as terminating first, also if nothing holds it.
func (e event) announcesRemoval() bool {
	var metadata metav1.PartialObjectMetadata
	if e.New == nil || e.kind.Decode(e.New, &metadata) != nil {
		return false
	}
	grace := metadata.DeletionGracePeriodSeconds
	hasNoGrace := grace != nil && *grace == 0
	return hasNoGrace && len(metadata.Finalizers) == 0
}

// isProved reports whether the version alone shows that the write has made a change.
func (w write) isProved() bool { return w.patch == nil && !w.keepsStatus }

// needsStates reports whether only whole states show that the write has made a change. Metadata shows a deletion.
func (w write) needsStates() bool {
	if w.deletes || w.removes {
		return false
	}
	return !w.isProved()
}

// changedItsFields compares the state that has the write's version with the one before. It reports false if they
// show that the write has changed nothing.
func (w write) changedItsFields(kind *kube.Kind, old, new *watch.Object) bool {
	before, errBefore := contentOf(kind, old)
	after, errAfter := contentOf(kind, new)
	if errBefore != nil || errAfter != nil {
		return true
	}
	if !w.deletes && reflect.DeepEqual(before, after) { // a server may change only managedFields, again and again
		return true
	}
	if w.keepsStatus {
		return reflect.DeepEqual(before["status"], after["status"])
	}
	var patch any
	if yaml.Unmarshal(w.patch, &patch) != nil {
		return true
	}
	operations, isJSONPatch := patch.([]any)
	if !isJSONPatch {
		return mayHaveChanged(patch, before, after)
	}
	for _, operation := range operations {
		if mayHaveChanged(asMergePatch(operation, after), before, after) {
			return true
		}
	}
	return false
}

// contentOf returns the fields of a state, without those that the server changes in any write.
func contentOf(kind *kube.Kind, state *watch.Object) (map[string]any, error) {
	var object unstructured.Unstructured
	if err := kind.Decode(state, &object); err != nil {
		return nil, err
	}
	object.SetResourceVersion("")
	object.SetManagedFields(nil)
	return object.Object, nil
}

// mayHaveChanged compares the fields of a merge patch or an applied object in two states.
func mayHaveChanged(patch, before, after any) bool {
	elements, _ := patch.([]any)
	isMerged := len(elements) > 0 && !contains(patch, after)
	if isMerged && contains(before, patch) { // the other elements may be those of other writers
		return false
	}
	fields, isObject := patch.(map[string]any)
	if !isObject {
		return !reflect.DeepEqual(before, after)
	}
	beforeFields, _ := before.(map[string]any)
	afterFields, _ := after.(map[string]any)
	for name, value := range fields {
		if strings.HasPrefix(name, "$setElementOrder/") { // it comes with each list of a computed patch
			continue
		}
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

// contains reports whether a value has all fields and list elements of a patch. A missing field counts as zero.
func contains(value, patch any) bool {
	switch patch := patch.(type) {
	case map[string]any:
		fields, _ := value.(map[string]any)
		for name, wanted := range patch {
			if !contains(fields[name], wanted) {
				return false
			}
		}
		return true
	case []any:
		elements, _ := value.([]any)
		for _, wanted := range patch {
			if !slices.ContainsFunc(elements, func(element any) bool { return contains(element, wanted) }) {
				return false
			}
		}
		return true
	}
	return value == patch || value == nil && reflect.ValueOf(patch).IsZero()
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
