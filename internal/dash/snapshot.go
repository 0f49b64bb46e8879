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

// controllerSnapshot is the state of a controller and its keys. Requests share
// it, so it must not be modified once snapshot has returned it.
type controllerSnapshot struct {
	time time.Time     // when it was taken
	took time.Duration // how long that took

	// These come from the controller's Status.
	kind        kube.Kind
	status      dashapi.Controller // recorder.status completes a copy of it
	handlerName string             // the name of its event handlers
	stuck       int                // the number of stuck reconciles
	fights      []telemetry.Fight
	moves       []membership.Move

	// These come from its cache and its queue.
	objects  []watch.Key
	keys     []keyEntry                   // the keys that are not idle
	keyIndex map[watch.Key]int            // the index of each of them in keys
	missing  map[watch.Key]telemetry.Read // see telemetry.ReadTracker.MissingObjects

	// These come from the recorder's histories.
	lastRuns map[watch.Key]*finishedRun // the last run of each key
	frequent map[watch.Key]int          // runs in the last minute, if at least frequentRuns
}

// missingObjectOf names an object that a key has read but that does not exist,
// as in "Secret shop/tls". It returns "" if there is none.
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
	mu     sync.Mutex
	newest *controllerSnapshot
}

// A snapshot is reused for minCacheTime, or for costFactor times as long as it
// took to make if that is longer. So snapshots of a long queue take about 3% of
// the time.
const (
	minCacheTime = 100 * time.Millisecond
	costFactor   = 30
)

// snapshot returns a snapshot of the controller. It may be slightly old.
func (r *recorder) snapshot() *controllerSnapshot {
	r.snapshots.mu.Lock()
	defer r.snapshots.mu.Unlock()

	now := time.Now()
	cached := r.snapshots.newest
	if cached != nil && now.Sub(cached.time) < max(minCacheTime, costFactor*cached.took) {
		return cached
	}

	r.snapshots.newest = r.takeSnapshot(now)
	return r.snapshots.newest
}

// takeSnapshot returns a new snapshot of the controller.
func (r *recorder) takeSnapshot(now time.Time) *controllerSnapshot {
	// Read the objects before the keys. Otherwise an object that is added in
	// between would have no key, and seem to be done.
	objects := slices.Collect(r.controller.Objects)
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

	// The State stays empty if the controller may work. recorder.status then
	// derives it from the queue and the workers.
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

	snap.took = time.Since(now)
	return snap
}

// addKeys fills in the keys that are not idle, and counts them by state.
func (s *controllerSnapshot) addKeys(keys []telemetry.KeyStatus, status *telemetry.Status) {
	doc := &s.status
	s.keys = make([]keyEntry, len(keys))
	s.keyIndex = make(map[watch.Key]int, len(keys))
	for i, k := range keys {
		entry := newKeyEntry(&k, doc.ObjectKind)
		if k.State == telemetry.Queued && !status.LengthOnly {
			// Queued keys come in the order in which they will run, so those that
			// were counted so far are ahead of this one.
			entry.ahead = doc.Keys.Queued
		}
		entry.MissingObject = s.missingObjectOf(k.Key)
		if status.ForeignQueue {
			entry.Class = ""
		}

		s.keys[i] = entry
		s.keyIndex[k.Key] = i
		countKey(&doc.Keys, &s.keys[i])

		hasKnownWait := k.State == telemetry.Queued && !k.Since.IsZero()
		if hasKnownWait && (doc.OldestQueued.IsZero() || k.Since.Before(doc.OldestQueued)) {
			doc.OldestQueued = k.Since
		}
	}

	if status.LengthOnly {
		doc.Keys.Queued = status.Queue.Queued
		doc.OldestQueued = time.Time{}
	}

	// Idle keys can miss an object too, and the loop has not counted those.
	doc.Keys.MissingObject = len(s.missing)
}

// notStarted is the state of a controller whose caches are not complete yet.
const notStarted = "not-started"

// informers returns the documents of the controller's informers.
func (r *recorder) informers() []dashapi.Informer {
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
// run of each key, and since when a key has been waiting or failing.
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
		switch entry.State {
		case retrying:
			entry.Since = entry.failingSince
		case scheduled:
			entry.Since = last.Ended
		}
	}
}
