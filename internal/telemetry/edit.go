package telemetry

import (
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/watch"
)

// IsEdit reports whether a change is more than an update of the status. It decodes
// only the metadata, so the answer is an estimate: it misses an annotation that has
// changed without a trace in managedFields, for example.
func (c *Cause) IsEdit() bool {
	switch {
	case c.Type == watch.EventDeleted:
		return true
	case !c.IsChange():
		return false
	case c.Old == nil || c.New == nil:
		return c.Type == watch.EventAdded
	case c.Old.Deleting() != c.New.Deleting():
		return true
	}

	before, after := metadataOf(c.Old), metadataOf(c.New)
	if before.GetGeneration() != after.GetGeneration() || !maps.Equal(before.GetLabels(), after.GetLabels()) {
		return true
	}

	// Annotations are not compared, because a controller may write them together with
	// the status, as that of Deployments does. The entry of the writer tells more.
	times := map[writer]*metav1.Time{}
	for _, e := range before.GetManagedFields() {
		times[writerOf(e)] = e.Time
	}
	mayHaveStatus := after.GetGeneration() > 0
	for _, e := range after.GetManagedFields() {
		if e.Subresource == "status" {
			mayHaveStatus = true
		} else if !e.Time.Equal(times[writerOf(e)]) {
			return true
		}
	}
	return !mayHaveStatus
}
