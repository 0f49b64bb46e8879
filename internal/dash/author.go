package dash

import (
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
)

// This file finds out who has made a change of an object. A watch event does
// not say so, but the object's metadata.managedFields list its field managers,
// such as "kubectl-edit" or "kubelet". telemetry.Cause.Writers narrows these
// down to the candidates, and authorOf picks the author among them.

// writerCounts counts the changes of the last minute by their author, which is
// the field manager that made them. The overview uses it to show who causes the
// load. The zero value is ready to use. It is safe for concurrent use.
type writerCounts struct {
	changes recentSums

	// mu guards the state of the sampling, which exactChanges explains.
	mu sync.Mutex
	// stepStart is when the current step began. The sampling starts afresh in
	// each step, which lasts for sampleInterval.
	stepStart time.Time
	// seen is the number of changes since stepStart, whether decoded or not.
	seen int
	// lastSampled is the time of the last change whose weight was above 1.
	lastSampled time.Time
}

// exactChanges is the number of changes in each step that are all counted
// exactly. Finding the author of a change requires decoding the object, which
// is too slow to do for every event of a busy informer. So of the next 50
// changes, one in two is decoded and counts twice, then one in three, and so
// on. That way, 100,000 changes in a step cost about 400 decodings.
const exactChanges = 50

// count is called by the Changed hook. It attributes a change to its author,
// unless the sampling skips it. Earlier changes that were merged into this one
// are attributed to the same author.
func (w *writerCounts) count(change telemetry.Cause) {
	now := time.Now()
	if weight := w.nextWeight(now); rand.N(weight) == 0 {
		w.changes.add(now, keptName(writerOf(change)), float64(weight*(1+change.Merged)))
	}
}

// nextWeight counts a change as seen, and returns its weight n. The caller
// decodes the change with a probability of 1/n, and then counts it n times.
func (w *writerCounts) nextWeight(now time.Time) int {
	w.mu.Lock()
	defer w.mu.Unlock()

	if now.Sub(w.stepStart) >= sampleInterval {
		w.stepStart = now
		w.seen = 0
	}

	weight := 1 + w.seen/exactChanges
	w.seen++
	if weight > 1 {
		w.lastSampled = now
	}
	return weight
}

// isSampled reports whether the counts of the last minute are estimates.
func (w *writerCounts) isSampled(now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return now.Sub(w.lastSampled) < recentWindow
}

// writerOf returns the field manager that made a change, or "" if it is not known.
//
// It runs in the event handler, where the changes of all namespaces wait for it.
// So it neither compares nor redacts the objects, and leaves it open which of
// several candidates has made the change.
func writerOf(change telemetry.Cause) string {
	// A likely writer is good enough for statistics. But the binding of a pod has
	// none: see authorOf.
	writers, certain := change.Writers()
	if !certain && isBinding(change) {
		return ""
	}
	return authorOf(change.Kind, writers, nil)
}

// isBinding reports whether a change has bound a pod to a node.
func isBinding(change telemetry.Cause) bool {
	if change.Old == nil || change.New == nil || !isPod(change.Kind) {
		return false
	}
	return nodeOf(change.Old) == "" && nodeOf(change.New) != ""
}

// nodeOf returns the node of a pod, or "" if it has none or cannot be decoded.
func nodeOf(object *wire.Object) string {
	// codec would convert a flat object by way of JSON, which is much slower.
	if object.Encoding() == wire.Flat {
		if pod, ok := flat.Value(object).(*corev1.Pod); ok {
			return pod.Spec.NodeName
		}
	}

	pod, err := codec.As[corev1.Pod](object)
	if err != nil {
		return ""
	}
	return pod.Spec.NodeName
}

// authorOf returns the field manager that made a change, or "" if it is not
// known. writers holds the candidates, which come from Cause.Writers. changes
// holds the changed fields, the most telling first, and may be empty.
func authorOf(
	kind *kube.Kind, writers []metav1.ManagedFieldsEntry, changes []dashapi.FieldChange,
) string {
	// Binding a pod to a node leaves no entry in managedFields. The candidate
	// would then be whoever wrote before the scheduler.
	if len(changes) > 0 && changes[0].Path == "spec.nodeName" && isPod(kind) {
		return ""
	}

	if manager := soleManager(writers); manager != "" {
		return manager
	}
	if len(changes) == 0 {
		return ""
	}

	// Among several candidates, the first changed field with a clear owner
	// decides.
	owned := ownedFields(writers)
	for _, c := range changes {
		owner := fieldOwner(owned, c.Path)
		if owner != "" {
			return owner
		}
	}
	return ""
}

// soleManager returns the manager to which all entries belong, or "" if they have
// several. A manager has one entry for each subresource that it writes.
func soleManager(writers []metav1.ManagedFieldsEntry) (manager string) {
	for i, w := range writers {
		if i > 0 && w.Manager != manager {
			return ""
		}
		manager = w.Manager
	}
	return manager
}

// maxSearchedFields limits the bytes of the field sets in which the owner of a
// field is looked for. A client may send its own managedFields, of any size.
const maxSearchedFields = 16 << 10

// ownedFields returns the paths of the fields that each manager owns. It returns
// nil if the sets exceed maxSearchedFields, because a set that is left out might
// hold the closest match.
func ownedFields(writers []metav1.ManagedFieldsEntry) map[string][]string {
	owned := map[string][]string{}
	size := 0
	for _, w := range writers {
		if w.FieldsV1 == nil {
			continue
		}
		size += len(w.FieldsV1.GetRawBytes())
		if size > maxSearchedFields {
			return nil
		}

		set, _ := w.FieldsV1.MarshalJSON() // an invalid set has no fields
		owned[w.Manager] = append(owned[w.Manager], diff.Managed(set)...)
	}
	return owned
}

// fieldOwner returns the manager whose fields match path most closely. It
// returns "" if no manager's fields match, or if two managers match equally
// well. owned comes from ownedFields.
func fieldOwner(owned map[string][]string, path string) string {
	owner, longest := "", 0
	for manager, fields := range owned {
		switch length := ownedPrefixLen(fields, path); {
		case length > longest:
			owner = manager
			longest = length
		case length == longest:
			owner = ""
		}
	}
	return owner
}

// isPod reports whether a kind is the Pod of the core group.
func isPod(kind *kube.Kind) bool { return kind.GVK.GroupKind() == schema.GroupKind{Kind: "Pod"} }

// ownedPrefixLen measures how closely the fields of one manager match path. A
// field matches if it contains path or lies within it, and the length of the
// match is that of the shorter of the two. For example, the field
// "spec.template" matches the path "spec.template.spec" with
// len("spec.template"). The result is the longest match, or 0 if there is none.
func ownedPrefixLen(fields []string, path string) (longest int) {
	for _, field := range fields {
		if isSubpath(field, path) || isSubpath(path, field) {
			longest = max(longest, min(len(field), len(path)))
		}
	}
	return longest
}

// isSubpath reports whether path is outer itself, or names a field or a list
// element within outer.
func isSubpath(path, outer string) bool {
	rest, ok := strings.CutPrefix(path, outer)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}
