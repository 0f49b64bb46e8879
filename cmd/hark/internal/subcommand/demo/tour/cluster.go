package tour

import (
	"context"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest"
)

// simulate simulates a scheduler, a kubelet and the controllers of Deployments,
// slowly enough for people to follow.
func (p *player) simulate(ctx context.Context) error {
	return p.server.RunStory(ctx, harktest.StoryOptions{
		ScheduleDelay: p.options.Pause / 2,
		StartDelay:    p.options.Pause + p.options.Pause/2,
		StopDelay:     p.options.Pause,
		// A pod is shown before it gets a node, and a Deployment before its pods are
		// created.
		BeforeReaction: func(
			ctx context.Context, resource schema.GroupVersionResource, object metav1.Object,
		) {
			version, err := strconv.ParseUint(object.GetResourceVersion(), 10, 64)
			if err == nil && object.GetNamespace() == namespace {
				p.printed.wait(ctx, resource, version)
			}
		},
	})
}
