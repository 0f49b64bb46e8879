package controller

import (
	"testing"

	"github.com/gocampus/hark/internal/informer"
)

func TestRefusals_knowEachReasonOfOneWait(t *testing.T) {
	var r Refusals
	first, second := &informer.UnknownError{Message: "it is forbidden"}, &informer.UnknownError{Message: "it is stale"}
	r.Add(first)
	r.Add(second)
	r.Add(second)
	if refusals := r.list(); len(refusals) != 2 || !isOnlyDueTo(second, refusals) {
		t.Errorf("the refusals are %v; want both once, so that neither counts as a failure", refusals)
	}
}
