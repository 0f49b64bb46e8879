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

// noNamespace stands for the namespace of a cluster-scoped object in an ID.
const noNamespace = "-"

func (r *recorder) keyID(k watch.Key) string {
	return r.name + "/" + cmp.Or(k.Namespace, noNamespace) + "/" + k.Name
}

// findKey returns the controller and the key that an ID names.
func (d *Dashboard) findKey(id string) (*recorder, watch.Key, error) {
	// Count from the end, because a controller's name may contain slashes.
	parts := strings.Split(id, "/")
	n := len(parts)
	if n < 3 || parts[n-1] == "" || parts[n-2] == "" {
		return nil, watch.Key{}, fmt.Errorf(
			"%q is no key: want CONTROLLER/NAMESPACE/NAME, with %s for no namespace",
			id,
			noNamespace)
	}

	k := watch.Key{Namespace: parts[n-2], Name: parts[n-1]}
	if k.Namespace == noNamespace {
		k.Namespace = ""
	}

	controllers, _ := d.controllersAndInformers()
	for _, r := range controllers {
		if r.name == strings.Join(parts[:n-2], "/") {
			return r, k, nil
		}
	}
	return nil, k, fmt.Errorf("the dashboard shows no controller %q",
		strings.Join(parts[:n-2], "/"))
}

// keyDetails returns the document of /api/keys/ID. The error says why there is
// no such key.
func (d *Dashboard) keyDetails(id string) (*dashapi.KeyDetails, error) {
	r, k, err := d.findKey(id)
	if err != nil {
		return nil, err
	}

	now := time.Now()
	informers, ids := d.informerList(now)
	status := r.status(now, ids)
	v := r.snapshot()
	details := &dashapi.KeyDetails{Time: now, WaitsFor: status.WaitsFor, Runs: []dashapi.Run{}}

	// An object that is newer than the snapshot would seem to be done, so it
	// takes a new snapshot.
	object, exists := r.controller.Object(k)
	if exists && !slices.Contains(v.objects, k) {
		r.invalidateSnapshot()
		v = r.snapshot()
	}

	i, known := v.places[k]
	var found keyEntry
	switch {
	case known:
		found = v.keys[i]
	case exists:
		found = v.idleEntry(k)
	case v.ended[k] != nil:
		found = v.historyOnlyEntry(k)
	default:
		return nil, r.explainUnknownKey(k, &status)
	}

	details.Ahead = found.ahead
	details.Stack = found.stack
	details.Key = r.keyDocument(found)
	if r.isLooping(&found, now) {
		details.Loop = r.loopDocument(found.name, found.loop.Since, now)
	}
	details.FrequentRuns = v.frequent[k]

	for _, informer := range informers {
		// Another library's controller may watch or read any kind.
		mayBeUsed := r.hasForeignQueue || usesInformer(&status, informer.ID)
		if mayBeUsed && informer.Synced && isFailing(&informer) {
			details.Stale = append(details.Stale, dashapi.Stale{
				Informer: informer.ID,
				Since:    informer.Since,
			})
		}
	}

	r.addHistory(&found, details)
	r.addReads(k, details)
	if exists {
		details.Object = d.redactedObject(v.kind, object)
		details.UnwatchedChildren = r.unwatchedChildren(object)
		details.Changed = r.hasForeignQueue && found.State != running && r.hasChangedSinceRun(object)
	}
	return details, nil
}

func (r *recorder) hasChangedSinceRun(object *wire.Object) bool {
	reconciled := r.copyHistory(object.Key()).reconciledVersion
	return reconciled != 0 && reconciled != versionOf(object)
}

// maxReads limits the reads on the page of a key.
const maxReads = 100

// addReads adds what a key depends on, if its controller tracks that.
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
			List:      read.List,
			Selector:  read.Selector,
			Empty:     read.IsEmpty,
		})
	}
}

// unknownKeyError is the error of a key that a controller does not have.
type unknownKeyError struct{ code, text string }

func (e *unknownKeyError) Error() string { return e.text }

