package harktest

import (
	"cmp"
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/testserver/story"
)

// StoryOptions configures the simulated cluster. The zero value works. Numbers and
// times must not be negative.
type StoryOptions struct {
	// Nodes is the number of nodes: node-1, node-2 and so on. Default 1.
	Nodes int
	// ScheduleDelay is the time until a new pod gets its node. Default 200 ms.
	ScheduleDelay time.Duration
	// StartDelay is the time that a scheduled pod stays Pending. Default 800 ms.
	StartDelay time.Duration
	// StopDelay is the time that a deleted pod takes to end, or its grace period if
	// that is shorter. Default 500 ms.
	StopDelay time.Duration
	// BeforeReaction is called with each change before the story reacts to it. The
	// story waits until it returns, so a demonstration can show a cause before its
	// effects. ctx ends with the story. The object is shared and must not be
	// changed. All calls come from one goroutine.
	BeforeReaction func(ctx context.Context, resource schema.GroupVersionResource, object metav1.Object)
}

func (o StoryOptions) validate() error {
	err := cmp.Or(
		validateNonNegative("Nodes", o.Nodes), validateNonNegative("ScheduleDelay", o.ScheduleDelay),
		validateNonNegative("StartDelay", o.StartDelay), validateNonNegative("StopDelay", o.StopDelay),
	)
	if err != nil {
		return fmt.Errorf("StoryOptions: %w", err)
	}
	return nil
}

// RunStory simulates nodes and some controllers of a cluster until ctx ends, and
// returns its cause. Pods are scheduled, become Running with an address and ready
// containers, and end within their grace period. Deployments get replica sets, and
// these get pods. Disruption budgets count their pods. Ready nodes lose their
// taint. Owned objects are deleted with their owners, and deleted namespaces are
// emptied. StatefulSets, DaemonSets and Jobs get no pods. Watches see a new pod as ADDED, MODIFIED (scheduled, Pending) and
// MODIFIED (Running), and a deleted one as MODIFIED (twice) and DELETED. RunStory fails at
// once if an option is negative.
func (s *Server) RunStory(ctx context.Context, o StoryOptions) error {
	if err := o.validate(); err != nil {
		return fmt.Errorf("harktest: %w", err)
	}
	played := story.Options{Nodes: o.Nodes, Schedule: o.ScheduleDelay, Start: o.StartDelay, Stop: o.StopDelay, Before: o.BeforeReaction}
	return story.New(service.NewStoryCluster(s.service), played).Run(ctx)
}
