package lease

import (
	"math"
	"time"
)

// Action is the type of a Request.
type Action uint8

const (
	// None means that there is nothing to send.
	None Action = iota

	// Read the Lease from the API server, not from a cache.
	Read

	// Acquire writes this process into the Lease as its holder. If it is the
	// holder, this renews the Lease.
	Acquire

	// Release removes the holder from the Lease.
	Release

	// Ask writes this process into the Lease as the one that wants it.
	Ask
)

// Request is a request to the API server.
type Request struct {
	Action Action

	// Record is the new content of the Lease. For Read it is the known one. A
	// write must fail if the Lease no longer has this Version. If Missing is
	// set, the write creates the Lease. Ask changes only Wanted.
	Record Record

	// Sent is when the request was sent first. A write without a response is
	// repeated.
	Sent time.Time
}

// NextRequest returns a request to send now; call it again for further ones. If
// there is none, the Action is None, and NextRequest returns the time of the
// next call. That time is zero if only an input can change the result.
func (m *Machine) NextRequest(now time.Time) (Request, time.Time) {
	// A write goes before a read. While one is pending, the next has to wait,
	// and is the very same request if the action has not changed.
	action, at := m.nextWriteDue(now)
	repeats := action != None && m.pending.Action != None
	if again := m.written.Add(m.times.Retry + m.latency); repeats && at.Before(again) {
		at = again
	}
	if action != None && !now.Before(at) {
		if action != m.pending.Action {
			m.pending = Request{action, m.beginWrite(action, now), now}
		}
		m.written = now
		return m.pending, time.Time{}
	}

	// No write is due. Read now, or return the time of whichever comes first.
	read, ok := m.readDue(now)
	readComesFirst := action == None || read.Before(at)
	switch {
	case ok && !now.Before(read):
		m.read = now
		return Request{Read, m.record, now}, time.Time{}
	case ok && readComesFirst:
		at = read
	}
	return Request{}, at
}

// beginWrite begins a write and returns its record.
func (m *Machine) beginWrite(action Action, now time.Time) Record {
	r := m.record
	if action == Ask {
		r.Wanted = m.identity
		return r
	}

	m.wrote = true
	r.State = ""
	switch {
	case m.notReady:
		r.State = NotReady
	case m.draining && action == Acquire:
		r.State = HandingOver
	}

	if action == Release {
		// The right to work ends when the release is sent, because the server
		// may apply it even if no response arrives.
		m.renewed = time.Time{}
		m.holdsFrom = time.Time{}
		r.Holder = ""
		r.Duration = released
		r.Acquired = truncateTime(now)
		r.Renewed = r.Acquired
		return r
	}

	// This is an Acquire. Unless it is a renewal, it begins a new tenure.
	if !m.IsRecordedHolder() {
		// An earlier attempt may still arrive. Keep its time for a while, so
		// that it is recognized as this process's own.
		if now.Sub(m.acquired) >= m.times.Duration {
			m.acquired = truncateTime(now)
		}
		r.Acquired = m.acquired
		if !m.record.Acquired.IsZero() && r.Transitions < math.MaxInt32 {
			r.Transitions++
		}
	}

	m.renewed = now
	r.Holder = m.identity
	r.Duration = wholeSeconds(m.times.Duration)
	r.Renewed = renewalTime(now)

	// A renewal refuses the request of another process, except in a hand-over.
	if !m.draining {
		r.Wanted = ""
	}
	r.Layout = m.nextLayout(now)
	return r
}

// nextLayout returns the Layout that an Acquire writes. To replace another
// layout, the holder first writes Changing for Times.Duration, in which the
// processes with that layout stop working.
func (m *Machine) nextLayout(now time.Time) string {
	switch m.record.Layout {
	case m.layout, "":
		// If the keys were not divided, only the holder of this Lease could
		// work, so there is nobody to wait for.
		return m.layout
	case Changing:
		if now.Sub(m.layoutSeen) >= m.times.Duration {
			return m.layout
		}
	}
	return Changing
}

// nextWriteDue returns the next write and its time.
func (m *Machine) nextWriteDue(now time.Time) (Action, time.Time) {
	marked := m.record.State == NotReady
	switch {
	case m.mustRead:
		return None, time.Time{}
	case m.IsRecordedHolder() && m.workHasEnded():
		return Release, now
	case m.HoldsLease(now) && marked != m.notReady:
		// The mark is out of date. Correct it soon, but not at once, because a
		// webhook may remove it each time.
		return Acquire, m.renewed.Add(m.times.Retry / 4)
	case m.HoldsLease(now):
		return Acquire, m.holdsFrom.Add(min(m.times.Retry+m.latency, m.times.Deadline/2))
	case m.IsRecordedHolder():
		// The right to work has run out, but the record still names this process.
		return Acquire, m.renewed.Add(m.times.Retry)
	case m.draining, m.notReady && !m.partly:
		return None, time.Time{}
	case m.notReady:
		// A partly ready process takes a free Lease, but asks for none.
	case m.record.Wanted != "", m.record.Missing, m.Expired(now):
		// A process has already asked, or there is no holder to ask.
	case marked:
		// The holder is not ready. Ask before its next renewal.
		return Ask, m.renewalSeen.Add(min(m.delay, m.times.Retry/2))
	case m.asking:
		return Ask, now
	}
	return Acquire, m.acquirableAt()
}

// readDue returns the time of the next Read, if one is needed. Reads do not wait
// for other requests.
func (m *Machine) readDue(now time.Time) (at time.Time, ok bool) {
	pause := m.times.Retry
	releaseIsLikely := m.record.State != "" || now.Sub(m.written) < m.times.Deadline
	switch {
	case m.mustRead:
	case m.pending.Action != None && m.IsRecordedHolder():
		// The write may have succeeded, and only its response be lost.
		at = m.pending.Sent.Add(m.times.Retry + m.latency)
	case m.IsRecordedHolder():
		// The holder learns all that it needs from its renewals.
		return at, false
	case m.record.Wanted == m.identity && releaseIsLikely:
		// Others leave the released Lease to this process only for Retry.
		pause /= 2
	default:
		// Read when the watch must have missed a renewal, or earlier if the
		// layout has to be confirmed.
		at = m.watched.Add(m.times.Deadline/2 + m.times.Retry/4)
		if agree := m.agreedFrom.Add(m.times.Deadline / 2); m.layout != "" && agree.Before(at) {
			at = agree
		}
	}

	// Whatever the reason for the read, keep a pause after the last one.
	if next := m.read.Add(max(pause, m.latency)); at.Before(next) {
		at = next
	}
	return at, true
}

// acquirableAt returns when this process may take a Lease that is not its own.
func (m *Machine) acquirableAt() time.Time {
	at := m.renewalSeen.Add(m.wait)
	switch m.record.Wanted {
	case m.identity:
		return at
	case "": // no process has asked for the Lease
		return at.Add(m.delay)
	}

	// Leave the Lease first to the process that has asked for it.
	return at.Add(max(m.delay, m.times.Retry))
}
