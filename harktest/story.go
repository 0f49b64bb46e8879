package harktest

import (
	"cmp"
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/story"
)

// StoryOptions configures the story: a simulation of the nodes and built-in
// controllers of a cluster, which [Server.RunStory] describes. The zero value
// works. Numbers and times must not be negative.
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
	// JobDuration is the time that the pod of a Job runs until it succeeds.
	// Default 2 s.
	JobDuration time.Duration
	// BeforeReaction is called with each change before the simulated cluster
	// reacts to it. The simulation waits until it returns, so a demonstration can
	// show a cause before its effects. ctx ends with the simulation. The object is
	// shared and must not be changed. All calls come from one goroutine.
	BeforeReaction func(ctx context.Context, resource schema.GroupVersionResource,
		object metav1.Object)

	// Only Check sets the following fields.

	// isUnroutable gives pods and nodes addresses that reach no real host.
	isUnroutable bool
	// namespaceDelay is the time until a deleted namespace is emptied.
	namespaceDelay time.Duration
}

func (o StoryOptions) validate() error {
	err := cmp.Or(
		validateNonNegative("Nodes", o.Nodes),
		validateNonNegative("ScheduleDelay", o.ScheduleDelay),
		validateNonNegative("StartDelay", o.StartDelay),
		validateNonNegative("StopDelay", o.StopDelay),
		validateNonNegative("JobDuration", o.JobDuration),
	)
	if err != nil {
		return fmt.Errorf("StoryOptions: %w", err)
	}
	return nil
}

// RunStory simulates nodes and some controllers of a cluster until ctx ends,
// and returns the cause of that end. It fails at once if an option is negative,
// or if it cannot create the nodes.
//
// Pods are scheduled, become Running with an address and ready containers, and
// end within their grace period. Watches see a new pod as ADDED, MODIFIED
// (scheduled, Pending) and MODIFIED (Running), and a deleted one as MODIFIED
// (twice) and DELETED.
//
// Deployments get ReplicaSets, and ReplicaSets get pods. Disruption budgets
// count their pods. Ready nodes lose their taint. Owned objects are deleted
// with their owners, and deleted namespaces are emptied.
//
// A paused Deployment still scales, but starts no rollout. A rollout that began
// before the pause normally runs to its end, because the new ReplicaSet gets all
// its replicas at once.
//
// A StatefulSet gets its pods and their PersistentVolumeClaims, and adopts
// orphaned pods. It follows its podManagementPolicy, its updateStrategy and its
// retention policy for claims. It updates one pod at a time, ignores
// minReadySeconds, and has no ControllerRevisions. Every claim becomes Bound at
// once, with the capacity that it requests, but without a PersistentVolume. A
// claim can be deleted while a pod uses it.
//
// A Job follows parallelism, completions, completionMode and suspend. Its pods
// succeed after JobDuration. To make it fail, set the phase of more pods than
// its backoffLimit to Failed. Deadlines, ttlSecondsAfterFinished, and success
// and failure policies are ignored. A pod that is deleted while it runs is
// replaced, and counts neither as succeeded nor as failed, whereas Kubernetes
// counts it as failed.
//
// DaemonSets get no pods, and CronJobs no Jobs.
func (s *Server) RunStory(ctx context.Context, o StoryOptions) error {
	if err := o.validate(); err != nil {
		return fmt.Errorf("harktest: %w", err)
	}

	options := story.Options{
		Nodes:          o.Nodes,
		ScheduleDelay:  o.ScheduleDelay,
		StartDelay:     o.StartDelay,
		StopDelay:      o.StopDelay,
		JobDuration:    o.JobDuration,
		NamespaceDelay: o.namespaceDelay,
		IsUnroutable:   o.isUnroutable,
		BeforeReaction: o.BeforeReaction,
	}
	return story.New(s.service, options).Run(ctx)
}
