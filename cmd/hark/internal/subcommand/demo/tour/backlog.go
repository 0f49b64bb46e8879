package tour

import (
	"context"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/support/sleep"
)

const (
	// backlogNamespace keeps the objects away from the other controllers of the
	// demo.
	backlogNamespace = "backlog"
	// backlogObjects is the number of old objects.
	backlogObjects = 200
	// backlogWork is how long the reconcile of an old object takes.
	backlogWork = 50 * time.Millisecond
	// backlogHeadStart is the number of old objects that are reconciled before
	// the new one is created.
	backlogHeadStart = 10
	// newObjectName is the name of the object that overtakes the backlog.
	newObjectName = "new"
)

// playBacklog plays the fifth part of the demo, which shows that a change does
// not wait behind the objects that existed when a controller started. It starts
// a controller that finds many old objects, creates a new one, and counts the
// old objects that the new one overtakes.
func (p *player) playBacklog(ctx context.Context, tasks *taskGroup) error {
	p.screen.printTitle(text.DemoBacklogTitle,
		"objects", strconv.Itoa(backlogObjects), "work", backlogWork.String())
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(errFinished)

	if err := p.createBacklog(ctx); err != nil {
		return err
	}

	w := &backlogWorker{busy: make(chan struct{}), reached: make(chan struct{})}
	manager := p.newManager(backlogNamespace)
	hark.New(manager, hark.Options[corev1.ConfigMap]{
		Name:      "backlog",
		Workers:   1,
		Reconcile: w.reconcile,
	})
	tasks.start(ctx, manager.Run)
	if err := p.await(ctx, w.busy); err != nil {
		return err
	}

	p.screen.printCommand("kubectl -n " + backlogNamespace + " create configmap " + newObjectName)
	created := time.Now()
	if err := p.createInBacklog(ctx, newObjectName); err != nil {
		return err
	}
	if err := p.await(ctx, w.reached); err != nil {
		return err
	}

	key := hark.Key{Namespace: backlogNamespace, Name: newObjectName}
	p.screen.printExplanationWithTime(text.DemoBacklogDone, "key", key.String(),
		"waited", time.Since(created).Round(time.Millisecond).String(),
		"overtaken", strconv.Itoa(w.overtaken))
	p.screen.printExplanation(text.DemoBacklogWhy,
		"saved", (time.Duration(w.overtaken) * backlogWork).String())
	return nil
}

// createBacklog creates the namespace and the old objects.
func (p *player) createBacklog(ctx context.Context) error {
	ns := &corev1.Namespace{Name: backlogNamespace}
	if _, err := p.core.Namespaces().Create(ctx, ns, metav1.CreateOptions{}); err != nil {
		return err
	}

	for i := range backlogObjects {
		if err := p.createInBacklog(ctx, "old-"+strconv.Itoa(i)); err != nil {
			return err
		}
	}
	return nil
}

// createInBacklog creates an empty ConfigMap in backlogNamespace.
func (p *player) createInBacklog(ctx context.Context, name string) error {
	object := &corev1.ConfigMap{Name: name}
	_, err := p.core.ConfigMaps(backlogNamespace).Create(ctx, object, metav1.CreateOptions{
		FieldManager: "kubectl-create",
	})
	return err
}

// backlogWorker counts the reconciles until it reaches the new object. It needs
// no lock, because the controller has only one worker, and playBacklog reads
// overtaken only after reached is closed.
type backlogWorker struct {
	oldRuns int           // reconciles of old objects
	busy    chan struct{} // closed when oldRuns reaches backlogHeadStart

	// The first reconcile of the new object sets isReached and closes reached.
	isReached bool
	reached   chan struct{}

	// overtaken is the number of old objects that were still waiting when the
	// new one was reconciled. It is set once, before reached is closed.
	overtaken int
}

// reconcile spends backlogWork on each old object that precedes the new one.
// After the new object there is nothing left to measure, so it returns at once.
func (w *backlogWorker) reconcile(
	ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
) (hark.Result, error) {
	if w.isReached {
		return hark.Result{}, nil
	}

	if k.Name == newObjectName {
		w.isReached = true
		w.overtaken = backlogObjects - w.oldRuns
		close(w.reached)
		return hark.Result{}, nil
	}

	w.oldRuns++
	if w.oldRuns == backlogHeadStart {
		close(w.busy)
	}
	return hark.Result{}, sleep.For(ctx, backlogWork)
}
