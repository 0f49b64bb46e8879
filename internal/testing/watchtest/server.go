package watchtest

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// Server is a protocol.Source that simulates an unreliable API server, for
// random tests. A test changes the objects with Mutate while a reflector lists
// and watches them, and then compares the reflector's result with Content. The
// server compacts its history from time to time, and injects faults once
// SetFaults has been called. It is safe for concurrent use.
type Server struct {
	// mu guards the fields below, and the state of all watches.
	mu  sync.Mutex
	rng *rand.Rand

	faultOneIn int            // one of this many occasions is a fault; 0 means none
	faults     map[string]int // the number of injected faults, by kind

	version int                     // the resourceVersion of the last change
	oldest  int                     // a watch from an older version has expired
	objects map[string]*wire.Object // by name
	history []historyEntry          // all changes in order, even compacted ones
	changed chan struct{}           // closed and replaced at each change
}

// historyEntry is one change, with the resourceVersion that it has produced.
type historyEntry struct {
	version int
	event   protocol.Event
}

// NewServer returns an empty server without faults. The server uses rng under
// its own lock, so no other goroutine may use rng at the same time.
func NewServer(rng *rand.Rand) *Server {
	return &Server{
		rng:     rng,
		faults:  map[string]int{},
		version: 1,
		objects: map[string]*wire.Object{},
		changed: make(chan struct{}),
	}
}

// SetFaults gives each kind of fault a chance of one in n, at every request or
// event where it can occur. The exception is a half-open connection, which is
// ten times rarer. If n is 0, there are no further faults.
func (s *Server) SetFaults(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faultOneIn = n
}

// Faults returns how many faults of each kind there were.
func (s *Server) Faults() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.faults)
}

// Mutate picks one of the n names k0, k1 and so on at random. It creates that
// object if it does not exist, and otherwise modifies or deletes it. About one
// call in 50 also compacts the history.
func (s *Server) Mutate(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	name := fmt.Sprintf("k%d", s.rng.IntN(n))
	old := s.objects[name]
	s.version++
	switch {
	case old == nil:
		s.recordChange(watch.EventAdded, name, fmt.Sprintf("u%d", s.version))
	case s.rng.IntN(4) == 0:
		s.recordChange(watch.EventDeleted, name, old.UID())
	default:
		s.recordChange(watch.EventModified, name, old.UID())
	}

	// Compaction spares up to nine changes, so only some lagging watches expire.
	if s.rng.IntN(50) == 0 {
		s.oldest = s.version - s.rng.IntN(10)
	}

	// Wake the watches that wait for a change.
	close(s.changed)
	s.changed = make(chan struct{})
}

// recordChange applies a change at the current version, and adds it to the
// history. s.mu must be held.
func (s *Server) recordChange(t watch.EventType, name, uid string) {
	o := Object(fmt.Sprintf("%s/%s@%d", name, uid, s.version))
	s.objects[name] = o
	if t == watch.EventDeleted {
		delete(s.objects, name)
	}

	event := protocol.Event{Type: t, Object: o}
	s.history = append(s.history, historyEntry{version: s.version, event: event})
}

// Content returns the objects in Text's notation, sorted.
func (s *Server) Content() []string {
	s.mu.Lock()
	defer s.mu.Unlock()

	var out []string
	for _, o := range s.objects {
		out = append(out, Text(o))
	}
	slices.Sort(out)
	return out
}

// drawFault decides at random whether a fault of a kind happens now, and counts
// it if so. s.mu must be held.
func (s *Server) drawFault(kind string) bool {
	if s.faultOneIn == 0 || s.rng.IntN(s.faultOneIn) != 0 {
		return false
	}
	s.faults[kind]++
	return true
}

