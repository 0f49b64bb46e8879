package service

import (
	apiwatch "k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/watch"
)

// Event is one event of a watch.
type Event struct {
	Type apiwatch.EventType
	// Version is the object that the event carries, at the resourceVersion of the
	// change.
	Version *object.Version
}

// A Watch reads the changes of the selected objects from the store's history.
// Its user first sends the InitialObjects to the client, and then calls Poll in
// a loop. A Watch has no goroutine and needs no closing. It is not safe for
// concurrent use.
type Watch struct {
	selector objectSelector
	cursor   *mvcc.Cursor[*object.Version]

	// initial holds the objects that existed when the watch began, if the client
	// wants them. The first Poll drops them.
	initial []*Record
	// initialVersion is the resourceVersion of the state in initial. It is 0 if
	// the watch does not begin with the existing objects.
	initialVersion uint64
	// needsBookmark is set if a bookmark must follow the initial objects. That is
	// how a streaming list (sendInitialEvents=true) tells a client that accepts
	// bookmarks that the list is complete.
	needsBookmark bool
}

// Watch opens a watch. If the resourceVersion in o is too old, the error has
// the code 410, and the caller should send it to the client as an event.
//
// lag is how far the reader may fall behind: Poll fails if more than lag
// changes are unread. All changes of the kind count, even those that the
// selectors exclude. A lag of 0 means as many changes as the store's history
// keeps.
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
		return w, w.startWithInitialEvents(s, t, version, lag)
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
	// Events holds the events for the client. It may be empty although changes
	// were read, if the selectors exclude them all.
	Events []Event
	// Version is the version up to which the watch has read all changes.
	Version uint64
	// Wake is closed at the next change of the kind. It is nil if there may be
	// more events already, in which case the caller should call Poll again.
	Wake <-chan struct{}
}

// pollLimit is the maximum number of events in a batch.
const pollLimit = 512

// Poll returns the next events without blocking. An error ends the watch. It is
// mvcc.ErrOverrun if the reader has fallen too far behind, or mvcc.ErrReset if
// the store has simulated a restore from a backup.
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
