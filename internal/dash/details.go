package dash

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// This file builds the document for the page of a single key (the namespace and
// name of an object that a controller reconciles). The page shows the key's
// state, its last runs (reconciles), what those have read, and its object.

// noNamespace stands for the namespace of a cluster-scoped object in an ID.
const noNamespace = "-"

// keyID returns the name of a key in URLs and documents:
// CONTROLLER/NAMESPACE/NAME.
func (r *recorder) keyID(k watch.Key) string {
	return r.name + "/" + cmp.Or(k.Namespace, noNamespace) + "/" + k.Name
}

// findKey is the inverse of recorder.keyID. It returns an error if the ID is
// malformed or names no controller, but does not check that the controller has
// the key.
func (d *Dashboard) findKey(id string) (*recorder, watch.Key, error) {
	// Count from the end, because a controller's name may contain slashes.
	parts := strings.Split(id, "/")
	n := len(parts)
	if n < 3 || parts[n-1] == "" || parts[n-2] == "" {
		return nil, watch.Key{}, fmt.Errorf(
			"%q is no key: want CONTROLLER/NAMESPACE/NAME, with %s for no namespace",
			id, noNamespace)
	}

	k := watch.Key{Namespace: parts[n-2], Name: parts[n-1]}
	if k.Namespace == noNamespace {
		k.Namespace = ""
	}

	controller := strings.Join(parts[:n-2], "/")
	controllers, _ := d.controllersAndInformers()
	for _, r := range controllers {
		if r.name == controller {
			return r, k, nil
		}
	}
	return nil, k, fmt.Errorf("the dashboard shows no controller %q", controller)
}

// keyDetails returns the document of /api/keys/ID. The error says why there is
// no such key.
func (d *Dashboard) keyDetails(id string) (*dashapi.KeyDetails, error) {
	r, k, err := d.findKey(id)
	if err != nil {
		return nil, err
	}

	now := time.Now()
	fleet := d.surveyInformers(now)
	informers, ids := fleet.sums()
	if fleet.hosts.IsFleet() {
		// A sum also fails if only another cluster does.
		informers = fleet.byHost()[r.controller.Status().Host].failingInformers(ids)
	}

	snap := r.fullSnapshot() // first, so that the status comes from it too
	status := r.controllerDocument(now, ids)
	details := &dashapi.KeyDetails{Time: now, WaitsFor: status.WaitsFor, Runs: []dashapi.Run{}}

	// An object that was created after the snapshot has no entry there, and so
	// would seem to be idle. Take a new snapshot in that case.
	object, exists := r.controller.Object(k)
	if exists && !slices.Contains(snap.objects, k) {
		r.invalidateSnapshot()
		snap = r.fullSnapshot()
	}

	// Take the key's state from the best source that knows it: the queue, the
	// cache, or the history of an object that is gone.
	i, hasEntry := snap.keyIndex[k]
	var found keyEntry
	switch {
	case hasEntry:
		found = snap.keys[i]
	case exists, snap.lastRuns[k] != nil:
		found = snap.idleEntry(k)
	default:
		return nil, r.explainUnknownKey(k, &status)
	}

	details.Ahead = found.ahead
	details.Stack = found.stack
	details.Key = r.keyDocument(found)
	if r.isSlowed(&found, now) {
		details.Loop = r.loopDocument(found.name, found.loop.Since, now)
	}
	details.FrequentRuns = snap.frequent[k]
	details.Stale = r.staleInformers(&status, informers)

	r.addHistory(&found, details)
	r.addReads(k, details)
	if exists {
		details.Object = d.redactedObject(snap.kind, object)
		details.UnwatchedChildren = r.unwatchedChildren(object)
		// Another library's queue may not tell whether a run is due, and a controller
		// that has stopped queues nothing. So at least say whether the object has
		// changed since its last run.
		mayMissChanges := r.hasForeignQueue || snap.isStopping
		if mayMissChanges && found.State != running {
			details.Changed = r.hasChangedSinceRun(object)
		}
	}
	return details, nil
}

// staleInformers returns the informers from which the controller may read
// outdated objects, because they have synced but are failing now.
func (r *recorder) staleInformers(
	status *dashapi.Controller, informers []dashapi.Informer,
) (stale []dashapi.Stale) {
	for _, informer := range informers {
		// Another library's controller may watch or read any kind.
		mayBeUsed := r.hasForeignQueue || usesInformer(status, informer.ID)
		if mayBeUsed && informer.Synced && isFailing(&informer) {
			stale = append(stale, dashapi.Stale{
				Informer: informer.ID,
				Since:    informer.Since,
			})
		}
	}
	return stale
}

// hasChangedSinceRun reports whether the last run of an object is known to have
// seen a different version than the given one.
func (r *recorder) hasChangedSinceRun(object *wire.Object) bool {
	// The version is 0 if no run is remembered, or the last one had no object.
	reconciled := r.copyHistory(object.Key()).reconciledVersion
	return reconciled != 0 && reconciled != versionOf(object)
}

// maxReads limits the reads on the page of a key.
const maxReads = 100

