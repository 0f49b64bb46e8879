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
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

const (
	burstChanges = 1000
	// burstWork is the duration of one run of the worker, like that of a typical API
	// call.
	burstWork = 20 * time.Millisecond
	// burstData is the key of the ConfigMap that holds the number of the change.
	burstData = "change"
)

// playBurst shows that a workqueue merges the changes of one key. It changes an
// object burstChanges times, and counts the events, the added keys and the runs.
func (p *player) playBurst(ctx context.Context, tasks *taskGroup) error {
	object := watch.Key{Namespace: namespace, Name: "burst"}
	p.screen.printTitle(text.DemoBurstTitle,
		"changes", strconv.Itoa(burstChanges), "key", object.String())
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(errFinished)

	b := &burstWorker{first: make(chan struct{}), last: make(chan struct{})}
	if err := p.startBurst(ctx, tasks, object, b); err != nil {
		return err
	}

	// Creating the object has been counted too, so these counts are subtracted
	// from the result.
	events, adds, runs := b.counts()
	started := time.Now()
	for i := range burstChanges {
		if err := p.writeChangeNumber(ctx, object.Name, i+1); err != nil {
			return err
		}
	}
	took := time.Since(started)

	if err := p.await(ctx, b.last); err != nil {
		return err
	}
	allEvents, allAdds, allRuns := b.counts()
	p.screen.printExplanationWithTime(text.DemoBurstDone,
		"changes", strconv.Itoa(burstChanges), "duration", took.Round(time.Millisecond).String(),
		"events", fmt.Sprint(allEvents-events), "adds", fmt.Sprint(allAdds-adds),
		"runs", fmt.Sprint(allRuns-runs), "last", strconv.Itoa(burstChanges))
	p.screen.printExplanation(text.DemoBurstWhy)
	return nil
}

// startBurst creates the object and a pipeline for it, and returns when the
// worker has seen it.
func (p *player) startBurst(
	ctx context.Context, tasks *taskGroup, object watch.Key, b *burstWorker,
) error {
	var defaults workqueue.PoolOptions[watch.Key]
	if err := p.startPipeline(ctx, tasks, &b.pipeline, object.Name, b.work, defaults); err != nil {
		return err
	}
	if err := p.createConfigMap(ctx, object.Name, map[string]string{burstData: "0"}); err != nil {
		return err
	}
	return p.await(ctx, b.first)
}

// writeChangeNumber writes the number of a change into the object, as kubectl
// patch would.
func (p *player) writeChangeNumber(ctx context.Context, name string, number int) error {
	patch := fmt.Appendf(nil, `{"data":{%q:"%d"}}`, burstData, number)
	_, err := p.core.ConfigMaps(namespace).Patch(
		ctx, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: "kubectl-patch"})
	return err
}

// burstWorker handles the key of the burst.
type burstWorker struct {
	pipeline pipeline
	runs     atomic.Uint64
	read     string        // the value that the previous run read
	first    chan struct{} // closed when the first value was read
	last     chan struct{} // closed when the last value was read
}

// work reads the newest change from the cache, and spends burstWork on it.
func (b *burstWorker) work(ctx context.Context, k watch.Key) error {
	b.runs.Add(1)
	configMap, err := b.pipeline.informer.Get(ctx, k)
	if err != nil {
		return err
	}

	// The value counts even if the demo ends during the sleep.
	_ = sleep.For(ctx, burstWork)

	// No lock is needed, because the queue gives a key to one worker at a time.
	before := b.read
	b.read = configMap.Data[burstData]
	switch {
	case b.read == before:
		// A value may be read twice, but a channel can be closed only once.
	case b.read == "0":
		close(b.first)
	case b.read == strconv.Itoa(burstChanges):
		close(b.last)
	}
	return nil
}

// counts returns the number of watch events, of keys that the handler added, and
// of runs of the worker.
func (b *burstWorker) counts() (events, adds, runs uint64) {
	status := opaque.Unwrap(b.pipeline.informer).Informer.Status()
	return status.Reflector.Counts.Events, b.pipeline.adds.Load(), b.runs.Load()
}
