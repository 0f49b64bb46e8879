package dash

import (
	"encoding/json"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
)

// This file shows which fields a change affected. That requires decoding both
// versions of the object, so for the cause of a run it is put off until a page
// asks for it.

const (
	maxFields = 20  // of a diff
	maxValue  = 400 // bytes of a value in it
)

// causeDocument returns the document of a change. The first call adds the
// author and the changed fields, if the versions are still remembered.
func (r *recorder) causeDocument(c *runCause) dashapi.Cause {
	r.mu.Lock()
	shown := c.Cause
	change := c.versions
	r.mu.Unlock()
	if change == nil {
		// There are no versions to compare, or an earlier call has compared them.
		return shown
	}

	// Decode without holding mu, which workers need for every reconcile.
	if change.Old != nil {
		shown.Diff = diffVersions(change.Kind, change.Old, change.New)
	}
	writers, _ := change.Writers()
	shown.By = authorOf(change.Kind, writers, shown.Diff)

	// The result takes the place of the two versions.
	r.mu.Lock()
	defer r.mu.Unlock()
	c.By = shown.By
	c.Diff = shown.Diff
	c.versions = nil
	return shown
}

// diffVersions returns up to maxFields fields that differ between two versions,
// or none if one cannot be decoded. The values of Secrets are hidden.
func diffVersions(kind *kube.Kind, from, to *wire.Object) (changes []dashapi.FieldChange) {
	var before, after unstructured.Unstructured
	if codec.Decode(kind.GVK, from, &before) != nil || codec.Decode(kind.GVK, to, &after) != nil {
		return nil
	}
	if redact.Applies(kind.GVK.Group, kind.GVK.Kind) {
		redact.Pair(before.Object, after.Object)
	}

	found := diff.Compare(before.Object, after.Object)
	slices.SortStableFunc(found, func(a, b diff.Change) int {
		return fieldSortWeight(a.Path) - fieldSortWeight(b.Path)
	})

	for _, d := range found[:min(len(found), maxFields)] {
		change := dashapi.FieldChange{Path: d.Path}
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

// fieldSortWeight sorts timestamps, generations and conditions to the end,
// because people look at the first field.
func fieldSortWeight(path string) int {
	switch {
	case strings.HasSuffix(path, "Time"),
		path == "metadata.generation",
		path == "status.observedGeneration":
		return 2
	case strings.HasPrefix(path, "status.conditions["):
		return 1
	}
	return 0
}

// encodeShortValue encodes a value. If the JSON is too long, the result is a
// string with its beginning.
func encodeShortValue(value any) json.RawMessage {
	encoded, err := json.Marshal(value)
	if err != nil || len(encoded) <= maxValue { // decoded JSON always encodes
		return encoded
	}
	encoded, _ = json.Marshal(strings.ToValidUTF8(string(encoded[:maxValue]), "") + "…")
	return encoded
}
