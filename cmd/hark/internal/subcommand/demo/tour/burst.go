package tour

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

const (
	// burstName is the name of the ConfigMap that changes.
	burstName = "burst"
	// burstChanges is the number of times that the ConfigMap is changed.
	burstChanges = 1000
	// burstWork is the duration of one run of the worker, like that of a typical API
	// call.
	burstWork = 20 * time.Millisecond
	// changeField is the entry in the ConfigMap's data that holds the number of
	// the latest change. It is "0" when the ConfigMap is created.
	changeField = "change"
)

// playBurst plays the second part of the demo, which shows that a workqueue
// merges the changes of one object. It changes a ConfigMap burstChanges times,
// and prints how many events arrived, how often the key was added to the queue,
// and how often the worker ran.
func (p *player) playBurst(ctx context.Context, tasks *taskGroup) error {
	key := watch.Key{Namespace: namespace, Name: burstName}
	p.screen.printTitle(text.DemoBurstTitle,
		"changes", strconv.Itoa(burstChanges), "key", key.String())
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(errFinished)

	b := &burstWorker{sawCreation: make(chan struct{}), sawLastChange: make(chan struct{})}
	if err := p.startBurst(ctx, tasks, key, b); err != nil {
		return err
	}

	// The counters already include the creation of the ConfigMap, which is not
	// part of the burst. So only their growth from here on is printed.
	eventsBefore, addsBefore, runsBefore := b.counts()
	started := time.Now()
	for i := range burstChanges {
		if err := p.writeChangeNumber(ctx, key.Name, i+1); err != nil {
			return err
		}
	}
	took := time.Since(started)

	if err := p.await(ctx, b.sawLastChange); err != nil {
		return err
	}
	events, adds, runs := b.counts()
	p.screen.printExplanationWithTime(text.DemoBurstDone,
		"changes", strconv.Itoa(burstChanges), "duration", took.Round(time.Millisecond).String(),
		"events", fmt.Sprint(events-eventsBefore), "adds", fmt.Sprint(adds-addsBefore),
		"runs", fmt.Sprint(runs-runsBefore), "last", strconv.Itoa(burstChanges))
	p.screen.printExplanation(text.DemoBurstWhy)
	return nil
}

// startBurst starts b's pipeline and creates the ConfigMap. It returns when the
// worker has handled the creation.
func (p *player) startBurst(
	ctx context.Context, tasks *taskGroup, key watch.Key, b *burstWorker,
) error {
	var defaults workqueue.PoolOptions[watch.Key]
	if err := p.startPipeline(ctx, tasks, &b.pipeline, key.Name, b.work, defaults); err != nil {
		return err
	}
	if err := p.createConfigMap(ctx, key.Name, map[string]string{changeField: "0"}); err != nil {
		return err
	}
	return p.await(ctx, b.sawCreation)
}

// writeChangeNumber writes the number of a change into the ConfigMap, as
// "kubectl patch" would.
func (p *player) writeChangeNumber(ctx context.Context, name string, number int) error {
	patch := fmt.Appendf(nil, `{"data":{%q:"%d"}}`, changeField, number)
	_, err := p.core.ConfigMaps(namespace).Patch(
		ctx, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: "kubectl-patch"})
	return err
}

// burstWorker does the work for the ConfigMap's key, and tells playBurst how
// far it has got.
type burstWorker struct {
	pipeline pipeline      // the informer and the queue that call work
	runs     atomic.Uint64 // the number of calls of work

	// seenChange is the value of changeField that work saw last, or "" before its
	// first call. It needs no lock, because there is only one key, which the
	// queue gives to one worker at a time.
	seenChange string

	sawCreation   chan struct{} // closed when work has seen the change 0
	sawLastChange chan struct{} // closed when work has seen the change burstChanges
}

// work reads the newest change from the cache, and spends burstWork on it.
func (b *burstWorker) work(ctx context.Context, k watch.Key) error {
	b.runs.Add(1)
	configMap, err := b.pipeline.informer.Get(ctx, k)
	if err != nil {
		return err
	}

	// The sleep stands for real work. It fails only if ctx ends, and then there
	// is nothing to retry, so the error is dropped.
	_ = sleep.For(ctx, burstWork)

	before := b.seenChange
	b.seenChange = configMap.Data[changeField]
	switch {
	case b.seenChange == before:
		// If a change arrives between taking the key and reading the cache,
		// this run sees it, and so does the next. A channel can be closed only
		// once.
	case b.seenChange == "0":
		close(b.sawCreation)
	case b.seenChange == strconv.Itoa(burstChanges):
		close(b.sawLastChange)
	}
	return nil
}

// counts returns the number of watch events, of keys that the handler added, and
// of runs of the worker.
func (b *burstWorker) counts() (events, adds, runs uint64) {
	// The public informer does not tell how many events it has received, so ask
	// the internal one behind it.
	status := opaque.Unwrap(b.pipeline.informer).Informer.Status()
	return status.Reflector.Counts.Events, b.pipeline.adds.Load(), b.runs.Load()
}