// explainUnknownKey says why a controller does not have an object.
func (r *recorder) explainUnknownKey(k watch.Key, status *dashapi.Controller) error {
	var scopes []string
	synced := true
	for _, i := range r.informers() {
		if i.Resource != status.Kind {
			continue
		}
		if isFailing(&i) {
			text := fmt.Sprintf("%s is not in the cache, but may exist: the watch of %s fails",
				k, i.Resource)
			if i.Reason != nil {
				text += ": " + i.Reason.Message
			}
			return &unknownKeyError{"not-known", text}
		}
		scopes = append(scopes, i.Scope)
		synced = synced && i.Synced
	}

	switch {
	case len(scopes) == 0 && r.controller.Status().Synced: // it does not show its informers
		return &unknownKeyError{"not-watched", fmt.Sprintf("%s knows no key %s", r.name, k)}
	case len(scopes) == 0 || !synced:
		return &unknownKeyError{"not-synced", status.Kind + " has not been listed yet"}
	case scopes[0] == "all namespaces" || scopes[0] == "cluster":
		return &unknownKeyError{
			"not-watched", fmt.Sprintf("the cache has no %s %s", status.ObjectKind, k),
		}
	}
	return &unknownKeyError{
		"not-watched",
		fmt.Sprintf("the cache has no %s %s among those that %s watches (%s)",
			status.ObjectKind, k, r.name, strings.Join(scopes, "; ")),
	}
}

// addHistory adds the remembered runs and dropped changes of a key.
func (r *recorder) addHistory(k *keyEntry, d *dashapi.KeyDetails) {
	m := r.copyHistory(k.name)
	d.Dropped = r.droppedDocument(k, m)
	for i, run := range slices.Backward(m.runs) {
		if i == 0 && m.gap > 0 {
			d.Runs = append(d.Runs, dashapi.Run{Gap: m.gap})
		}
		shown := r.runDocument(run)
		shown.Key = ""
		d.Runs = append(d.Runs, shown)
	}
	if k.Kind != "" && !r.hasForeignQueue { // the steps are those of an object
		d.Steps = stepTimes(k, m.runs)
	}
}

// stepTimes returns when the newest change of a key reached each step.
func stepTimes(k *keyEntry, runs []*finishedRun) *dashapi.Steps {
	s := &dashapi.Steps{Stored: new(0.0)}
	at := func(t time.Time) *float64 { return new(max(0, t.Sub(s.Received).Seconds())) }

	// A change whose first run has not ended is not in runs yet.
	isDue := k.State == queued || k.State == running
	if c := k.cause; c != nil && !c.Tried && !c.Received.IsZero() && isDue {
		s.Received = c.Received
		s.Delivered = at(c.Queued)
		s.Queued = at(c.Queued)
		if k.State == running {
			s.Started = at(k.Since)
		}
		return s
	}

	if len(runs) == 0 || k.State == elsewhere {
		return nil
	}

	// Otherwise, find the last run that a change has caused.
	i := len(runs) - 1
	hasObject := func(c *runCause) bool { return c.Kind != "" }
	for i > 0 && !slices.ContainsFunc(runs[i].changes, hasObject) {
		i-- // tries that follow a change belong to it
	}

	first := runs[i]
	added := first.Started.Add(-time.Duration(first.Waited * float64(time.Second)))
	delivered := added
	s.Received = added
	for _, c := range first.changes {
		if c.Kind != "" && !c.received.IsZero() && c.received.Before(s.Received) {
			s.Received = c.received
			delivered = c.Time
		}
	}
	s.Delivered = at(delivered)
	s.Queued = at(added)
	s.Started = at(first.Started)
	s.Ended = at(first.Ended)
	return s
}

// runDocument returns the document of a run.
func (r *recorder) runDocument(run *finishedRun) dashapi.Run {
	shown := run.Run
	shown.Error = run.errorText()
	shown.WaitUnknown = r.hasForeignQueue
	shown.Key = r.keyID(run.key)
	for _, c := range run.changes {
		shown.Causes = append(shown.Causes, r.causeDocument(c))
	}
	return shown
}
