package dash

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/kube"
)

// authorOf returns the field manager that made changes, or "" if it is not
// known. The candidates in writers come from Cause.Writers.
func authorOf(
	kind *kube.Kind, writers []metav1.ManagedFieldsEntry, changes []dashapi.FieldChange,
) string {
	// Binding a pod to a node leaves no entry in managedFields.
	if len(changes) > 0 && changes[0].Path == "spec.nodeName" && isPod(kind) {
		return ""
	}

	if len(writers) == 1 {
		return writers[0].Manager
	}

	// Among several candidates, the first changed field with a clear owner
	// decides. The most specific match wins, and a tie decides nothing.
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

// ownedPrefixLen measures how closely the best of fields matches path. A field
// matches if it contains path or lies within it, and the shorter of the two
// gives the length. For example, the field "spec.template" matches the path
// "spec.template.spec" with len("spec.template").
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
