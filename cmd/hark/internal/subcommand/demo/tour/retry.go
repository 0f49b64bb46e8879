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

// flakyName is the name of the ConfigMap whose work is retried.
const flakyName = "flaky"

// playRetry plays the third part of the demo. It shows a key whose work needs a
// ConfigMap that does not exist yet. The work fails twice, then the ConfigMap
// is created, and the third attempt succeeds.
func (p *player) playRetry(ctx context.Context, tasks *taskGroup) error {
	const missing = "flaky-input"
	key := watch.Key{Namespace: namespace, Name: flakyName}
	p.screen.printTitle(text.DemoRetryTitle,
		"key", key.String(), "missing", "configmaps/"+missing)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(errFinished)

	// The worker itself creates the missing ConfigMap, so that it is sure to
	// exist before the third attempt.
	attempts := &attemptPrinter{screen: p.screen, succeeded: make(chan struct{})}
	attempts.onSecondFailure = func() {
		if err := p.printAndCreateConfigMap(ctx, missing); err != nil {
			cancel(err)
		}
	}

	work := func(ctx context.Context, _ watch.Key) error {
		_, err := p.core.ConfigMaps(namespace).Get(ctx, missing, metav1.GetOptions{})
		return err
	}
	options := workqueue.PoolOptions[watch.Key]{Workers: 1, OnEnd: attempts.onEnd}
	err := p.startPipeline(ctx, tasks, &pipeline{}, key.Name, work, options)
	if err != nil {
		return err
	}

	// Creating the object of the key causes the first attempt.
	if err := p.printAndCreateConfigMap(ctx, key.Name); err != nil {
		return err
	}
	return p.await(ctx, attempts.succeeded)
}

// printAndCreateConfigMap prints the kubectl command that creates a ConfigMap,
// and creates it.
func (p *player) printAndCreateConfigMap(ctx context.Context, name string) error {
	p.screen.printCommand("kubectl create configmap " + name)
	return p.createConfigMap(ctx, name, nil)
}

// attemptPrinter prints the attempts to handle one key, up to the first
// success. It needs no lock, because the pool that calls onEnd has only one
// worker.
type attemptPrinter struct {
	// screen receives a line for each attempt.
	screen *screen
	// onSecondFailure is called when the second attempt has failed.
	onSecondFailure func()

	// lastEnd is when the previous attempt ended. It is zero before the first.
	lastEnd time.Time
	// done is set, and succeeded is closed, at the first success.
	done      bool
	succeeded chan struct{}
}

// onEnd is called by the worker after each attempt. It prints the result, and
// for a retry also the backoff that preceded it. Then it calls onSecondFailure
// or closes succeeded, if the attempt calls for that.
func (a *attemptPrinter) onEnd(attempt workqueue.Attempt[watch.Key]) {
	if a.done {
		return
	}

	number := strconv.Itoa(attempt.Tries)
	gap := attempt.Started.Sub(a.lastEnd).Round(100 * time.Microsecond).String()
	switch {
	case attempt.Err == nil:
		a.screen.printExplanationWithTime(text.DemoRetrySucceeded, "try", number, "gap", gap)
		a.done = true
		close(a.succeeded)
	case attempt.Tries == 1:
		a.screen.printExplanationWithTime(text.DemoFirstTryFailed,
			"try", number, "error", attempt.Err.Error())
	default:
		a.screen.printExplanationWithTime(text.DemoRetryFailed,
			"try", number, "gap", gap, "error", attempt.Err.Error())
	}

	a.lastEnd = attempt.Started.Add(attempt.Duration)
	if attempt.Tries == 2 && attempt.Err != nil {
		a.onSecondFailure()
	}
}
