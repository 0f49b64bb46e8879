package service

import (
	apiwatch "k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/watch"
)

// Event is one event of a watch.
type Event struct {
	Type    apiwatch.EventType
	Version *object.Version
}

// A Watch reads the changes of the selected objects from the store's history.
// Its user first sends the InitialObjects to the client, and then calls Poll in
// a loop. A Watch has no goroutine and needs no closing. It is not safe for
// concurrent use.
type Watch struct {
	selector objectSelector
	cursor   *mvcc.Cursor[*object.Version]

	// initial holds the objects that existed at initialVersion, if the client
	// wants them. The first Poll drops them.
	initial        []*Record
	initialVersion uint64
	// needsBookmark is set if a bookmark must follow the initial objects, as it
	// does in a streaming list.
	needsBookmark bool
}

// Watch opens a watch. lag is how many unread changes of the kind it tolerates
// before Poll fails, including those that its selectors exclude; 0 means as
// many as the history keeps. If the resourceVersion is too old, the error has
// the code 410, and the caller should send it as an event.
func (s *Service) Watch(t Target, o ListOptions, lag int) (*Watch, error) {
	if err := validateListOptions(&o); err != nil {
		return nil, err
	}
	sel, err := newObjectSelector(t, o)
	if err != nil {
		return nil, err
	}
	version, err := parseResourceVersion(o.ResourceVersion)
	if err != nil {
		return nil, err
	}

	w := &Watch{selector: sel}
	streaming := o.SendInitialEvents != nil && *o.SendInitialEvents
	switch {
	case streaming:
		w.needsBookmark = o.AllowWatchBookmarks
		return w, w.startWithInitialEvents(s, t, version, lag)
	case o.SendInitialEvents == nil && version == 0:
		// By default, a watch without a version begins with the existing objects.
		return w, w.startWithInitialEvents(s, t, 0, lag)
	case version == 0:
		// The client has declined the initial events.
		_, w.cursor = s.store.WatchNewest(t.Kind.StorageName(), lag)
		return w, nil
	}

	w.cursor, err = s.store.Watch(t.Kind.StorageName(), version, lag)
	if err != nil {
		return nil, storeErrorToAPI(err)
	}
	return w, nil
}

// startWithInitialEvents makes the watch begin with the newest state, which
// must be at least as new as version.
func (w *Watch) startWithInitialEvents(s *Service, t Target, version uint64, lag int) error {
	snapshot, cursor := s.store.WatchNewest(t.Kind.StorageName(), lag)
	if version > snapshot.Version {
		return tooLargeVersionError(version, snapshot.Version)
	}

	for record := range snapshot.All(w.selector.namespace, watch.Key{}) {
		if w.selector.matches(record) {
			w.initial = append(w.initial, record)
		}
	}
	w.cursor = cursor
	w.initialVersion = snapshot.Version
	return nil
}

// InitialObjects returns the objects to be sent first, the version that they
// show, and whether a bookmark must end them.
func (w *Watch) InitialObjects() (records []*Record, version uint64, needsBookmark bool) {
	return w.initial, w.initialVersion, w.needsBookmark
}

// Batch is the result of one Poll.
type Batch struct {
	Events []Event
	// Version is the version up to which the watch has read all changes.
	Version uint64
	// Wake is closed at the next change. It is nil if there may be more events now.
	Wake <-chan struct{}
}

// pollLimit is the maximum number of events in a batch.
const pollLimit = 512

// Poll returns the next events without blocking. An error ends the watch: its
// reader was too slow, or the store simulated a restore from a backup.
func (w *Watch) Poll() (Batch, error) {
	// The caller is done with the initial objects, so release them.
	w.initial = nil

	read, err := w.cursor.Poll(pollLimit)
	if err != nil {
		return Batch{}, err
	}

	batch := Batch{
		Events:  make([]Event, 0, len(read.Events)),
		Version: read.Version,
		Wake:    read.Wake,
	}
	for i := range read.Events {
		if event, ok := w.selector.eventFor(&read.Events[i]); ok {
			batch.Events = append(batch.Events, event)
		}
	}
	return batch, nil
}
