// Package history records what happens to the objects of a server during a run
// of harktest.Check, and compares a run that had a fault with the references,
// which had none. It has no clock and no goroutine.
//
// Two runs of one controller differ in many ways that mean nothing. So an
// object is compared under a canonical name, without its generated parts
// (names.go), and as a set of fields with canonical values (fields.go). A field
// that still differs among all references is taken to be random, and its value
// is not compared (baseline.go). Of the remaining differences, compare.go and
// compare_fields.go decide which fail the test.
package history

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
	"github.com/gocampus/hark/watch"
)

// Change is one change of an object.
type Change struct {
	At     time.Duration // since the start of the run
	Step   int           // of the scenario; 0 is the start of the controller
	Author service.Author
	// Resource is a plural with its group, such as "deployments.apps".
	Resource    string
	Subresource string
	Key         watch.Key
	// Old is nil for a creation, and New for a removal.
	Old, New *object.Version
}

// metadata returns the metadata of New, or that of Old after a removal.
func (c *Change) metadata() metav1.Object {
	if c.New != nil {
		return c.New.Meta()
	}
	return c.Old.Meta()
}

// IsDeletion reports whether the change begins the deletion of its object.
func (c *Change) IsDeletion() bool {
	if c.Old == nil || c.Old.Meta().GetDeletionTimestamp() != nil {
		return false
	}
	return c.New == nil || c.New.Meta().GetDeletionTimestamp() != nil
}

// IsDeletionByUser reports whether the change is a deletion by the test itself.
func (c *Change) IsDeletionByUser() bool { return c.Author == service.User && c.IsDeletion() }

// Checkpoint is the end of a step, at which runs are compared.
type Checkpoint struct {
	// Changes is the number of changes so far.
	Changes int
	// LastQuarter is the index of the first change in the last quarter of the time
	// that the controller got for the step.
	LastQuarter int
	// Outside is the state outside of the cluster, as decoded JSON. It may be nil.
	Outside any
}

// Run is the history of one run of a scenario. It is not safe for concurrent
// use, and must not change once it is compared, because a Comparison caches
// what it derives from the run.
type Run struct {
	Changes []Change
	// Checkpoints holds the ends of the steps, by step. It lacks those that the run
	// did not finish, or that a fault cut short.
	Checkpoints map[int]Checkpoint
}

// Add records a change, normally at the end. The server reports a change only
// after it has published it, so the next change of the same object may have
// been added already. Add then inserts c before that one, to keep the changes
// of each object in order.
func (r *Run) Add(c Change) {
	// No virtual time passes between a change and its report, so only changes of
	// the same instant can have overtaken c.
	position := len(r.Changes)
	for i := position - 1; i >= 0 && r.Changes[i].At == c.At; i-- {
		if c.New != nil && r.Changes[i].Old == c.New {
			position = i
		}
	}
	r.Changes = slices.Insert(r.Changes, position, c)
}

// LateChanges returns the controller's changes in the last quarter of a step,
// when it should have come to rest. It returns nil if the step has no
// checkpoint.
func (r *Run) LateChanges(step int) (late []Change) {
	end := r.Checkpoints[step]
	for _, c := range r.Changes[end.LastQuarter:end.Changes] {
		if c.Author == service.Controller {
			late = append(late, c)
		}
	}
	return late
}
