package controller

import (
	"context"
	"sync"

	"github.com/gocampus/hark/internal/controller/report"
	"github.com/gocampus/hark/internal/workqueue"
)

// mapper finds the keys that need a reconcile, and passes them to the scheduler.
//
//   - events.go maps the events of the sources, and forms.go makes sure that the
//     reconciles read nothing older than their events.
//   - listed.go maps the contents of the stores, and remap.go those of a namespace.
//   - requeueall.go and mappingretry.go make up for missed events and failed
//     mappings.
type mapper struct {
	options   *Options
	sources   *sourceSet
	scheduler *scheduler
	reporter  *report.Reporter

	// stopping is Controller.stopping.
	stopping <-chan struct{}

	roundRequested chan struct{} // signaled when a round that queues all keys is due
	skipPause      chan struct{} // signaled when that round must begin at once
	hasUnmapped    chan struct{} // signaled when a shard is added to unmapped

	// failedMappings contains the objects that are to be mapped again.
	failedMappings *workqueue.Queue[mappedObject]

	// mu guards the fields below. Only the lock of failedMappings is taken under it.
	mu sync.Mutex
	// handledKeys has an entry for each object in failedMappings, with the keys
	// that a retry leaves alone. An entry is replaced, and never modified.
	handledKeys map[mappedObject]map[Key]keyHandling
	// unmapped contains the shards with a new term, to whose keys the objects of the
	// secondary sources, such as the pods of Deployments, have yet to be mapped.
	unmapped map[int]bool
}

func newMapper(s *scheduler) *mapper {
	return &mapper{
		options:        s.options,
		sources:        s.sources,
		scheduler:      s,
		reporter:       s.reporter,
		roundRequested: make(chan struct{}, 1),
		skipPause:      make(chan struct{}, 1),
		hasUnmapped:    make(chan struct{}, 1),
		failedMappings: workqueue.New(workqueue.Options[mappedObject]{Backoff: requeueAllPauses}),
		handledKeys:    map[mappedObject]map[Key]keyHandling{},
		unmapped:       map[int]bool{},
	}
}

// run does the work that no event handler does, until ctx ends.
func (m *mapper) run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { m.runRequeueRounds(ctx) })
	loops.Go(func() { m.retryFailedMappings(ctx) })
	loops.Go(func() { m.enqueueMappedKeysOfNewTerms(ctx) })
	for _, s := range m.sources.all() {
		if s.isLate {
			loops.Go(func() { m.requeueAtLateSync(ctx, s) })
		}
	}
	loops.Wait()
}

// requeueAtLateSync handles a source that was not synced when its handler was
// added. handleEvent ignores the initial events of its objects, so all keys are
// queued once it has synced. A source with MapsToReaders needs no such help,
// because the reconciles that have tried to read it are already waiting for it.
func (m *mapper) requeueAtLateSync(ctx context.Context, s *addedSource) {
	if !s.MapsToReaders && s.Informer.WaitSync(ctx) == nil {
		m.requeueAll()
	}
}
