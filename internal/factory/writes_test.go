package factory

import (
	"testing"

	"github.com/gocampus/hark/internal/testing/watchtest"
)

func TestHasLabels_tellsAMissingLabelFromAnEmptyOne(t *testing.T) {
	wanted := map[string]string{"canary": ""}
	if hasLabels(watchtest.Object("a@1"), wanted) {
		t.Error("an object without the label matches")
	}
	if !hasLabels(watchtest.Object("a@1", "canary", ""), wanted) {
		t.Error("an object with the empty label does not match")
	}
}
