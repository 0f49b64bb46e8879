package dash

import (
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// controllerSnapshot is a copy of the state of a controller and its keys, from
// which the dashboard answers requests. It combines what the controller reports
// with what its recorder remembers of past runs (reconciles). The parts are
// read one after the other while the controller works, so they may disagree
// slightly.
//
// Requests share a snapshot, so it must not be modified once recorder.snapshot
// has returned it.
type controllerSnapshot struct {
	time time.Time     // when it was taken
	took time.Duration // how long that took

	// These come from the controller's Status.
	kind        kube.Kind          // of the objects that it reconciles
	status      dashapi.Controller // controllerDocument completes a copy of it
	handlerName string             // the name of its event handlers
	stuck       int                // the number of stuck reconciles
	fights      []telemetry.Fight  // objects in which another writer undoes its changes
	moves       []membership.Move  // the last changes of the holders of its Leases

	isStopping bool // the controller is stopping, or has stopped
	isDryRun   bool

	// isFull is set if the snapshot has objects, keys, keyIndex, succeeded and the
	// names in failures: see fullSnapshot.
	isFull bool
	// objects holds the keys of all cached objects of the controller's own kind.
	objects []watch.Key
	// keys holds the keys that are not idle, for example because they are queued,
	// running or failing. Such a key need not have an object.
	keys []keyEntry
	// keyIndex holds the index in keys of each of those keys.
	keyIndex map[watch.Key]int

	// notable holds the keys that are running, stuck, waiting or slowed down. They are
	// usually few.
	notable []*keyEntry
	// queuedByNamespace counts the keys that are queued.
	queuedByNamespace map[string]int
	// failures sums up the keys that are failing.
	failures []*similarFailures
	// missing holds the keys whose reconciles have tried to read an object that is
	// not in the cache, each with one such read. It is nil if the controller does
	// not track reads.
	missing map[watch.Key]telemetry.Read
	// missingButActive holds those of them that are failing or running.
	missingButActive map[watch.Key]bool

	// These come from the recorder's histories.
	succeeded keySet                     // the keys whose last run has succeeded
	lastRuns  map[watch.Key]*finishedRun // the last run of each key
	frequent  map[watch.Key]int          // runs in the last minute, if at least frequentRuns
	looping   []watch.Key                // whose last run was in a long loop, but not slowed down
}

// missingObjectOf names an object that the reconcile of k has tried to read but
// that is not in the cache, as in "Secret shop/tls". It returns "" if there is
// none.
func (s *controllerSnapshot) missingObjectOf(k watch.Key) string {
	read, isMissing := s.missing[k]
	if !isMissing {
		return ""
	}
	return read.Kind.GVK.Kind + " " + read.Key.String()
}

// snapshotCache holds the newest snapshot, because the workers cannot use the
// queue while it is copied, and a long queue takes a while.
type snapshotCache struct {
	// mu is held while a snapshot is taken, so that concurrent requests share the
	// result. It is acquired before recorder.mu.
	mu     sync.Mutex
	newest *controllerSnapshot // nil at first, and after invalidateSnapshot

	// fullUsed is set if fullSnapshot has returned the last snapshot. The
	// next one is then full too, so that it need not be taken twice.
	fullUsed bool
}

// A result is reused for costFactor times as long as it took to make, within these
// limits. So snapshots of a long queue take about 1% of the time. maxCacheTime
// matters if the process is short of CPU, so that everything takes long.
const (
	minCacheTime = 100 * time.Millisecond
	maxCacheTime = 30 * time.Second
	costFactor   = 100
)

// cacheTime returns for how long to reuse a result.
func cacheTime(took time.Duration) time.Duration {
	return min(max(minCacheTime, costFactor*took), maxCacheTime)
}

// snapshot returns a snapshot of the controller. It may be slightly old, and need
// not be full.
func (r *recorder) snapshot() *controllerSnapshot {
	r.snapshots.mu.Lock()
	defer r.snapshots.mu.Unlock()

	if cached := r.snapshots.newest; cached == nil || cached.hasExpired(time.Now()) {
		r.renewSnapshot(r.snapshots.fullUsed)
	}
	return r.snapshots.newest
}

// fullSnapshot is like snapshot, but the result has each key. The overview needs only
// sums and a few keys, which take much less time and memory.
func (r *recorder) fullSnapshot() *controllerSnapshot {
	r.snapshots.mu.Lock()
	defer r.snapshots.mu.Unlock()

	cached := r.snapshots.newest
	if cached == nil || !cached.isFull || cached.hasExpired(time.Now()) {
		r.renewSnapshot(true /* full */)
	}
	r.snapshots.fullUsed = true
	return r.snapshots.newest
}

// renewSnapshot replaces the newest snapshot. The caller holds snapshots.mu.
func (r *recorder) renewSnapshot(isFull bool) {
	// The collector may free the old snapshot while the new one is taken.
	r.snapshots.newest = nil
	r.snapshots.newest = r.takeSnapshot(time.Now(), isFull)
	r.snapshots.fullUsed = false
}

// hasExpired reports whether a snapshot is too old to be reused.
func (s *controllerSnapshot) hasExpired(now time.Time) bool {
	return now.Sub(s.time) >= cacheTime(s.took)
}

// dropOutdatedSnapshot is called while the queue is empty. It frees a snapshot that has
// expired or has queued keys. Any other stays, because it may be costly to take again.
func (r *recorder) dropOutdatedSnapshot() {
	r.snapshots.mu.Lock()
	defer r.snapshots.mu.Unlock()

	cached := r.snapshots.newest
	if cached == nil {
		return
	}
	if cached.status.Keys.Queued > 0 || cached.hasExpired(time.Now()) {
		r.snapshots.newest = nil
	}
}

// takeSnapshot returns a new snapshot of the controller.
func (r *recorder) takeSnapshot(now time.Time, isFull bool) *controllerSnapshot {
	// Read the objects before the keys. Otherwise an object that is added in
	// between would have no key, and seem to be idle.
	var objects []watch.Key
	if isFull {
		objects = slices.Collect(r.controller.Objects)
	}
	status := r.controller.Status()
	keys := r.controller.Keys()
	isStopping := r.isStopping()
	if isStopping {
		keys = statesWhileStopping(keys)
	}

	snap := &controllerSnapshot{
		time:        now,
		kind:        status.Kind,
		handlerName: status.Name,
		stuck:       status.Stuck,
		fights:      status.Fights,
		moves:       status.Replicas.Moves,
		isStopping:  isStopping,
		isDryRun:    status.DryRun,
		objects:     objects,
		isFull:      isFull,
		status: dashapi.Controller{
			Name:         r.name,
			Kind:         status.Kind.String(),
			ObjectKind:   status.Kind.GVK.Kind,
			Manager:      status.FieldManager,
			Workers:      status.Workers,
			AllBusySince: status.AllBusySince,
			ForeignQueue: status.ForeignQueue,
			LengthOnly:   status.LengthOnly,
			RunsProgram:  status.RunsProgram,
		},
	}
	if tracker, ok := r.controller.(telemetry.ReadTracker); ok {
		snap.missing = tracker.MissingObjects()
	}

	// The State stays empty if nothing keeps the controller from working.
	// controllerDocument then derives it from the queue and the workers.
	doc := &snap.status
	switch {
	case status.AwaitsElection:
		doc.State = standby
	case !status.Synced:
		doc.State = notStarted
	}
	addReplicas(doc, status.Replicas, now)
	r.addKeys(snap, keys, &status, r.addRuns(snap))

	snap.took = time.Since(now)
	return snap
}

// addKeys adds the keys that are not idle to a new snapshot, and counts them by state.
// runs comes from addRuns.
func (r *recorder) addKeys(
	s *controllerSnapshot, keys []telemetry.KeyStatus, status *telemetry.Status, runs map[watch.Key]runSummary,
) {
	if s.isFull {
		s.keys = make([]keyEntry, 0, len(keys))
		s.keyIndex = make(map[watch.Key]int, len(keys))
	}
	s.queuedByNamespace = map[string]int{}
	s.missingButActive = map[watch.Key]bool{}

	doc := &s.status
	failures := newFailureCollector(r, s.isFull)
	for i := range keys {
		k := &keys[i]
		entry := newKeyEntry(k, doc.ObjectKind)
		if k.State == telemetry.Queued && !status.LengthOnly {
			// Queued keys come in the order in which they will run, so those that
			// were counted so far are ahead of this one.
			entry.ahead = doc.Keys.Queued
		}
		entry.MissingObject = s.missingObjectOf(k.Key)
		if status.ForeignQueue {
			// The classes of priority are those of Hark's own queue.
			entry.Class = ""
		}
		if summary, hasHistory := runs[k.Key]; hasHistory {
			entry.addRuns(summary)
		}

		s.addKey(&entry)
		if entry.Failing {
			failures.add(&entry)
		}

		hasKnownWait := k.State == telemetry.Queued && !k.Since.IsZero()
		if hasKnownWait && (doc.OldestQueued.IsZero() || k.Since.Before(doc.OldestQueued)) {
			doc.OldestQueued = k.Since
		}
	}
	s.failures = failures.finish()

	// Another library's queue may reveal only its length. Then the keys above do
	// not tell how many are queued, nor since when.
	if status.LengthOnly && !s.isStopping {
		doc.Keys.Queued = status.Queue.Queued
		doc.OldestQueued = time.Time{}
	}

	// An idle key can have a missing object too, and the loop has not visited the
	// idle keys. So replace its count.
	doc.Keys.MissingObject = len(s.missing)
}

// addKey counts a key, and keeps a copy where the snapshot needs one.
func (s *controllerSnapshot) addKey(k *keyEntry) {
	if s.isFull {
		s.keyIndex[k.name] = len(s.keys)
		s.keys = append(s.keys, *k)
	}

	countKey(&s.status.Keys, k)
	if k.State == queued {
		s.queuedByNamespace[k.name.Namespace]++
	}
	if k.MissingObject != "" && (k.Failing || k.State == running) {
		s.missingButActive[k.name] = true
	}

	isActive := k.State == running || k.State == waiting
	if isActive || k.Stuck || k.loop != nil {
		s.notable = append(s.notable, new(*k))
	}
}

// notStarted is the state of a controller whose caches are not complete yet.
const notStarted = "not-started"

// informerDocuments returns the documents of the controller's informers. Unlike
// a snapshot, they are not cached.
func (r *recorder) informerDocuments() []dashapi.Informer {
	var list []dashapi.Informer
	for _, s := range r.controller.Status().Informers {
		list = append(list, informerDocument(s))
	}
	return list
}

// invalidateSnapshot makes the next call of snapshot take a new one.
func (r *recorder) invalidateSnapshot() {
	r.snapshots.mu.Lock()
	defer r.snapshots.mu.Unlock()
	r.snapshots.newest = nil
}

// runSummary is what the entry of a key needs from its history.
type runSummary struct {
	waitingSince time.Time
	last         *finishedRun // nil if no run has ended
	firstTry     *finishedRun // of the series of failures, if last has failed
}

// addRuns completes a new snapshot with what only the histories know: the last
// run of each key, and which keys run very often. It returns their summaries.
func (r *recorder) addRuns(snap *controllerSnapshot) map[watch.Key]runSummary {
	r.mu.Lock()
	defer r.mu.Unlock()

	if snap.isFull {
		snap.succeeded = r.successes.all()
	}

	snap.frequent = map[watch.Key]int{}
	snap.lastRuns = make(map[watch.Key]*finishedRun, len(r.keys))
	summaries := make(map[watch.Key]runSummary, len(r.keys))
	for k, history := range r.keys {
		if len(history.runs) == 0 {
			summaries[k] = runSummary{waitingSince: history.waitingSince}
			continue
		}

		last := history.runs[len(history.runs)-1]
		summaries[k] = runSummary{history.waitingSince, last, history.firstTry()}
		snap.lastRuns[k] = last
		if last.loop.Runs >= minLoopRuns && last.loop.Rest <= 0 {
			snap.looping = append(snap.looping, k)
		}
		if runs := history.recent.total(snap.time); runs >= frequentRuns {
			snap.frequent[k] = runs
		}
	}
	return summaries
}
