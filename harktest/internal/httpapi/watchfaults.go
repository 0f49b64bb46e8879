package httpapi

import (
	"bytes"
	"net/http"

	"github.com/gocampus/hark/harktest/internal/service"
)

// watchFaults are the faults of one watch.
type watchFaults struct {
	list                                 []*watchFault
	noBookmarks, noInitial, noInitialEnd bool
	ignoreVersion                        bool
}

// watchFault is a fault, and how far it has been carried out on one watch.
type watchFault struct {
	appliedFault
	dropped, doubled    int
	replayed, corrupted bool

	// recent holds the last ReplayEvents events before the fault takes effect.
	recent []service.Event
}

func newWatchFaults(effects []appliedFault) watchFaults {
	var all watchFaults
	for _, e := range effects {
		all.list = append(all.list, &watchFault{appliedFault: e})
		all.noBookmarks = all.noBookmarks || e.NoBookmarks
		all.ignoreVersion = all.ignoreVersion || e.IgnoreVersion
		all.noInitial = all.noInitial || e.NoInitialEvents
		all.noInitialEnd = all.noInitialEnd || e.NoInitialEnd
	}
	return all
}

// eventsToSend returns the events to send in place of e, which n events have
// preceded, and advances the faults. With AfterEvents set to 2, the events a b
// c d are sent as:
//
//	DropEvents: 1     a b d
//	DoubleEvents: 1   a b c c d
//	ReplayEvents: 2   a b a b c d
func (all *watchFaults) eventsToSend(n int, e service.Event) []service.Event {
	result := []service.Event{e}
	for _, f := range all.list {
		if n < f.AfterEvents {
			f.rememberForReplay(e)
			continue
		}

		switch {
		case f.dropped < f.DropEvents:
			f.dropped++
			result = nil
		case f.doubled < f.DoubleEvents:
			f.doubled++
			result = append(result, result...)
		case f.ReplayEvents > 0 && !f.replayed:
			f.replayed = true
			result = append(f.recent, result...)
		}
	}
	return result
}

func (f *watchFault) rememberForReplay(e service.Event) {
	if f.ReplayEvents == 0 {
		return
	}
	f.recent = append(f.recent, e)
	if len(f.recent) > f.ReplayEvents {
		f.recent = f.recent[1:]
	}
}

// applyInterruptFault ends or holds the watch if a fault asks for it. Otherwise
// it returns true.
func (s *watchWriter) applyInterruptFault() bool {
	for _, f := range s.effects.list {
		if s.seen < f.AfterEvents {
			continue
		}

		if f.Silent {
			s.flush()
			hangUntilLifted(s.request, &f.appliedFault)
		}
		if f.EventError {
			s.writeError(f.status())
			return false
		}
	}
	return true
}

// applyCorruptionFault damages the frame that begins at start, if a fault asks
// for it.
func (s *watchWriter) applyCorruptionFault(start int) {
	for _, f := range s.effects.list {
		if s.seen < f.AfterEvents || f.corrupted {
			continue
		}

		if f.CutEvent {
			s.buffer = s.buffer[:start+(len(s.buffer)-start)/2]
			s.flush()
			panic(http.ErrAbortHandler)
		}
		if f.MalformedEvent {
			f.corrupted = true
			s.corruptObject(start)
		}
	}
}

// corruptObject makes the object in a frame undecodable. The frame itself stays
// valid.
func (s *watchWriter) corruptObject(start int) {
	frame := s.buffer[start:]
	if s.media.isProtobuf() {
		// Fill the end of the object with 0xff, which is not valid protobuf.
		if i := bytes.Index(frame, []byte("k8s\x00")); i >= 0 {
			for j := len(frame) - len(protobufTail) - 1; j > i+4 && j > len(frame)/2; j-- {
				frame[j] = 0xff
			}
		}
		return
	}

	// A number in place of the metadata is valid JSON, but not a valid object.
	broken := bytes.Replace(frame, []byte(`"metadata":{`), []byte(`"metadata":7,"was":{`), 1)
	s.buffer = append(s.buffer[:start], broken...)
}
