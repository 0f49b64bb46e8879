package dash

import (
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/display/diff"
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
		w.changes.add(now, writerOf(change), float64(weight*(1+change.Merged)))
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
func writerOf(change telemetry.Cause) string {
	// A likely writer is good enough for statistics, so it need not be certain.
	writers, _ := change.Writers()

	// Comparing the versions decodes both in full. authorOf needs the result only
	// to choose among several writers, and to recognize the binding of a pod.
	var fields []dashapi.FieldChange
	needsFields := len(writers) > 1 || isPod(change.Kind)
	if needsFields && change.Old != nil && change.New != nil {
		fields = diffVersions(change.Kind, change.Old, change.New)
	}

	// Copy the name, so that it does not keep the object in memory.
	return strings.Clone(authorOf(change.Kind, writers, fields))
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

	if len(writers) == 1 {
		return writers[0].Manager
	}

	// Among several candidates, the first changed field with a clear owner
	// decides.
	for _, c := range changes {
		owner := fieldOwner(writers, c.Path)
		if owner != "" {
			return owner
		}
	}
	return ""
}

// fieldOwner returns the manager whose fields match path most closely. It
// returns "" if no manager's fields match, or if two managers match equally
// well.
func fieldOwner(writers []metav1.ManagedFieldsEntry, path string) string {
	owner, longest := "", 0
	for _, w := range writers {
		switch length := ownedPrefixLen(w.FieldsV1, path); {
		case length > longest:
			owner = w.Manager
			longest = length
		case length == longest && w.Manager != owner:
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

// isSubpath reports whether path is outer itself, or names a field or a list
// element within outer.
func isSubpath(path, outer string) bool {
	rest, ok := strings.CutPrefix(path, outer)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}
