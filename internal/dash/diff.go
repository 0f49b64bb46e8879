package dash

import (
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/display/shorten"
	"github.com/gocampus/hark/internal/telemetry"
)

// This file shows which fields a change of an object affected. That requires
// decoding both versions of the object, which would slow down the workers. So
// the cause of a reconcile only keeps the two versions, and they are compared
// when a request first asks for that cause.

const (
	maxFields = 20  // the number of changed fields that a diff lists
	maxValue  = 400 // the bytes of an old or new value that a diff shows
)

// causeDocument returns the document of a cause. If the cause still has the
// versions of its object, causeDocument first derives the author and the
// changed fields from them, and stores those in c for later calls. The caller
// must not hold mu.
func (r *recorder) causeDocument(c *runCause) dashapi.Cause {
	r.mu.Lock()
	shown := c.Cause
	change := c.versions
	r.mu.Unlock()
	if change == nil {
		// There are no versions to compare, or an earlier call has compared them.
		return shown
	}

	// Decode without holding mu, which workers need for every reconcile. Two
	// requests may thus compare the same versions, which is harmless.
	shown.Diff = diffVersions(change)
	shown.By = keptName(change.Author())
	isOwn := shown.By != "" && shown.By == r.controller.Status().FieldManager
	shown.Edit = !isOwn && change.IsEdit()

	// Keep the result, and let go of the two versions, which are no longer
	// needed.
	r.mu.Lock()
	defer r.mu.Unlock()
	c.By = shown.By
	c.Edit = shown.Edit
	c.Diff = shown.Diff
	c.versions = nil
	return shown
}

// diffVersions returns up to maxFields fields that an update has changed, ordered
// by fieldSortWeight. It returns nil for other causes, and if either version
// cannot be decoded. The values of Secrets are hidden.
func diffVersions(cause *telemetry.Cause) (changes []dashapi.FieldChange) {
	before, after := cause.DecodeVersions()
	if redact.Applies(cause.Kind.GVK.Group, cause.Kind.GVK.Kind) {
		redact.Pair(before, after)
	}

	found := diff.Compare(before, after)
	slices.SortStableFunc(found, func(a, b diff.Change) int {
		return fieldSortWeight(a.Path) - fieldSortWeight(b.Path)
	})

	for _, d := range found[:min(len(found), maxFields)] {
		change := dashapi.FieldChange{Path: keptName(d.Path)}
		if d.Op != diff.Added {
			change.Old = encodeShortValue(d.Old)
		}
		if d.Op != diff.Removed {
			change.New = encodeShortValue(d.New)
		}
		changes = append(changes, change)
	}
	return changes
}

// fieldSortWeight returns the rank of a changed field in a diff, where lower
// comes first. Readers look at the first field, and the diff is cut off after
// maxFields. So what a person has edited goes first, and what usually changes along
// with something more telling goes last.
func fieldSortWeight(path string) int {
	isStatus := path == "status" || strings.HasPrefix(path, "status.")
	switch {
	case strings.Contains(path, corev1.LastAppliedConfigAnnotation):
		return 5
	case isStatus && strings.HasSuffix(path, "Time"),
		path == "metadata.generation",
		path == "status.observedGeneration":
		return 4
	case strings.HasPrefix(path, "status.conditions["):
		return 3
	case isStatus:
		return 2
	case strings.HasPrefix(path, "metadata.annotations"):
		return 1
	}
	return 0
}

// encodeShortValue encodes a value as JSON. If that takes more than maxValue
// bytes, it returns a JSON string with both ends of the encoding instead,
// so that the result is still valid JSON.
func encodeShortValue(value any) json.RawMessage {
	encoded, err := json.Marshal(value)
	if err != nil || len(encoded) <= maxValue { // decoded JSON always encodes
		return encoded
	}

	encoded, _ = json.Marshal(shorten.Middle(string(encoded), maxValue)) // a string always encodes
	return encoded
}
