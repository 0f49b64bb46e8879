package watchtest

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/watch"
)

// Server is a protocol.Source with objects that change at random, a history that is compacted, and
// random faults. It is safe for concurrent use.
type Server struct {
	mu      sync.Mutex
	rng     *rand.Rand
	chance  int // one of this many occasions is a fault; 0 means none
	faults  map[string]int
	version int
	oldest  int // versions up to this one are compacted
	objects map[string]*wire.Object
	history []historyEntry
	changed chan struct{} // closed and replaced at each change
}

// historyEntry is one event of the history.
type historyEntry struct {
	version int
	event   protocol.Event
}

// NewServer returns an empty server.
func NewServer(rng *rand.Rand) *Server {
	return &Server{rng: rng, faults: map[string]int{}, objects: map[string]*wire.Object{}, changed: make(chan struct{}), version: 1}
}

// SetFaults makes one occasion in n a fault; 0 ends them.
func (s *Server) SetFaults(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.chance = n
}

// Faults returns how many faults of each kind there were.
func (s *Server) Faults() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string]int{}
	for kind, n := range s.faults {
		out[kind] = n
	}
	return out
}

// Mutate makes one random change among n names, and sometimes compacts.
func (s *Server) Mutate(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := fmt.Sprintf("k%d", s.rng.IntN(n))
	old := s.objects[name]
	s.version++
	switch {
	case old == nil:
		s.recordChange(watch.EventAdded, name, fmt.Sprintf("%s/u%d@%d", name, s.version, s.version))
	case s.rng.IntN(4) == 0:
		s.recordChange(watch.EventDeleted, name, fmt.Sprintf("%s/%s@%d", name, old.UID(), s.version))
	default:
		s.recordChange(watch.EventModified, name, fmt.Sprintf("%s/%s@%d", name, old.UID(), s.version))
	}
	if s.rng.IntN(50) == 0 {
		s.oldest = s.version - s.rng.IntN(10)
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

func (s *Server) recordChange(t watch.EventType, name, text string) {
	o := Object(text)
	s.objects[name] = o
	if t == watch.EventDeleted {
		delete(s.objects, name)
	}
	s.history = append(s.history, historyEntry{s.version, protocol.Event{Type: t, Object: o}})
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

// shouldInjectFault reports whether a fault of a kind happens now, and counts it.
func (s *Server) shouldInjectFault(kind string) bool {
	if s.chance == 0 || s.rng.IntN(s.chance) != 0 {
		return false
	}
	s.faults[kind]++
	return true
}

// randomError returns a random error, or nil.
func (s *Server) randomError() error {
	for kind, err := range map[string]*watch.Error{
		"unavailable":       {Type: watch.ErrorUnavailable},
		"forbidden":         {Type: watch.ErrorForbidden},
		"not found":         {Type: watch.ErrorNotFound},
		"too many requests": {Type: watch.ErrorTooManyRequests},
		"expired":           {Type: watch.ErrorExpired},
		"too large":         {Type: watch.ErrorTooLargeVersion},
	} {
		if s.shouldInjectFault(kind) {
			return err
		}
	}
	return nil
}

// List implements protocol.Source. A continue token expires with the next change.
func (s *Server) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.randomError(); err != nil {
		return nil, err
	}
	start, version := 0, s.version
	if o.Continue != "" {
		if n, _ := fmt.Sscanf(o.Continue, "%d-%d", &version, &start); n != 2 || version != s.version {
			return nil, &watch.Error{Type: watch.ErrorExpired}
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
	if s.shouldInjectFault("list cut") {
		answer.Steps = answer.Steps[:s.rng.IntN(len(answer.Steps)+1)]
		answer.End = &watch.Error{Type: watch.ErrorMalformed}
	}
	return &listStream{stream: stream{ctx: ctx, answer: answer}}, nil
}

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
	if err := s.randomError(); err != nil {
		return nil, err
	}
	w := &serverWatch{server: s, ctx: ctx}
	if o.SendInitialEvents {
		for _, item := range s.sortedObjects() {
			w.pending = append(w.pending, protocol.Event{Type: watch.EventAdded, Object: item})
		}
		switch {
		case s.shouldInjectFault("end bookmark withheld"):
		case s.shouldInjectFault("end bookmark late"):
			w.late = 1 + s.rng.IntN(10)
		default:
			w.pending = append(w.pending, initialEventsEndBookmark(s.version))
		}
		w.version = s.version
		return w, nil
	}
	version, err := strconv.Atoi(o.ResourceVersion)
	if err != nil {
		return nil, &watch.Error{Type: watch.ErrorInvalid}
	}
	if version < s.oldest {
		return nil, &watch.Error{Type: watch.ErrorExpired}
	}
	w.version = version
	return w, nil
}

type serverWatch struct {
	server         *Server
	ctx            context.Context
	version        int // sent up to here
	pending        []protocol.Event
	late           int  // number of changes before the end bookmark; 0: it was sent, or never will be
	sentLiveChange bool // a change was sent that cannot be an item of the list
}

func initialEventsEndBookmark(version int) protocol.Event {
	return protocol.Event{Type: protocol.EventBookmark, ResourceVersion: strconv.Itoa(version), InitialEventsEnd: true}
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

// tryNext returns what to send now, or a channel to wait for.
func (w *serverWatch) tryNext() (protocol.Event, <-chan struct{}, error) {
	s := w.server
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case w.ctx.Err() != nil:
		return protocol.Event{}, nil, context.Cause(w.ctx)
	case s.shouldInjectFault("watch cut"):
		return protocol.Event{}, nil, &watch.Error{Type: watch.ErrorUnavailable}
	case s.shouldInjectFault("watch closed"):
		return protocol.Event{}, nil, io.EOF
	case s.rng.IntN(10) == 0 && s.shouldInjectFault("half-open"): // rare, because it takes minutes
		return protocol.Event{}, make(chan struct{}), nil
	case len(w.pending) > 0:
		e := w.pending[0]
		w.pending = w.pending[1:]
		return e, nil, nil
	case w.version < s.oldest && w.version < s.version:
		return protocol.Event{Type: protocol.EventError, Err: &watch.Error{Type: watch.ErrorExpired}}, nil, nil
	}
	next, _ := slices.BinarySearchFunc(s.history, w.version+1, func(c historyEntry, v int) int { return c.version - v })
	if next == len(s.history) {
		return protocol.Event{}, s.changed, nil
	}
	c := s.history[next]
	switch {
	case s.shouldInjectFault("doubled"): // the next call sends it again
	case w.mayReplay() && s.shouldInjectFault("replayed") && next > 0:
		return s.history[s.rng.IntN(next)].event, nil, nil
	case s.shouldInjectFault("bookmark"):
		return protocol.Event{Type: protocol.EventBookmark, ResourceVersion: strconv.Itoa(w.version)}, nil, nil
	default:
		w.advance(c)
	}
	return c.event, nil, nil
}

// mayReplay returns false if a client cannot distinguish a repeated ADDED from an
// item of the list.
func (w *serverWatch) mayReplay() bool { return w.late == 0 || w.sentLiveChange }

// advance moves to the next change, or to the end of the list.
func (w *serverWatch) advance(c historyEntry) {
	w.version = c.version
	w.sentLiveChange = w.sentLiveChange || c.event.Type != watch.EventAdded
	if w.late > 0 {
		w.late--
		if w.late == 0 {
			w.pending = append(w.pending, initialEventsEndBookmark(w.version))
		}
	}
}

// Close implements protocol.Stream.
func (w *serverWatch) Close() error { return nil }
