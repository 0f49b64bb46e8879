package dash

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/kube"
)

// authorOf returns the field manager that made changes, or "" if it is not known. writers are
// those of Cause.Writers. If there are several, the author is the one that owns the first
// changed field. A pod is bound to a node without an entry.
func authorOf(kind *kube.Kind, writers []metav1.ManagedFieldsEntry, changes []dashapi.FieldChange) string {
	if len(changes) > 0 && changes[0].Path == "spec.nodeName" && isPod(kind) {
		return ""
	}
	if len(writers) == 1 {
		return writers[0].Manager
	}
	for _, c := range changes {
		owner, longest := "", 0
		for _, w := range writers {
			switch length := ownedPrefixLen(w.FieldsV1, c.Path); {
			case length > longest:
				owner = w.Manager
				longest = length
			case length == longest && w.Manager != owner:
				owner = ""
			}
		}
		if owner != "" {
			return owner
		}
	}
	return ""
}

func isPod(kind *kube.Kind) bool { return kind.GVK.GroupKind() == schema.GroupKind{Kind: "Pod"} }

// ownedPrefixLen returns the length of the longest path that path has in common with one of the fields:
// that of the field, if path is inside of it, or that of path, if the field is inside of path.
func ownedPrefixLen(fields *metav1.FieldsV1, path string) (longest int) {
	if fields == nil {
		return 0
	}
	raw, err := fields.MarshalJSON()
	if err != nil {
		return 0
	}
	for _, field := range diff.Managed(raw) {
		if isSubpath(field, path) || isSubpath(path, field) {
			longest = max(longest, min(len(field), len(path)))
		}
	}
	return longest
}

// isSubpath reports whether path is outer or a part of it.
func isSubpath(path, outer string) bool {
	rest, ok := strings.CutPrefix(path, outer)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}
