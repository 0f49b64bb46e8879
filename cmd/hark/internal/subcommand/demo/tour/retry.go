package tour

import (
	"context"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// playRetry shows a key whose work needs a ConfigMap that does not exist yet. It
// fails twice, then the ConfigMap is created, and the third try succeeds.
func (p *player) playRetry(ctx context.Context, tasks *taskGroup) error {
	const missing = "flaky-input"
	object := watch.Key{Namespace: namespace, Name: "flaky"}
	p.screen.printTitle(text.DemoRetryTitle,
		"key", object.String(), "missing", "configmaps/"+missing)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(errFinished)

	tries := &attemptPrinter{screen: p.screen, succeeded: make(chan struct{})}
	tries.onSecondFailure = func() {
		if err := p.printAndCreateConfigMap(ctx, missing); err != nil {
			cancel(err)
		}
	}

	work := func(ctx context.Context, _ watch.Key) error {
		_, err := p.core.ConfigMaps(namespace).Get(ctx, missing, metav1.GetOptions{})
		return err
	}
	options := workqueue.PoolOptions[watch.Key]{Workers: 1, OnEnd: tries.print}
	err := p.startPipeline(ctx, tasks, &pipeline{}, object.Name, work, options)
	if err != nil {
		return err
	}

	if err := p.printAndCreateConfigMap(ctx, object.Name); err != nil {
		return err
	}
	return p.await(ctx, tries.succeeded)
}

// printAndCreateConfigMap prints the kubectl command that creates a ConfigMap,
// and creates it.
func (p *player) printAndCreateConfigMap(ctx context.Context, name string) error {
	p.screen.printCommand("kubectl create configmap " + name)
	return p.createConfigMap(ctx, name, nil)
}

// attemptPrinter prints the runs of one key. Only one worker calls its methods.
type attemptPrinter struct {
	// screen receives a line for each attempt.
	screen *screen
	// onSecondFailure is called when the second attempt has failed.
	onSecondFailure func()

	// lastEnd is when the previous attempt ended.
	lastEnd time.Time
	// done is set, and succeeded is closed, at the first success.
	done      bool
	succeeded chan struct{}
}

// print prints the result of an attempt, and the backoff that preceded it.
func (a *attemptPrinter) print(run workqueue.Attempt[watch.Key]) {
	if a.done {
		return
	}

	number := strconv.Itoa(run.Tries)
	gap := run.Started.Sub(a.lastEnd).Round(100 * time.Microsecond).String()
	switch {
	case run.Err == nil:
		a.screen.printExplanationWithTime(text.DemoRetrySucceeded, "try", number, "gap", gap)
		a.done = true
		close(a.succeeded)
	case run.Tries == 1:
		a.screen.printExplanationWithTime(text.DemoFirstTryFailed,
			"try", number, "error", run.Err.Error())
	default:
		a.screen.printExplanationWithTime(text.DemoRetryFailed,
			"try", number, "gap", gap, "error", run.Err.Error())
	}

	a.lastEnd = run.Started.Add(run.Duration)
	if run.Tries == 2 && run.Err != nil {
		a.onSecondFailure()
	}
}