// addReads adds the Gets and Lists that the key's reconciles have made, and
// whose results requeue the key when they change. It adds nothing if the
// controller does not track reads.
func (r *recorder) addReads(k watch.Key, details *dashapi.KeyDetails) {
	tracker, ok := r.controller.(telemetry.ReadTracker)
	if !ok {
		return
	}

	reads := tracker.Reads(k)
	details.MoreReads = max(0, len(reads)-maxReads)
	for _, read := range reads[:len(reads)-details.MoreReads] {
		details.Reads = append(details.Reads, dashapi.Read{
			Kind:      read.Kind.GVK.Kind,
			Namespace: read.Key.Namespace,
			Name:      read.Key.Name,
			List:      read.IsList,
			Selector:  read.Selector,
			Empty:     read.IsEmpty,
		})
	}
}

// explainUnknownKey returns a codedError that says why a controller does
// not have an object. The object may exist nevertheless: the informer of its
// kind may be failing, may not have listed yet, or may watch only some
// namespaces or labels.
func (r *recorder) explainUnknownKey(k watch.Key, status *dashapi.Controller) error {
	var scopes []string
	synced := true
	watchesAll := false
	for _, informer := range r.controller.Status().Informers {
		i := informerDocument(informer)
		if i.Resource != status.Kind {
			continue
		}
		if isFailing(&i) {
			text := fmt.Sprintf("%s is not in the cache, but may exist: the watch of %s fails",
				k, i.Resource)
			if i.Reason != nil {
				text += ": " + i.Reason.Message
			}
			return &codedError{code: "not-known", text: text}
		}
		scopes = append(scopes, i.Scope)
		synced = synced && i.Synced
		watchesAll = watchesAll || informer.SelectsAll()
	}

	switch {
	case len(scopes) == 0 && r.controller.Status().Synced:
		// The controller works, but reports no informer that could explain more.
		return codedErrorf("not-watched", "%s knows no key %s", r.name, k)
	case len(scopes) == 0 || !synced:
		return codedErrorf("not-synced", "%s has not been listed yet", status.Kind)
	case watchesAll:
		// There is no selection to point out.
		return codedErrorf("not-watched", "the cache has no %s %s", status.ObjectKind, k)
	}
	return codedErrorf("not-watched", "the cache has no %s %s among those that %s watches (%s)",
		status.ObjectKind, k, r.name, strings.Join(scopes, "; "))
}

// addHistory adds the remembered runs and dropped changes of a key.
func (r *recorder) addHistory(k *keyEntry, details *dashapi.KeyDetails) {
	history := r.copyHistory(k.name)
	details.Dropped = r.droppedDocument(k, history)
	for i, run := range slices.Backward(history.runs) {
		shown := r.runDocument(run)
		shown.Key = "" // the page names the key already
		details.Runs = append(details.Runs, shown)
		if gap := history.gapBefore(i); gap > 0 {
			details.Runs = append(details.Runs, dashapi.Run{Gap: gap})
		}
	}

	// The steps follow a change from the watch to its run. The items of a plain
	// workqueue have no Kind and no watch, and with another library's queue it is
	// not known which change caused a run.
	if k.Kind != "" && !r.hasForeignQueue {
		details.Steps = stepTimes(k, history.runs)
	}
}

// stepTimes returns when the newest change of a key reached each step on its
// way from the watch to the end of its run, in seconds after it was received.
// It returns nil if that is not known.
func stepTimes(k *keyEntry, runs []*finishedRun) *dashapi.Steps {
	// An informer stores a change as soon as it receives it, so Stored is 0.
	steps := &dashapi.Steps{Stored: new(0.0)}
	offset := func(t time.Time) *float64 { return new(max(0, t.Sub(steps.Received).Seconds())) }

	// A change whose first run has not ended is not in runs yet.
	hasNewChange := k.cause != nil && !k.cause.WasTried && !k.cause.Received.IsZero()
	if c := k.cause; k.isPending() && hasNewChange {
		steps.Received = c.Received
		steps.Delivered = offset(c.Queued)
		steps.Queued = offset(c.Queued)
		if k.State == running {
			steps.Started = offset(k.Since)
		}
		return steps
	}

	if len(runs) == 0 || k.State == elsewhere {
		return nil
	}

	// Otherwise, find the last run that a change has caused, and skip the retries
	// and requeues after it. If no such run is remembered, take the oldest run.
	i := len(runs) - 1
	isObjectChange := func(c *runCause) bool { return c.Kind != "" }
	for i > 0 && !slices.ContainsFunc(runs[i].causes, isObjectChange) {
		i--
	}

	// Measure from the earliest change that this run handled. If it handled none,
	// measure from the time at which the key was queued.
	run := runs[i]
	queuedAt := run.Started.Add(-time.Duration(run.Waited * float64(time.Second)))
	delivered := queuedAt
	steps.Received = queuedAt
	for _, c := range run.causes {
		isEarlier := !c.received.IsZero() && c.received.Before(steps.Received)
		if isObjectChange(c) && isEarlier {
			steps.Received = c.received
			delivered = c.Time
		}
	}
	steps.Delivered = offset(delivered)
	steps.Queued = offset(queuedAt)
	steps.Started = offset(run.Started)
	steps.Ended = offset(run.Ended)
	return steps
}

// runDocument returns the document of a run. It may decode objects and search
// the error for Secrets, so the caller must not hold mu.
func (r *recorder) runDocument(run *finishedRun) dashapi.Run {
	shown := run.Run
	shown.Error = run.errorText()
	shown.WaitUnknown = r.hasForeignQueue
	shown.Key = r.keyID(run.key)
	for _, c := range run.causes {
		shown.Causes = append(shown.Causes, r.causeDocument(c))
	}
	return shown
}
