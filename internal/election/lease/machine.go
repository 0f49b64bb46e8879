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

// Machine is one process's view of one Lease. It is not safe for concurrent use.
//
// All times come from the caller's clock, with their monotonic readings.
//
// For example, with a Deadline of 10 s and a Duration of 15 s:
//
//	0 s    A sends a renewal.
//	1 s    A gets the response, and B sees the record. Then A is cut off.
//	10 s   A stops working, Deadline after it sent the renewal.
//	16 s   B may take the Lease, Duration after it saw the renewal.
type Machine struct {
	identity string
	layout   string
	times    Times

	// record is the newest known content of the Lease.
	record Record

	// renewalSeen is when this process received the last renewal.
	renewalSeen time.Time

	// wait is how long after renewalSeen this process may take the Lease from
	// another one.
	wait time.Duration

	// layoutSeen is when this process received the last change of the Layout or
	// of the holder.
	layoutSeen time.Time

	// mustRead is set at the start and after a failed write. Nothing is written
	// until a record arrives.
	mustRead bool

	// pending is the write whose result is not known yet, if there is one.
	pending Request

	// written is when the last write was sent or repeated.
	written time.Time

	// watched is when a watch last delivered the newest record.
	watched time.Time

	// acquired is Record.Acquired as this process wrote it, by which it
	// recognizes its own records. It is zero after another client's record.
	acquired time.Time

	// read is when the last Read was sent. Clearing it lifts the pause between
	// two reads.
	read time.Time

	// wrote is set once an Acquire or a Release has been sent.
	wrote bool

	// renewed is when the last Acquire was sent. It is zero after a Release.
	renewed time.Time

	// holdsFrom is when the last acknowledged Acquire was sent. The process may
	// work for Times.Deadline from then on, and not at all while it is zero.
	holdsFrom time.Time

	// agreedFrom is when the last request was sent whose response had this
	// process's layout.
	agreedFrom time.Time

	delay    time.Duration // see SetAcquireDelay
	latency  time.Duration // see SetLatency
	asking   bool          // see SetWanted
	notReady bool          // see SetReady
	partly   bool          // see SetPartlyReady
	draining bool          // see Drain
	runs     int           // see BeginWork
}

// New returns a machine that has no record of the Lease yet. The identity must
// be unique: a process that starts again needs another one. For layout see
// LayoutAgreed.
func New(identity, layout string, t Times) Machine {
	return Machine{identity: identity, layout: layout, times: t, mustRead: true}
}

// HandleWatchEvent handles a record from a watch. It ignores a record that is
// older than the known one.
func (m *Machine) HandleWatchEvent(now time.Time, r Record) {
	if r.Version >= m.record.Version {
		m.watched = now
	}

	if r.Version > m.record.Version {
		if r.Layout == m.layout && r.Layout != m.record.Layout {
			// Only a response can confirm the layout, because a watch event may
			// be old. So read the Lease at once: see LayoutAgreed.
			m.read = time.Time{}
		}
		m.adoptRecord(now, r)
	}
}

// HandleResponse handles the Lease that the API server returned for a request.
// If a newer record has arrived meanwhile, that record stays. Otherwise the
// answer replaces the known record, even with a lower version: the server was
// restored from a backup.
func (m *Machine) HandleResponse(now time.Time, request Request, r Record) {
	if request == m.pending {
		m.pending = Request{}
	}

	if m.matchesKnownVersion(request.Record) || r.Version > m.record.Version {
		m.adoptRecord(now, r)
	}
	m.updateLayoutAgreement(request.Sent, r)
}

// SetLatency sets how long the last successful request took. From Retry on, the
// machine waits longer before it repeats a request. Otherwise a slow server
// would get each one several times.
func (m *Machine) SetLatency(d time.Duration) {
	m.latency = 0
	if d >= m.times.Retry {
		m.latency = min(d, m.times.Deadline/2)
	}
}

// matchesKnownVersion reports whether r has the version of the known record.
func (m *Machine) matchesKnownVersion(r Record) bool {
	return r.Version == m.record.Version && r.Missing == m.record.Missing
}

// updateLayoutAgreement handles a record that the server had at some time after
// from.
func (m *Machine) updateLayoutAgreement(from time.Time, r Record) {
	if r.Missing || m.layout == "" {
		return
	}
	if r.Layout == m.layout && from.After(m.agreedFrom) {
		m.agreedFrom = from
	}
}

// HandleFailure handles a request that failed or timed out. A write may still
// take effect later, so the Lease is read before the next one. HandleFailure
// returns true if the machine was waiting for this write.
func (m *Machine) HandleFailure(request Request) bool {
	if request != m.pending {
		return false
	}

	m.pending = Request{}
	m.mustRead = true
	return true
}

// HandleConflict handles a write that the server refused because the Lease has
// changed. Unless the change is known, the next request reads the Lease at once.
func (m *Machine) HandleConflict(request Request) {
	if m.HandleFailure(request) {
		m.read = time.Time{}
	}
}