// drawError returns the error with which to refuse a request, or nil. s.mu must
// be held.
func (s *Server) drawError() error {
	byFault := map[string]*watcherr.Error{
		"unavailable":       {Type: watcherr.Unavailable},
		"forbidden":         {Type: watcherr.Forbidden},
		"not found":         {Type: watcherr.NotFound},
		"too many requests": {Type: watcherr.TooManyRequests},
		"expired":           {Type: watcherr.Expired},
		"too large":         {Type: watcherr.TooLargeVersion},
	}

	// The order is fixed, so that a seed repeats its errors.
	for _, kind := range slices.Sorted(maps.Keys(byFault)) {
		if s.drawFault(kind) {
			return byFault[kind]
		}
	}
	return nil
}

// List implements protocol.Source. It ignores o.ResourceVersion, and lists the
// current objects. The server keeps no older states, so a continue token expires
// with the next change.
func (s *Server) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.drawError(); err != nil {
		return nil, err
	}

	answer, err := s.listPage(o)
	if err != nil {
		return nil, err
	}
	if s.drawFault("list cut") {
		answer.Steps = answer.Steps[:s.rng.IntN(len(answer.Steps)+1)]
		answer.End = &watcherr.Error{Type: watcherr.Malformed}
	}
	return &listStream{stream: stream{ctx: ctx, answer: answer}}, nil
}

// listPage returns the page that o asks for. A continue token has the form
// "version-offset". s.mu must be held.
func (s *Server) listPage(o protocol.ListOptions) (Answer, error) {
	start := 0
	version := s.version
	if o.Continue != "" {
		_, err := fmt.Sscanf(o.Continue, "%d-%d", &version, &start)
		if err != nil || version != s.version {
			return Answer{}, &watcherr.Error{Type: watcherr.Expired}
		}
	}

	items := s.sortedObjects()[start:]
	answer := Answer{Meta: wire.ListMeta{ResourceVersion: strconv.Itoa(version)}, Items: items}
	if o.Limit > 0 && int64(len(items)) > o.Limit {
		answer.Items = items[:o.Limit]
		answer.Meta.Continue = fmt.Sprintf("%d-%d", version, start+int(o.Limit))
	}

	for _, item := range answer.Items {
		answer.Steps = append(answer.Steps, Step{Event: protocol.Event{Object: item}})
	}
	answer.End = io.EOF
	return answer, nil
}

// sortedObjects returns the objects in the order of their keys, so that an
// offset means the same for each page of a list. s.mu must be held.
func (s *Server) sortedObjects() []*wire.Object {
	var out []*wire.Object
	for _, o := range s.objects {
		out = append(out, o)
	}
	slices.SortFunc(out, func(a, b *wire.Object) int { return a.Key().Compare(b.Key()) })
	return out
}

// Watch implements protocol.Source.
func (s *Server) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.drawError(); err != nil {
		return nil, err
	}
	if o.SendInitialEvents {
		return s.startStreamingList(ctx), nil
	}

	version, err := strconv.Atoi(o.ResourceVersion)
	if err != nil {
		return nil, &watcherr.Error{Type: watcherr.Invalid}
	}
	if version < s.oldest {
		return nil, &watcherr.Error{Type: watcherr.Expired}
	}
	return &serverWatch{server: s, ctx: ctx, version: version}, nil
}

// startStreamingList returns a watch that begins with an ADDED event for each
// object. s.mu must be held.
func (s *Server) startStreamingList(ctx context.Context) *serverWatch {
	w := &serverWatch{server: s, ctx: ctx, version: s.version}
	for _, item := range s.sortedObjects() {
		w.pending = append(w.pending, protocol.Event{Type: watch.EventAdded, Object: item})
	}

	// A bookmark normally marks the end of the initial events.
	switch {
	case s.drawFault("end bookmark withheld"):
		// The client is never told that the initial events are complete.
	case s.drawFault("end bookmark late"):
		w.changesUntilBookmark = 1 + s.rng.IntN(10)
	default:
		w.pending = append(w.pending, initialEventsEndBookmark(s.version))
	}
	return w
}

