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

	// objects holds the keys of all cached objects of the controller's own kind, if
	// hasObjects is set: see snapshotWithObjects.
	objects    []watch.Key
	hasObjects bool

	// keys holds the keys that are not idle, for example because they are queued,
	// running or failing. Such a key need not have an object.
	keys []keyEntry
	// keyIndex holds the index in keys of each of those keys.
	keyIndex map[watch.Key]int
	// notable holds those of keys that are running, stuck, waiting or slowed down. The
	// overview looks for these several times a second, and they are usually few.
	notable []*keyEntry
	// queuedByNamespace counts those of keys that are queued.
	queuedByNamespace map[string]int
	// failures holds those of keys that are failing.
	failures []*similarFailures
	// missing holds the keys whose reconciles have tried to read an object that is
	// not in the cache, each with one such read. It is nil if the controller does
	// not track reads.
	missing map[watch.Key]telemetry.Read

	// These come from the recorder's histories.
	lastRuns map[watch.Key]*finishedRun // the last run of each key
	frequent map[watch.Key]int          // runs in the last minute, if at least frequentRuns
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

	// objectsUsed is set if snapshotWithObjects has returned the last snapshot. The
	// next one then gets objects too, so that it need not be taken twice.
	objectsUsed bool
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

// snapshot returns a snapshot of the controller. It may be slightly old, and may
// lack the objects.
func (r *recorder) snapshot() *controllerSnapshot {
	r.snapshots.mu.Lock()
	defer r.snapshots.mu.Unlock()

	if cached := r.snapshots.newest; cached == nil || cached.hasExpired(time.Now()) {
		r.renewSnapshot(r.snapshots.objectsUsed)
	}
	return r.snapshots.newest
}

// snapshotWithObjects is like snapshot, but the result has the objects. The overview
// does without them, because there may be far more objects than keys that are not idle.
func (r *recorder) snapshotWithObjects() *controllerSnapshot {
	r.snapshots.mu.Lock()
	defer r.snapshots.mu.Unlock()

	cached := r.snapshots.newest
	if cached == nil || !cached.hasObjects || cached.hasExpired(time.Now()) {
		r.renewSnapshot(true /* with objects */)
	}
	r.snapshots.objectsUsed = true
	return r.snapshots.newest
}

// renewSnapshot replaces the newest snapshot. The caller holds snapshots.mu.
func (r *recorder) renewSnapshot(withObjects bool) {
	// The collector may free the old snapshot while the new one is taken.
	r.snapshots.newest = nil
	r.snapshots.newest = r.takeSnapshot(time.Now(), withObjects)
	r.snapshots.objectsUsed = false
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
func (r *recorder) takeSnapshot(now time.Time, withObjects bool) *controllerSnapshot {
	// Read the objects before the keys. Otherwise an object that is added in
	// between would have no key, and seem to be done.
	var objects []watch.Key
	if withObjects {
		objects = slices.Collect(r.controller.Objects)
	}
	status := r.controller.Status()
	keys := r.controller.Keys()

	snap := &controllerSnapshot{
		time:        now,
		kind:        status.Kind,
		handlerName: status.Name,
		stuck:       status.Stuck,
		fights:      status.Fights,
		moves:       status.Replicas.Moves,
		objects:     objects,
		hasObjects:  withObjects,
		lastRuns:    map[watch.Key]*finishedRun{},
		status: dashapi.Controller{
			Name:         r.name,
			Kind:         status.Kind.String(),
			ObjectKind:   status.Kind.GVK.Kind,
			Manager:      status.FieldManager,
			Workers:      status.Workers,
			AllBusySince: status.AllBusySince,
			ForeignQueue: status.ForeignQueue,
			LengthOnly:   status.LengthOnly,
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
	snap.addKeys(keys, &status)
	r.addRuns(snap)
	snap.failures = r.collectFailures(snap.keys)

	snap.took = time.Since(now)
	return snap
}

// addKeys fills in the keys that are not idle, and counts them by state.
func (s *controllerSnapshot) addKeys(keys []telemetry.KeyStatus, status *telemetry.Status) {
	doc := &s.status
	s.keys = make([]keyEntry, len(keys))
	s.keyIndex = make(map[watch.Key]int, len(keys))
	s.queuedByNamespace = map[string]int{}
	for i, k := range keys {
		entry := newKeyEntry(&k, doc.ObjectKind)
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

		s.keys[i] = entry
		s.keyIndex[k.Key] = i
		countKey(&doc.Keys, &s.keys[i])
		if entry.State == queued {
			s.queuedByNamespace[k.Key.Namespace]++
		}

		isActive := entry.State == running || entry.State == waiting
		if isActive || entry.Stuck || entry.loop != nil {
			s.notable = append(s.notable, &s.keys[i])
		}

		hasKnownWait := k.State == telemetry.Queued && !k.Since.IsZero()
		if hasKnownWait && (doc.OldestQueued.IsZero() || k.Since.Before(doc.OldestQueued)) {
			doc.OldestQueued = k.Since
		}
	}

	// Another library's queue may reveal only its length. Then the keys above do
	// not tell how many are queued, nor since when.
	if status.LengthOnly {
		doc.Keys.Queued = status.Queue.Queued
		doc.OldestQueued = time.Time{}
	}

	// An idle key can have a missing object too, and the loop has not visited the
	// idle keys. So replace its count.
	doc.Keys.MissingObject = len(s.missing)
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

// addRuns completes a new snapshot with what only the histories know: the last
// run of each key, which keys run very often, and since when a key has been
// waiting or failing. snap.keys must be filled in already.
func (r *recorder) addRuns(snap *controllerSnapshot) {
	r.mu.Lock()
	defer r.mu.Unlock()

	snap.frequent = map[watch.Key]int{}
	for k, history := range r.keys {
		i, hasEntry := snap.keyIndex[k]
		if hasEntry && snap.keys[i].State == waiting {
			snap.keys[i].Since = history.waitingSince
		}

		if len(history.runs) == 0 {
			continue
		}
		last := history.runs[len(history.runs)-1]
		snap.lastRuns[k] = last
		if runs := history.recent.total(snap.time); runs >= frequentRuns {
			snap.frequent[k] = runs
		}

		if !hasEntry {
			continue
		}
		entry := &snap.keys[i]
		entry.Duration = last.Duration

		// The queue knows only the last failure, and the history also the first.
		if entry.isRetried() && last.failed {
			entry.failingSince = history.runs[history.firstTry()].Ended
		}

		// Date a retrying key from its first failure, and a scheduled key from the
		// run that asked for the next one.
		switch entry.State {
		case retrying:
			entry.Since = entry.failingSince
		case scheduled:
			entry.Since = last.Ended
		}
	}
}