// adoptRecord makes r the newest known record. It works out from r whether this
// process may work, and when it may take the Lease.
func (m *Machine) adoptRecord(now time.Time, r Record) {
	m.mustRead = false
	otherVersion := !r.Missing && r.Version != m.record.Version
	if otherVersion || r.Missing != m.record.Missing {
		// The Lease has changed, so the pending write has either succeeded or
		// will be refused.
		m.pending = Request{}
	}
	if m.renewalSeen.IsZero() {
		m.renewalSeen = now
	}

	old := m.record
	if r.Missing {
		// Deleting a Lease does not stop its holder. Unless that is this
		// process, wait as if the Lease had just been renewed.
		switch {
		case m.HoldsLease(now):
			m.wait = 0
		case !old.Missing && old.Version > 0:
			m.renewalSeen = now
			m.wait = m.times.Duration
		}
		if !old.Missing {
			m.acquired = time.Time{}
		}
		m.record.Missing = true
		m.record.Version = max(old.Version, r.Version)
		m.holdsFrom = time.Time{}
		return
	}

	m.record = r
	newHolder := r.Holder != old.Holder || !r.Acquired.Equal(old.Acquired)
	if newHolder || r.Layout != old.Layout {
		m.layoutSeen = now
	}

	// Only a renewal or a new holder restarts the wait. An Ask does not, or it
	// would keep the Lease of a dead holder from expiring.
	renewed := r.Duration != old.Duration || !r.Renewed.Equal(old.Renewed)
	if newHolder || renewed {
		m.renewalSeen = now
		if !m.IsRecordedHolder() {
			m.acquired = time.Time{}
		}
		switch {
		case r.Released():
			m.wait = 0
		case r.Holder != "", r.Duration > 0, old.Holder != "":
			// If there is no holder, another client has removed its name, and it
			// may still be working.
			m.wait = max(r.Duration, m.times.Duration)
		}
	}

	// A record with the time of the last Acquire acknowledges that write,
	// whether it comes from a response or from the watch.
	switch {
	case !m.IsRecordedHolder():
		m.holdsFrom = time.Time{}
	case !m.renewed.IsZero() && r.Renewed.Equal(renewalTime(m.renewed)):
		m.updateLayoutAgreement(m.renewed, r)
		m.holdsFrom = m.renewed
	}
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

// IsRecordedHolder reports whether this process has written itself into the
// newest record. If another client has written its name there, the former holder
// may still work.
func (m *Machine) IsRecordedHolder() bool {
	named := m.record.Holder == m.identity && !m.record.Missing
	ownWrite := !m.acquired.IsZero() && m.record.Acquired.Equal(m.acquired)
	return named && ownWrite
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

// HoldsLease reports whether this process may work. It becomes false by time alone.
func (m *Machine) HoldsLease(now time.Time) bool {
	return !m.holdsFrom.IsZero() && elapsed(m.holdsFrom, now) < m.times.Deadline
}

// HoldsUntil returns when HoldsLease becomes false unless the Lease is renewed.
func (m *Machine) HoldsUntil() time.Time { return m.holdsFrom.Add(m.times.Deadline) }

// LayoutAgreed reports whether this process and all others that may work divide
// the keys in the same way. All processes compare their layout with the Layout
// of one Lease. A process with another layout that takes this Lease waits until
// LayoutAgreed is false in all others. LayoutAgreed becomes false by time alone;
// reading the Lease makes it true again.
func (m *Machine) LayoutAgreed(now time.Time) bool {
	if m.record.Layout != m.layout {
		return false
	}
	readRecently := !m.agreedFrom.IsZero() && elapsed(m.agreedFrom, now) < m.times.Deadline
	return m.layout == "" || readRecently
}

// LayoutAgreedUntil returns when LayoutAgreed becomes false unless the Lease is
// read; zero is never.
func (m *Machine) LayoutAgreedUntil() time.Time {
	if m.layout == "" {
		return time.Time{}
	}
	return m.agreedFrom.Add(m.times.Deadline)
}

// Expired reports whether another process has not renewed the Lease for so long
// that this process may take it.
func (m *Machine) Expired(now time.Time) bool {
	return now.Sub(m.renewalSeen) >= m.wait
}

// Record returns the newest known record.
func (m *Machine) Record() Record { return m.record }

// SetAcquireDelay sets how long this process leaves a free Lease to others.
func (m *Machine) SetAcquireDelay(d time.Duration) { m.delay = d }

// SetReady sets whether this process can work; a new machine can. A process that
// is not ready neither takes a Lease nor asks for one. It renews its own with
// the State NotReady. A ready process asks for such a Lease.
func (m *Machine) SetReady(ready bool) { m.notReady = !ready }

// SetPartlyReady sets whether a process that is not ready can do a part of its
// work. Then it takes a free Lease, with the State NotReady.
func (m *Machine) SetPartlyReady(partly bool) { m.partly = partly }

// SetWanted sets whether to ask another process for its Lease. The holder sees the
// request in Record.Wanted. If the holder releases the Lease, other processes
// leave it to this one for Times.Retry. If the holder renews the Lease instead,
// the request is refused.
func (m *Machine) SetWanted(want bool) { m.asking = want }

// BeginWork counts a run and returns true, unless no run may start now.
func (m *Machine) BeginWork(now time.Time) bool {
	if m.draining || !m.HoldsLease(now) {
		return false
	}
	m.runs++
	return true
}

// EndWork records the end of a run that BeginWork has allowed.
func (m *Machine) EndWork() { m.runs-- }

// Drain allows no further runs. The Lease is released when the last run has ended.
func (m *Machine) Drain() { m.draining = true }

// Resume ends Drain: this process may take the Lease and begin runs again.
func (m *Machine) Resume() { m.draining = false }

// Draining reports whether Drain was called.
func (m *Machine) Draining() bool { return m.draining }

// ActiveWork returns the number of runs under way.
func (m *Machine) ActiveWork() int { return m.runs }

// Drained reports whether, after Drain, there is nothing left to do.
func (m *Machine) Drained() bool {
	resultUnknown := m.mustRead && m.wrote
	mayHold := m.IsRecordedHolder() || m.pending.Action == Acquire || resultUnknown
	return m.workHasEnded() && !mayHold
}

// workHasEnded reports whether the last run has ended after Drain.
func (m *Machine) workHasEnded() bool { return m.draining && m.runs == 0 }
