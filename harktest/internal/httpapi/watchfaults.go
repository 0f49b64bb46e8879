package httpapi

import (
	"bytes"

	"github.com/gocampus/hark/harktest/internal/service"
)

// watchFaults combines the injected faults that apply to one watch. Some change
// the watch as a whole. The others let AfterEvents events pass, and then drop,
// repeat or corrupt events, or interrupt the watch. watchWriter consults them
// for each event. harktest.Fault documents their fields.
type watchFaults struct {
	list []*watchFault // in the order of their injection

	// Each of these is set if any fault in the list asks for it.
	noBookmarks   bool // send no bookmarks at all
	noInitial     bool // do not send the existing objects
	noInitialEnd  bool // do not send the bookmark that follows them
	ignoreVersion bool // ignore the resourceVersion of the request
}

// watchFault is a fault, and how far it has been carried out on one watch.
type watchFault struct {
	appliedFault

	dropped   int  // events dropped so far, at most DropEvents
	doubled   int  // events doubled so far, at most DoubleEvents
	replayed  bool // ReplayEvents was carried out, which happens once
	corrupted bool // MalformedEvent was carried out, which happens once

	// recent holds the last ReplayEvents events before the fault takes effect.
	recent []service.Event
}

func newWatchFaults(faults []appliedFault) watchFaults {
	var all watchFaults
	for _, e := range faults {
		all.list = append(all.list, &watchFault{appliedFault: e})
		all.noBookmarks = all.noBookmarks || e.NoBookmarks
		all.ignoreVersion = all.ignoreVersion || e.IgnoreVersion
		all.noInitial = all.noInitial || e.NoInitialEvents
		all.noInitialEnd = all.noInitialEnd || e.NoInitialEnd
	}
	return all
}

// applyToEvent returns the events to send in place of e, which n events have
// preceded, and advances the faults. With AfterEvents set to 2, the events a b
// c d are sent as:
//
//	DropEvents: 1     a b d
//	DoubleEvents: 1   a b c c d
//	ReplayEvents: 2   a b a b c d
func (w *watchFaults) applyToEvent(n int, e service.Event) []service.Event {
	result := []service.Event{e}
	for _, f := range w.list {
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

// applyInterruptFault carries out the Silent and EventError faults that are
// due. It returns false after it sent an error event. With a Silent fault it
// does not return, but blocks and finally aborts the request.
func (w *watchWriter) applyInterruptFault() bool {
	for _, f := range w.faults.list {
		if w.eventCount < f.AfterEvents {
			continue
		}

		// The events before the silence must still reach the client, so they are
		// flushed.
		if f.Silent {
			w.flush()
			hangUntilLifted(w.request, &f.appliedFault)
		}
		if f.EventError {
			w.writeError(f.status())
			return false
		}
	}
	return true
}

// applyCorruptionFault carries out the CutEvent and MalformedEvent faults that
// are due. They damage the last frame of the buffer, which begins at start.
func (w *watchWriter) applyCorruptionFault(start int) {
	for _, f := range w.faults.list {
		if w.eventCount < f.AfterEvents || f.corrupted {
			continue
		}

		if f.CutEvent {
			frameSize := len(w.buffer) - start
			w.buffer = w.buffer[:start+frameSize/2]
			w.flush()
			abortConnection()
		}
		if f.MalformedEvent {
			f.corrupted = true
			w.corruptObject(start)
		}
	}
}

// corruptObject makes the object in the last frame of the buffer undecodable.
// The frame, which begins at start, itself stays valid.
func (w *watchWriter) corruptObject(start int) {
	frame := w.buffer[start:]
	if w.format.isProtobuf() {
		corruptProtobuf(frame)
		return
	}

	// A number in place of the metadata is valid JSON, but not a valid object.
	broken := bytes.Replace(frame, []byte(`"metadata":{`), []byte(`"metadata":7,"was":{`), 1)
	w.buffer = append(w.buffer[:start], broken...)
}

// corruptProtobuf overwrites the second half of a frame with 0xff, which is not
// valid protobuf. It spares the magic number and the tail of the envelope.
func corruptProtobuf(frame []byte) {
	const magic = "k8s\x00"
	envelope := bytes.Index(frame, []byte(magic))
	if envelope < 0 {
		return
	}

	lastKept := max(envelope+len(magic), len(frame)/2)
	for i := lastKept + 1; i < len(frame)-len(protobufTail); i++ {
		frame[i] = 0xff
	}
}
