package record

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// Recording is a recording in memory: an initial state and the changes after it.
// It is immutable and safe for concurrent use.
type Recording struct {
	Header  Header
	Streams []Stream
	// Initial is the state at the beginning, in the recorded order. All events have
	// the type EventAdded.
	Initial []Event
	// Events are the changes after the initial state.
	Events []Event
	// Ended is true if the recording was closed properly.
	Ended bool
	// Damage is the error at which reading stopped, or nil.
	Damage *DamageError
}

// DefaultMaxBytes is the default of LoadOptions.MaxBytes: 1 GiB.
const DefaultMaxBytes = 1 << 30

// LoadOptions configures Load and ReadAll. The zero value is ready to use.
type LoadOptions struct {
	// MaxBytes limits the memory of the objects; 0 means DefaultMaxBytes.
	MaxBytes int64
}

// ErrTooLarge is returned when a recording needs more than LoadOptions.MaxBytes.
var ErrTooLarge = errors.New("record: the recording is too large for memory; record a shorter time")

// Load opens a recording and loads it. A damaged file is not an
// error: Recording.Damage describes it.
func Load(path string, o LoadOptions) (*Recording, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // it was only read
	return ReadAll(f.Reader, o)
}

// ReadAll loads the remaining events. A *DamageError goes to Recording.Damage;
// the only error is ErrTooLarge.
func ReadAll(in *Reader, o LoadOptions) (*Recording, error) {
	r, initial := &Recording{}, NewState()
	size, limit := int64(0), cmp.Or(o.MaxBytes, DefaultMaxBytes)
	for {
		e, err := in.Next()
		if err != nil {
			r.Damage, _ = errors.AsType[*DamageError](err) // nil for io.EOF
			break
		}
		if e.Cause != watch.CauseInitial || e.Type != watch.EventAdded {
			r.Events = append(r.Events, e)
		} else if before := initial.Apply(e); before != nil {
			size -= objectSize(before.Object)
		}
		if size += objectSize(e.Object); size > limit {
			return nil, fmt.Errorf("%w: more than %d bytes", ErrTooLarge, limit)
		}
	}
	r.Header, r.Streams, r.Ended = in.header, in.Streams(), in.Ended()
	r.Initial = initial.Events(time.Time{})
	return r, nil
}

func objectSize(o *watch.Object) int64 {
	if o == nil {
		return 0
	}
	return int64((*wire.Object)(o).Size())
}

// Start is the time at which a player's clock begins: the time of the last initial
// object, or of the header.
func (r *Recording) Start() time.Time {
	start := r.Header.Time
	if len(r.Initial) > 0 {
		start = time.Time{}
	}
	for _, e := range r.Initial {
		if e.Time.After(start) {
			start = e.Time
		}
	}
	if len(r.Events) > 0 && (start.IsZero() || r.Events[0].Time.Before(start)) {
		return r.Events[0].Time
	}
	return start
}

// State is the current state of all objects while events are applied to it. Use
// NewState to make one. It is not safe for concurrent use.
type State struct {
	objects map[objectID]*stateEntry
	order   int
}

// objectID identifies an object of a stream.
type objectID struct {
	stream int
	key    watch.Key
}

// stateEntry is an object that exists.
type stateEntry struct {
	event Event
	order int
}

// NewState returns a state of nothing.
func NewState() *State { return &State{objects: map[objectID]*stateEntry{}} }

// Apply applies an event. If the object existed, Apply returns the event that last
// changed it, and otherwise nil.
func (s *State) Apply(e Event) (before *Event) {
	at := objectID{e.Stream, e.Key}
	known, existed := s.objects[at]
	if existed {
		before = new(known.event)
	}
	switch {
	case e.Type == watch.EventDeleted:
		delete(s.objects, at)
	case existed && before.Object.UID() == e.Object.UID():
		known.event = e // in its place
	default:
		s.order++
		s.objects[at] = &stateEntry{e, s.order}
	}
	return before
}

// Events returns the state as events of type Added with CauseInitial, in the order
// in which the objects were created. Times before from are set to from.
func (s *State) Events(from time.Time) []Event {
	all := slices.SortedFunc(maps.Values(s.objects), func(a, b *stateEntry) int { return a.order - b.order })
	events := make([]Event, len(all))
	for i, known := range all {
		e := known.event
		e.Type, e.Cause, e.Merged = watch.EventAdded, watch.CauseInitial, 0
		if e.Time.Before(from) {
			e.Time = from
		}
		events[i] = e
	}
	return events
}

// Newest returns e, unless another stream of its kind has the object in a newer version, or still has
// it after the deletion e. Then it returns that state as a modification. Use it to join streams: an
// object can move between their selectors, and two watches have no order.
func (s *State) Newest(e Event, streams []Stream) Event {
	version := func(e Event) uint64 { return (*wire.Object)(e.Object).Version().Number() }
	for i, stream := range streams {
		other := s.objects[objectID{i, e.Key}]
		if other == nil || i == e.Stream || stream.Kind.GVK != streams[e.Stream].Kind.GVK {
			continue
		}
		if e.Type == watch.EventDeleted || version(other.event) > version(e) {
			e.Type, e.Object, e.FinalStateUnknown = watch.EventModified, other.event.Object, false
		}
	}
	return e
}
