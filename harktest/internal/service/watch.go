package service

import (
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	internalvalidation "k8s.io/apimachinery/pkg/apis/meta/internalversion/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/harktest/internal/mvcc"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/internal/key"
)

// Event is one event of a watch.
type Event struct {
	Type    watch.EventType
	Version *object.Version
}

// Watch returns the changes of the selected objects. It is not safe for concurrent
// use.
type Watch struct {
	selection objectSelector
	cursor    *mvcc.Cursor[*object.Version]
	// initial holds the objects to send first.
	initial []*Record
	// marksEnd is set if a bookmark must end the initial events.
	marksEnd bool
	// at is the version of the initial events.
	at uint64
}

// Watch opens a watch. lag is the maximum number of unread events; 0 means as many
// as the history keeps. If the version is too old, the error has the code 410, and
// a server sends it as an event.
func (s *Service) Watch(t Target, o ListOptions, lag int) (*Watch, error) {
	const watchListEnabled = true
	if errs := internalvalidation.ValidateListOptions(&o, watchListEnabled); len(errs) > 0 {
		return nil, apierrors.NewInvalid(
			schema.GroupKind{Group: metav1.GroupName, Kind: "ListOptions"}, "", errs)
	}
	sel, err := s.newObjectSelector(t, o)
	if err != nil {
		return nil, err
	}
	version, err := parseResourceVersion(o.ResourceVersion)
	if err != nil {
		return nil, err
	}

	w := &Watch{selection: sel}
	streaming := o.SendInitialEvents != nil && *o.SendInitialEvents
	switch {
	case streaming:
		w.marksEnd = o.AllowWatchBookmarks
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

	for record := range snapshot.All(w.selection.namespace, key.Key{}) {
		if w.selection.matches(record) {
			w.initial = append(w.initial, record)
		}
	}
	w.cursor = cursor
	w.at = snapshot.Version
	return nil
}

// InitialObjects returns the objects to be sent first, the version that they
// show, and whether a bookmark must end them.
func (w *Watch) InitialObjects() (records []*Record, version uint64, marksEnd bool) {
	return w.initial, w.at, w.marksEnd
}

// Batch has some events, and the state of the watch after them.
type Batch struct {
	Events []Event
	// Version is the version up to which the watch has read all changes.
	Version uint64
	// Wake is closed at the next change. It is nil if there may be more events now.
	Wake <-chan struct{}
}

// pollLimit is the maximum number of events in a batch.
const pollLimit = 512

// Poll returns the next events without blocking. After an error the watch must be
// closed: it was too slow, or the store was renumbered.
func (w *Watch) Poll() (Batch, error) {
	// The caller is done with the initial objects, so release them.
	w.initial = nil
	read, err := w.cursor.Poll(pollLimit)
	if err != nil {
		return Batch{}, err
	}

	batch := Batch{Version: read.Version, Wake: read.Wake, Events: make([]Event, 0, len(read.Events))}
	for i := range read.Events {
		if event, ok := w.selection.eventFor(&read.Events[i]); ok {
			batch.Events = append(batch.Events, event)
		}
	}
	return batch, nil
}