// serverWatch is an open watch of a Server. It sends its pending events first,
// and then follows the history. server.mu guards the fields that change.
type serverWatch struct {
	server *Server
	ctx    context.Context

	version int              // the history is sent up to this version
	pending []protocol.Event // initial events, and the bookmark that ends them

	// changesUntilBookmark is the number of changes to send before a delayed end
	// bookmark. It is 0 if no bookmark is being delayed.
	changesUntilBookmark int
	// sentLiveChange is set once the watch has advanced past a MODIFIED or DELETED
	// event, which a client cannot mistake for an initial event. See mayReplay.
	sentLiveChange bool
}

func initialEventsEndBookmark(version int) protocol.Event {
	return InitialEnd(strconv.Itoa(version)).Event
}

// Next implements protocol.Stream.
func (w *serverWatch) Next() (protocol.Event, error) {
	for {
		event, changed, err := w.tryNext()
		if changed == nil {
			return event, err
		}

		select {
		case <-changed:
		case <-w.ctx.Done():
			return protocol.Event{}, context.Cause(w.ctx)
		}
	}
}

// tryNext returns the event or error to send now, with a nil channel. If there
// is nothing to send, it returns a channel to wait for before the next try.
func (w *serverWatch) tryNext() (protocol.Event, <-chan struct{}, error) {
	s := w.server
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case w.ctx.Err() != nil:
		return protocol.Event{}, nil, context.Cause(w.ctx)
	case s.drawFault("watch cut"):
		return protocol.Event{}, nil, &watcherr.Error{Type: watcherr.Unavailable}
	case s.drawFault("watch closed"):
		return protocol.Event{}, nil, io.EOF
	case s.rng.IntN(10) == 0 && s.drawFault("half-open"):
		// Nobody closes this channel, so the watch stays silent until the client
		// gives up. That takes minutes, which is why this fault is rarer.
		return protocol.Event{}, make(chan struct{}), nil
	case len(w.pending) > 0:
		e := w.pending[0]
		w.pending = w.pending[1:]
		return e, nil, nil
	case w.version < s.oldest && w.version < s.version:
		// Changes that the watch has yet to send were compacted.
		return Error(watcherr.Expired).Event, nil, nil
	}

	// Send the first change after w.version, or wait until there is one.
	byVersion := func(entry historyEntry, version int) int { return entry.version - version }
	next, _ := slices.BinarySearchFunc(s.history, w.version+1, byVersion)
	if next == len(s.history) {
		return protocol.Event{}, s.changed, nil
	}
	return w.takeChange(next), nil, nil
}

// takeChange normally returns the event at index next of the history, and
// advances the watch past it. If it draws a fault, the watch does not advance, so
// a later call sends that event. It then returns an extra event: a duplicate, an
// older event or a bookmark. w.server.mu must be held.
func (w *serverWatch) takeChange(next int) protocol.Event {
	s := w.server
	change := s.history[next]

	switch {
	case s.drawFault("doubled"): // the next call sends it again
	case w.mayReplay() && s.drawFault("replayed") && next > 0:
		return s.history[s.rng.IntN(next)].event
	case s.drawFault("bookmark"):
		return Bookmark(strconv.Itoa(w.version)).Event
	default:
		w.advance(change)
	}
	return change.event
}

// mayReplay reports whether the watch may repeat an old event. While the end
// bookmark is delayed, a client would take a repeated ADDED for an item of the
// list, unless a MODIFIED or DELETED event has shown it that the list is over.
func (w *serverWatch) mayReplay() bool {
	return w.changesUntilBookmark == 0 || w.sentLiveChange
}

// advance marks c as sent, and queues a delayed end bookmark when it is due.
func (w *serverWatch) advance(c historyEntry) {
	w.version = c.version
	w.sentLiveChange = w.sentLiveChange || c.event.Type != watch.EventAdded

	if w.changesUntilBookmark > 0 {
		w.changesUntilBookmark--
		if w.changesUntilBookmark == 0 {
			w.pending = append(w.pending, initialEventsEndBookmark(w.version))
		}
	}
}

// Close implements protocol.Stream.
func (w *serverWatch) Close() error { return nil }
