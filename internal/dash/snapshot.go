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
	time     time.Time
	took     time.Duration
	kind     kube.Kind
	status   dashapi.Controller
	handlers string // the name of its event handlers
	objects  []watch.Key
	keys     []keyEntry
	places   map[watch.Key]int            // in keys
	ended    map[watch.Key]*finishedRun   // the last runs of remembered keys
	missing  map[watch.Key]telemetry.Read // see telemetry.ReadTracker.MissingObjects
	frequent map[watch.Key]int            // the runs of the last minute, from frequentRuns on
	stuck    int                          // reconciles
	fights   []telemetry.Fight
	moves    []membership.Move
}

// hasObjects reports whether the keys name objects. Those of a pool without an
// informer do not.
func (v *controllerSnapshot) hasObjects() bool {
	return !v.kind.GVK.Empty() || v.status.State == notStarted
}

// missingObjectOf returns dashapi.Key.MissingObject.
func (v *controllerSnapshot) missingObjectOf(k watch.Key) string {
	read, isMissing := v.missing[k]
	if !isMissing {
		return ""
	}
	return read.Kind.GVK.Kind + " " + read.Key.String()
}

// snapshotCache holds the newest snapshot, because copying a long queue blocks it.
type snapshotCache struct {
	mu     sync.Mutex
	newest *controllerSnapshot
}

// A snapshot is reused for minAge, or for costFactor times as long as it took
// to make if that is longer. So snapshots of a long queue take about 3% of the
// time.
const (
	minAge     = 100 * time.Millisecond
	costFactor = 30
)

// snapshot returns a snapshot of the controller. It may be slightly old.
func (r *recorder) snapshot() *controllerSnapshot {
	r.views.mu.Lock()
	defer r.views.mu.Unlock()

	now := time.Now()
	if v := r.views.newest; v != nil && now.Sub(v.time) < max(minAge, costFactor*v.took) {
		return v
	}

	// Read the objects before the keys. Otherwise an object that is added in
	// between would have no key, and seem to be done.
	objects := slices.Collect(r.controller.Objects)
	s, keys := r.controller.Status(), r.controller.Keys()
	v := &controllerSnapshot{
		time:     now,
		kind:     s.Kind,
		handlers: s.Name,
		objects:  objects,
		ended:    map[watch.Key]*finishedRun{},
		status: dashapi.Controller{
			Name:         r.name,
			Kind:         s.Kind.String(),
			ObjectKind:   s.Kind.GVK.Kind,
			Manager:      s.FieldManager,
			Workers:      s.Workers,
			AllBusySince: s.AllBusySince,
			ForeignQueue: s.ForeignQueue,
			LengthOnly:   s.LengthOnly,
		},
	}
	v.stuck = s.Stuck
	v.fights = s.Fights
	v.moves = s.Replicas.Moves
	if tracker, ok := r.controller.(telemetry.ReadTracker); ok {
		v.missing = tracker.MissingObjects()
	}

	c := &v.status
	switch {
	case s.AwaitsElection:
		c.State = standby
	case !s.Synced:
		c.State = notStarted
	}
	addReplicas(c, s.Replicas, now)

	v.keys = make([]keyEntry, len(keys))
	v.places = make(map[watch.Key]int, len(keys))
	for i, k := range keys {
		v.places[k.Key] = i
		v.keys[i] = newKeyEntry(&k, c.ObjectKind)
		if k.State == telemetry.Queued && !s.LengthOnly {
			v.keys[i].ahead = c.Keys.Queued
		}
		v.keys[i].MissingObject = v.missingObjectOf(k.Key)
		if s.ForeignQueue {
			v.keys[i].Class = ""
		}
		countKey(&c.Keys, &v.keys[i])

		hasKnownWait := k.State == telemetry.Queued && !k.Since.IsZero()
		if hasKnownWait && (c.OldestQueued.IsZero() || k.Since.Before(c.OldestQueued)) {
			c.OldestQueued = k.Since
		}
	}

	if s.LengthOnly {
		c.Keys.Queued = s.Queue.Queued
		c.OldestQueued = time.Time{}
	}

	// Idle keys can miss an object too, and the loop has not counted those.
	c.Keys.MissingObject = len(v.missing)
	r.addRuns(v)

	v.took = time.Since(now)
	r.views.newest = v
	return v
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
	r.views.mu.Lock()
	defer r.views.mu.Unlock()
	r.views.newest = nil
}

// addRuns adds the remembered runs of the keys.
func (r *recorder) addRuns(v *controllerSnapshot) {
	r.mu.Lock()
	defer r.mu.Unlock()

	v.frequent = map[watch.Key]int{}
	for k, m := range r.keys {
		i, ok := v.places[k]
		if ok && v.keys[i].State == waiting {
			v.keys[i].Since = m.waitingSince
		}

		if len(m.runs) == 0 {
			continue
		}
		last := m.runs[len(m.runs)-1]
		v.ended[k] = last
		if runs := m.recent.total(v.time); runs >= frequentRuns {
			v.frequent[k] = runs
		}

		if !ok {
			continue
		}
		s := &v.keys[i]
		s.Duration = last.Duration
		if s.isRetried() && last.failed {
			s.failingSince = m.runs[m.firstTry()].Ended
		}
		switch s.State {
		case retrying:
			s.Since = s.failingSince
		case scheduled:
			s.Since = last.Ended
		}
	}
}
