package tour

import (
	"context"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/harktest"
)

const (
	wantedPods     = 3 // how many pods createMissingPods wants
	lateReconciles = 2 // how often it runs before the watch delivers anything
)

// playLateWatch plays the sixth part of the demo. It runs the same controller
// on client-go's informer and on Hark's, the two sides (see side), while the
// watch delivers no events, and counts the pods that each has created.
//
// client-go's cache learns of a new pod only from the watch, so the controller
// creates its pods again in the second reconcile. Hark's cache also shows the
// writes of its own process.
func (p *player) playLateWatch(ctx context.Context, tasks *taskGroup) error {
	p.screen.printTitle(text.DemoLateWatchTitle)
	p.screen.printExplanation(text.DemoLateWatchSetup, "wanted", strconv.Itoa(wantedPods))

	onClientGo, err := p.reconcileWithLateWatch(ctx, tasks, clientGoSide)
	if err != nil {
		return err
	}
	onHark, err := p.reconcileWithLateWatch(ctx, tasks, harkSide)
	if err != nil {
		return err
	}

	p.printLateWatchVerdict(onClientGo, onHark)
	return nil
}

// reconcileWithLateWatch runs the controller on one side, and returns the
// number of pods that the server has afterwards.
func (p *player) reconcileWithLateWatch(
	ctx context.Context, tasks *taskGroup, s side,
) (int, error) {
	server, err := newPrivateServer()
	if err != nil {
		return 0, err
	}
	defer server.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(errFinished)

	client, err := s.connect(server)
	if err != nil {
		return 0, err
	}
	pods := client.Pods(namespace)
	cached, err := p.cachePods(ctx, tasks, s, pods)
	if err != nil {
		return 0, err
	}

	// In a real cluster, a delay of milliseconds can be enough to create too
	// many pods. This delay outlasts the comparison, so that the result does
	// not depend on the speed of the machine.
	server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Hour})

	for i := range lateReconciles {
		seen, created, err := createMissingPods(ctx, cached, pods)
		if err != nil {
			return 0, err
		}
		p.screen.printExplanationWithTime(text.DemoLateWatchReconcile,
			"side", s.name, "number", strconv.Itoa(i+1),
			"seen", strconv.Itoa(seen), "created", strconv.Itoa(created))
	}

	existing, err := harktest.List[*corev1.Pod](server, namespace)
	return len(existing), err
}

// createMissingPods is the controller's reconcile, which knows only the
// interfaces of client-go. It returns how many pods it found in the cache, and
// how many it created.
func createMissingPods(
	ctx context.Context, cached cache.Indexer, pods coreclient.PodInterface,
) (seen, created int, err error) {
	seen = len(cached.List())
	for seen+created < wantedPods {
		pod := &corev1.Pod{
			GenerateName: "worker-",
			Spec: corev1.PodSpec{
				Containers: []corev1.Container{{Name: "nginx", Image: "nginx:1.27"}},
			},
		}
		if _, err := pods.Create(ctx, pod, metav1.CreateOptions{}); err != nil {
			return seen, created, err
		}
		created++
	}
	return seen, created, nil
}

// printLateWatchVerdict prints the number of pods on each side, and what
// follows from them.
func (p *player) printLateWatchVerdict(onClientGo, onHark int) {
	p.screen.printExplanation(text.DemoLateWatchDone,
		"clientgo", strconv.Itoa(onClientGo), "hark", strconv.Itoa(onHark))

	// Claim an advantage only if client-go created too many pods, and Hark the
	// right number.
	showsAdvantage := onClientGo > wantedPods && onHark == wantedPods
	if !showsAdvantage {
		p.screen.printExplanation(text.DemoNoAdvantage)
		return
	}

	p.screen.printExplanation(text.DemoLateWatchWhy, "extra", strconv.Itoa(onClientGo-wantedPods))
}
