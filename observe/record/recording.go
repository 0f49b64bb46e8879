package record

import (
	"errors"
	"fmt"
	"io"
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

// LoadOptions selects what to load. The zero value loads everything.
type LoadOptions struct {
	// From is the time at which the changes begin. Earlier events become the initial
	// state. The zero time is the beginning.
	From time.Time
	// To is the time of the last event to load. The zero time is the end.
	To time.Time
	// MaxBytes limits the memory of the objects; 0 means DefaultMaxBytes.
	MaxBytes int64
}

// ErrTooLarge is returned when a recording needs more than LoadOptions.MaxBytes.
var ErrTooLarge = errors.New("record: the recording is too large for memory; choose a shorter time")

// Events is a *Reader or a *File.
type Events interface {
	Next() (Event, error)
	Streams() []Stream
	Ended() bool
}

// Load opens a recording and loads it. A damaged file is not an
// error: Recording.Damage describes it.
func Load(path string, o LoadOptions) (*Recording, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	recording, err := ReadAll(f, o)
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	recording.Header = f.Header()
	return recording, nil
}

// ReadAll loads the remaining events. A *DamageError goes to Recording.Damage;
// other errors are returned. The caller sets the Header.
func ReadAll(in Events, o LoadOptions) (*Recording, error) {
	if o.MaxBytes == 0 {
		o.MaxBytes = DefaultMaxBytes
	}
	l := loader{options: o, recording: &Recording{}, state: NewState()}
	for {
		e, err := in.Next()
		if damage, ok := errors.AsType[*DamageError](err); ok {
			l.recording.Damage = damage
			break
		}
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		if !o.To.IsZero() && e.Time.After(o.To) {
			continue // events of other streams may be slightly out of order
		}
		if err := l.add(e); err != nil {
			return nil, err
		}
	}
	l.recording.Streams, l.recording.Ended = in.Streams(), in.Ended()
	l.recording.Initial = l.state.Events(o.From)
	return l.recording, nil
}

// loader is one ReadAll.
type loader struct {
	options   LoadOptions
	recording *Recording
	state     *State
	bytes     int64
}

func (l *loader) add(e Event) error {
	if e.Cause == watch.CauseInitial && e.Type == watch.EventAdded || e.Time.Before(l.options.From) {
		// The cause says that this object existed before, although it was recorded
		// late.
		before, _ := l.state.Apply(e)
		l.bytes -= objectSize(before.Object)
	} else {
		l.recording.Events = append(l.recording.Events, e)
	}
	if l.bytes += objectSize(e.Object); l.bytes > l.options.MaxBytes {
		return fmt.Errorf("%w: more than %d bytes", ErrTooLarge, l.options.MaxBytes)
	}
	return nil
}

func objectSize(o *watch.Object) int64 {
	if o == nil {
		return 0
	}
	return int64((*wire.Object)(o).Size())
}

// Final returns the state at the end, one slice for each stream.
func (r *Recording) Final() []map[watch.Key]*watch.Object {
	final := make([]map[watch.Key]*watch.Object, len(r.Streams))
	for i := range final {
		final[i] = map[watch.Key]*watch.Object{}
	}
	for _, events := range [...][]Event{r.Initial, r.Events} {
		for _, e := range events {
			if e.Type == watch.EventDeleted {
				delete(final[e.Stream], e.Key)
			} else {
				final[e.Stream][e.Key] = e.Object
			}
		}
	}
	return final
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
// changed it.
func (s *State) Apply(e Event) (before Event, existed bool) {
	at := objectID{e.Stream, e.Key}
	known, existed := s.objects[at]
	if existed {
		before = known.event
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
	return before, existed
}

// Events returns the state as events of type Added with CauseInitial, in the order
// in which the objects were created. Times before from are set to from.
func (s *State) Events(from time.Time) []Event {
	all := make([]*stateEntry, 0, len(s.objects))
	for _, known := range s.objects {
		all = append(all, known)
	}
	slices.SortFunc(all, func(a, b *stateEntry) int { return a.order - b.order })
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
