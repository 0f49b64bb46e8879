package tour

import (
	"context"
	"log/slog"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/observe"
)

// This file simulates the cluster behind the demo's API server. It also holds
// helpers that several parts of the demo share.

// simulate acts as a scheduler, a kubelet and the controllers of Deployments,
// slowly enough for people to follow. It runs until ctx ends.
func (p *player) simulate(ctx context.Context) error {
	return p.server.RunStory(ctx, harktest.StoryOptions{
		ScheduleDelay: p.options.Pause / 2,
		StartDelay:    p.options.Pause + p.options.Pause/2,
		StopDelay:     p.options.Pause,
		// Delay each reaction of the cluster until its cause is on the screen.
		// For example, a Deployment is then printed before its pods. Only
		// objects in the demo's namespace are printed, so the others are not
		// waited for.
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

// createConfigMap creates a ConfigMap in the demo's namespace, as
// "kubectl create" would.
func (p *player) createConfigMap(ctx context.Context, name string, data map[string]string) error {
	object := &corev1.ConfigMap{Name: name, Data: data}
	_, err := p.core.ConfigMaps(namespace).Create(ctx, object, metav1.CreateOptions{
		FieldManager: "kubectl-create",
	})
	return err
}

// newManager returns a manager whose controllers watch one namespace. Its log
// is discarded, because log lines would disturb the narration. The demo prints
// errors itself, or shows them on the dashboard.
func (p *player) newManager(watched string, observers ...observe.Observer) *hark.Manager {
	return hark.NewManager(p.client, hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(watched),
		Observers:  observers,
		Logger:     slog.New(slog.DiscardHandler),
	})
}
