package httpapi

import (
	"bytes"

	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// watchFaults combines the faults that a test has injected into one watch.
// harktest.Fault documents their fields. Some faults change the watch as a
// whole, for example by suppressing its bookmarks. The others let AfterEvents
// events pass, and then drop, repeat or corrupt events, or interrupt the watch.
// watchWriter consults the faults for each event that it writes.
type watchFaults struct {
	list []*faultProgress // in the order of their injection

	// Each of these is set if any fault in the list asks for it.
	noBookmarks   bool // send no bookmarks at all
	noInitial     bool // do not send the existing objects
	noInitialEnd  bool // do not send the bookmark that follows them
	ignoreVersion bool // ignore the resourceVersion of the request
}

// faultProgress is a fault, with a record of how far it has been carried out on
// one watch.
type faultProgress struct {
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
	for _, f := range faults {
		all.list = append(all.list, &faultProgress{appliedFault: f})
		all.noBookmarks = all.noBookmarks || f.NoBookmarks
		all.ignoreVersion = all.ignoreVersion || f.IgnoreVersion
		all.noInitial = all.noInitial || f.NoInitialEvents
		all.noInitialEnd = all.noInitialEnd || f.NoInitialEnd
	}
	return all
}

// applyToEvent returns the events to send in place of e, and records the
// progress of the faults. position is the number of events that came before e.
// For example, with AfterEvents set to 2, the events a b c d are sent as:
//
//	DropEvents: 1     a b d
//	DoubleEvents: 1   a b c c d
//	ReplayEvents: 2   a b a b c d
//
// A fault that sets several of these fields does one thing to each event: it
// first drops events, then doubles the following ones, and then replays.
func (faults *watchFaults) applyToEvent(position int, e service.Event) []service.Event {
	result := []service.Event{e}
	for _, f := range faults.list {
		if position < f.AfterEvents {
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

// rememberForReplay adds an event to f.recent, and drops the oldest one if
// there are then more than ReplayEvents.
func (f *faultProgress) rememberForReplay(e service.Event) {
	if f.ReplayEvents == 0 {
		return
	}
	f.recent = append(f.recent, e)
	if len(f.recent) > f.ReplayEvents {
		f.recent = f.recent[1:]
	}
}

// applyInterruptFault carries out a Silent or EventError fault once the watch
// has had AfterEvents events. It returns true if no such fault is due, and
// false after it has sent an ERROR event. For a Silent fault it does not
// return: it blocks, and finally aborts the request.
func (w *watchWriter) applyInterruptFault() bool {
	for _, f := range w.faults.list {
		if w.eventCount < f.AfterEvents {
			continue
		}

		// The events before the silence must still reach the client, so they are
		// flushed.
		if f.Silent {
			w.flush()
			hangThenAbort(w.request, &f.appliedFault)
		}
		if f.EventError {
			w.writeError(f.status())
			return false
		}
	}
	return true
}

// applyCorruptionFault carries out the CutEvent and MalformedEvent faults that
// are due. They damage the last frame (encoded event) in the buffer, which
// begins at the offset start. For CutEvent it sends half of the frame, and
// aborts the request instead of returning.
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
// The frame begins at the offset start. Its end stays recognizable, so the
// client can go on to read the next event.
func (w *watchWriter) corruptObject(start int) {
	frame := w.buffer[start:]
	if w.format.isProtobuf() {
		corruptProtobuf(frame)
		return
	}

	// A number in place of the metadata is valid JSON, but not a valid object.
	// The original metadata moves to the key "was", to keep the braces balanced.
	broken := bytes.Replace(frame, []byte(`"metadata":{`), []byte(`"metadata":7,"was":{`), 1)
	w.buffer = append(w.buffer[:start], broken...)
}

// corruptProtobuf overwrites the second half of a frame with 0xff, which is not
// valid protobuf. The object in the frame is wrapped in an envelope (see
// wrapInEnvelope), which begins with a magic number and ends with protobufTail.
// Those two are left intact.
func corruptProtobuf(frame []byte) {
	envelope := bytes.Index(frame, []byte(object.ProtobufMagic))
	if envelope < 0 {
		return
	}

	lastKept := max(envelope+len(object.ProtobufMagic), len(frame)/2)
	for i := lastKept + 1; i < len(frame)-len(protobufTail); i++ {
		frame[i] = 0xff
	}
}
