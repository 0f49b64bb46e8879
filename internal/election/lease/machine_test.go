package lease

import (
	"cmp"
	"math"
	"slices"
	"testing"
	"time"
)

var times = Times{Duration: 15 * time.Second, Deadline: 10 * time.Second, Retry: 2 * time.Second}

// at returns a time of the tests, in seconds.
func at(seconds float64) time.Time { return epoch.Add(time.Duration(seconds * float64(time.Second))) }

// answer answers the pending write, or else the last read.
func (m *Machine) answer(now time.Time, r Record) {
	m.HandleResponse(now, cmp.Or(m.pending, Request{Read, m.record, m.lastRead}), r)
}

// nextWatched is NextRequest for a machine that trusts its watch, and so does not poll.
func (m *Machine) nextWatched(now time.Time) (Request, time.Time) {
	m.lastWatchEvent = now.Add(time.Hour)
	attempt, next := m.NextRequest(now)
	return attempt.Request, next
}

// acquire lets m write itself into the Lease. The request is sent at one time, and answered at
// another.
func acquire(t *testing.T, m *Machine, sent, answered time.Time) Record {
	t.Helper()
	request, next := m.nextWatched(sent)
	if request.Action != Acquire {
		t.Fatalf("got request %v, next %v", request, next)
	}
	request.Record.Missing = false
	request.Record.Version++
	m.answer(answered, request.Record)
	return request.Record
}

// holder returns a machine that has taken a new Lease at time 0.
func holder(t *testing.T) (Machine, Record) {
	m := New("a", "", times)
	if request, _ := m.nextWatched(at(0)); request.Action != Read {
		t.Fatalf("begins with %v", request)
	}
	m.answer(at(0), Record{Missing: true})
	return m, acquire(t, &m, at(0), at(0))
}

func TestMachine_countsFromTheTimeOfTheRequest(t *testing.T) {
	m, _ := holder(t)
	if _, next := m.nextWatched(at(1)); next != at(2) {
		t.Errorf("renews at %v", next)
	}

	// The deadline of 10 s counts from 5, when the renewal was sent.
	acquire(t, &m, at(5), at(6.9))
	if !m.HoldsLease(at(14.9)) || m.HoldsLease(at(15)) || m.HoldsUntil() != at(15) {
		t.Errorf("holds until %v", m.HoldsUntil())
	}
}

func TestMachine_repeatsARenewalBeforeItsTimeRunsOut(t *testing.T) {
	m, _ := holder(t)
	m.SetLatency(5 * time.Second)
	renewal, _ := m.NextRequest(at(5))

	// With this latency, the next attempt would be due at 12, after the deadline of 10.
	if _, next := m.nextWatched(at(6)); next != at(8) {
		t.Errorf("the next request is due at %v; want %v", next, at(8))
	}
	if renewal.IsBackup || renewal.IsLastChance {
		t.Error("the first attempt counts as the last chance")
	}

	again, _ := m.NextRequest(at(8))
	if want := (Attempt{renewal.Request, true, true}); renewal.Action != Acquire || again != want {
		t.Errorf("got %+v; want a last repetition of the renewal %+v", again, renewal)
	}
}

func TestMachine_takesALateRenewalForTheLastChanceOnlyAfterATimeout(t *testing.T) {
	for _, hasTimedOut := range []bool{false, true} {
		m, _ := holder(t)
		failed, _ := m.nextWatched(at(2))
		m.HandleFailure(failed)
		if hasTimedOut {
			m.HandleTimeout(at(8))
		}
		if next, _ := m.NextRequest(at(8)); next.IsLastChance != hasTimedOut {
			t.Errorf("after a timeout: %t; IsLastChance of %+v is not the same", hasTimedOut, next)
		}
	}
}

func TestMachine_countsAStoredRenewalThatALaterOneHasFollowed(t *testing.T) {
	for name, show := range map[string]func(*Machine, Request, Record){
		"its response": func(m *Machine, renewal Request, r Record) { m.HandleResponse(at(6), renewal, r) },
		"a read":       func(m *Machine, _ Request, r Record) { m.HandleResponse(at(6), Request{Read, m.record, at(4)}, r) },
		"the watch":    func(m *Machine, _ Request, r Record) { m.HandleWatchEvent(at(6), r) },
	} {
		m, _ := holder(t)
		renewal, _ := m.nextWatched(at(2))
		m.HandleFailure(renewal)
		if next, _ := m.nextWatched(at(4)); next.Action != Acquire || next == renewal {
			t.Fatalf("got %+v; want a new renewal", next)
		}

		renewed := renewal.Record
		renewed.Version++
		show(&m, renewal, renewed)
		if m.HoldsUntil() != at(12) {
			t.Errorf("after %s has shown it: holds until %v; want %v", name, m.HoldsUntil(), at(12))
		}
	}
}

func TestMachine_repeatsNoRenewalAfterAConflictUntilItHasRead(t *testing.T) {
	m, changed := holder(t)
	renewal, _ := m.nextWatched(at(2))
	m.HandleConflict(renewal)
	if next, _ := m.nextWatched(at(4)); next.Action != Read {
		t.Fatalf("got %+v; want a read", next)
	}

	changed.Version++
	m.answer(at(5), changed)
	if next, _ := m.nextWatched(at(5)); next.Action != Acquire {
		t.Errorf("got %+v; want a renewal", next)
	}
}

func TestMachine_countsNoRenewalAfterItHasSentARelease(t *testing.T) {
	m, _ := holder(t)
	renewal, _ := m.nextWatched(at(2))
	m.Drain()
	if release, _ := m.nextWatched(at(4)); release.Action != Release {
		t.Fatalf("got %+v; want a release", release)
	}

	renewed := renewal.Record
	renewed.Version++
	m.HandleResponse(at(5), renewal, renewed)
	if m.HoldsLease(at(5)) {
		t.Error("holds the Lease")
	}
}

func TestMachine_countsASlowRenewalFromTheLastReadThatLacksIt(t *testing.T) {
	for name, c := range map[string]struct {
		sent, arrives float64 // the renewal
		timesOut      bool
		readShowsIt   bool
		holdsUntil    float64
	}{
		"slow":                        {sent: 2, arrives: 8, holdsUntil: 15},
		"stored after its timeout":    {sent: 2, arrives: 8, timesOut: true, holdsUntil: 15},
		"stored before the read":      {sent: 2, arrives: 8, readShowsIt: true, holdsUntil: 12},
		"too late":                    {sent: 2, arrives: 13, holdsUntil: 12},
		"not noticeable to client-go": {sent: 0.5, arrives: 8, holdsUntil: 10.5},
	} {
		t.Run(name, func(t *testing.T) {
			m, old := holder(t)
			m.SetReady(false) // makes a renewal due after 0.5 s
			renewal, _ := m.nextWatched(at(c.sent))
			renewed := renewal.Record
			renewed.Version++

			shown := old
			if c.readShowsIt {
				shown = renewed
			}
			m.HandleResponse(at(6), Request{Read, old, at(5)}, shown)
			if !c.readShowsIt && m.HoldsUntil() != at(10) {
				t.Errorf("a read alone has moved the deadline to %v", m.HoldsUntil())
			}

			if c.timesOut {
				m.HandleFailure(renewal)
				if next, _ := m.nextWatched(at(7)); next.Action != Acquire || next == renewal {
					t.Fatalf("got %+v; want a new renewal", next)
				}
			}

			// Seeing the renewal a second time must change nothing.
			m.HandleWatchEvent(at(c.arrives), renewed)
			m.HandleResponse(at(c.arrives), Request{Read, renewed, at(c.arrives)}, renewed)
			if m.HoldsUntil() != at(c.holdsUntil) {
				t.Errorf("holds until %v; want %v", m.HoldsUntil(), at(c.holdsUntil))
			}
		})
	}
}

func TestMachine_holdsAfterALostResponseIfTheWatchShowsTheRenewal(t *testing.T) {
	m, _ := holder(t)
	request, _ := m.nextWatched(at(5))
	m.HandleFailure(m.pending)
	request.Record.Version++
	m.HandleWatchEvent(at(8), request.Record)
	if m.HoldsUntil() != at(15) {
		t.Errorf("holds until %v", m.HoldsUntil())
	}
}

func TestMachine_countsTheTimeOfASuspendedComputer(t *testing.T) {
	m := New("a", "", times)
	now := time.Now() // with a monotonic reading
	m.nextWatched(now)
	m.answer(now, Record{Missing: true})
	acquire(t, &m, now, now)

	awake := now.Add(-time.Hour).Round(0).Add(2 * time.Hour) // without a monotonic reading
	if m.HoldsLease(awake) {
		t.Error("still holds after an hour")
	}
}

func TestMachine_takesALeaseThatWasNotRenewed(t *testing.T) {
	_, record := holder(t)
	b := New("b", "", times)
	b.nextWatched(at(100))
	b.answer(at(100), record) // the renewal looks old, but clocks may differ
	if request, next := b.nextWatched(at(114)); request.Action != None || next != at(115) {
		t.Errorf("got request %v, next %v", request, next)
	}

	// A write that is no renewal does not restart the 15 s.
	annotated := record
	annotated.Version++
	b.HandleWatchEvent(at(110), annotated)
	if request, _ := b.nextWatched(at(115)); request.Action != Acquire ||
		request.Record.Version != annotated.Version ||
		request.Record.Transitions != 1 {
		t.Errorf("got request %+v", request)
	}
}

func TestMachine_takesNoLeaseSoonAfterATimeout(t *testing.T) {
	for latency, want := range map[float64]time.Time{1: at(17), 3: at(24)} {
		_, record := holder(t)
		b := New("b", "", times)
		b.nextWatched(at(0))
		b.answer(at(0), record)
		b.HandleTimeout(at(14))

		// The Lease has expired. b reads it, although its watch works.
		if request, _ := b.nextWatched(at(16)); request.Action != Read {
			t.Fatalf("got request %+v", request)
		}
		now := at(16 + latency)
		b.answer(now, record)

		action, due := b.nextWriteDue(now)
		if action != Acquire || !slices.MaxFunc([]time.Time{due, now}, time.Time.Compare).Equal(want) {
			t.Errorf("after a response in %v s: got action %v at %v; want it at %v", latency, action, due, want)
		}
	}
}

func TestMachine_waitsForTheHolderOfADeletedLease(t *testing.T) {
	a, record := holder(t)
	b := New("b", "", times)
	b.nextWatched(at(1))
	b.answer(at(1), record)

	gone := record
	gone.Missing, gone.Version = true, record.Version+1
	b.HandleWatchEvent(at(2), gone)
	if request, next := b.nextWatched(at(3)); request.Action != None || next != at(17) {
		t.Errorf("b: got request %v, next %v", request, next)
	}

	a.HandleWatchEvent(at(3), gone)
	if a.HoldsUntil() != at(10) {
		t.Errorf("the deletion changes the deadline of a: %v", a.HoldsUntil())
	}
	if request, _ := a.nextWatched(at(3)); request.Action != Acquire || !request.Record.Missing {
		t.Errorf("a does not create it again: %v", request)
	}
}

func TestMachine_waitsForTheHolderOfAnEditedLease(t *testing.T) {
	_, record := holder(t)
	// b sees the edit at 2. From then on it waits for its own duration of 15 s,
	// or for that of the record if it is longer.
	for _, c := range []struct {
		name string
		edit func(*Record)
		free time.Time
	}{
		{"no holder", func(r *Record) { r.Holder = "" }, at(17)},
		{"another holder", func(r *Record) { r.Holder = "c" }, at(17)},
		{"this process", func(r *Record) { r.Holder = "b" }, at(17)},
		{"like a release", func(r *Record) { r.Holder, r.Duration = "", time.Second }, at(17)},
		{"short duration", func(r *Record) { r.Duration = time.Second }, at(17)},
		{"long duration", func(r *Record) { r.Duration = time.Minute }, at(62)},
	} {
		b := New("b", "", times)
		b.nextWatched(at(1))
		b.answer(at(1), record)

		edited := record
		edited.Version++
		c.edit(&edited)
		b.HandleWatchEvent(at(2), edited)
		if request, next := b.nextWatched(at(4)); request.Action != None || next != c.free {
			t.Errorf("%s: got request %v, next %v", c.name, request, next)
		}
	}
}

// The API server refuses a negative number of transitions.
func TestMachine_takesALeaseWithTheHighestNumberOfTransitions(t *testing.T) {
	m := New("a", "", times)
	m.nextWatched(at(0))
	m.answer(at(0), Record{Version: 1, Acquired: at(-60), Transitions: math.MaxInt32})
	if request, _ := m.nextWatched(at(0)); request.Action != Acquire || request.Record.Transitions < 0 {
		t.Errorf("got request %+v", request)
	}
}

func TestMachine_agreesAtOnceWhenTheLayoutBecomesItsOwn(t *testing.T) {
	m := New("b", "4", times)
	m.nextWatched(at(0))
	m.answer(at(0), Record{Version: 1, Holder: "a", Duration: times.Duration})

	m.HandleWatchEvent(at(1), Record{Version: 2, Holder: "a", Duration: times.Duration, Layout: "4"})
	request, next := m.nextWatched(at(1))
	if request.Action != Read {
		t.Fatalf("got request %v, next %v", request, next)
	}

	m.answer(at(1), m.Record())
	if !m.LayoutAgreed(at(1)) {
		t.Error("it does not agree")
	}
}

func TestMachine_readsTheLeaseAtOnceAfterAConflict(t *testing.T) {
	m := New("a", "", times)
	m.nextWatched(at(0))
	m.answer(at(0), Record{Version: 1})
	m.nextWatched(at(1)) // sends a request to take the Lease, but another process is faster
	m.HandleConflict(m.pending)
	if request, next := m.nextWatched(at(1)); request.Action != Read {
		t.Errorf("got request %v, next %v", request, next)
	}
}

func TestMachine_yieldsAFreeLease(t *testing.T) {
	m := New("a", "", times)
	m.SetAcquireDelay(15 * time.Second)
	m.nextWatched(at(0))
	m.answer(at(0), Record{Version: 1, Holder: ""})
	if request, next := m.nextWatched(at(1)); request.Action != None || next != at(15) {
		t.Errorf("got request %v, next %v", request, next)
	}

	m.SetAcquireDelay(0)
	if request, _ := m.nextWatched(at(1)); request.Action != Acquire {
		t.Errorf("got request %v", request)
	}
}

func TestMachine_leavesALeaseToTheProcessThatAskedForIt(t *testing.T) {
	a, record := holder(t)
	b, c := New("b", "", times), New("c", "", times)
	for _, m := range []*Machine{&b, &c} {
		m.nextWatched(at(1))
		m.answer(at(1), record)
	}

	// b asks for the Lease, which must not count as a renewal.
	b.SetWanted(true)
	request, _ := b.nextWatched(at(2))
	if request.Action != Ask ||
		request.Record.Wanted != "b" ||
		request.Record.Holder != "a" ||
		request.Record.Renewed != record.Renewed {
		t.Fatalf("got request %+v", request)
	}
	asked := request.Record
	asked.Version++
	b.answer(at(2), asked)
	a.HandleWatchEvent(at(2), asked)
	if a.HoldsUntil() != at(10) {
		t.Errorf("the wish changes the deadline of a: %v", a.HoldsUntil())
	}

	// A renewal would refuse the request. This one fails, so the request stays.
	if refusal, _ := a.nextWatched(at(5)); refusal.Action != Acquire || refusal.Record.Wanted != "" {
		t.Errorf("a renews with %+v", refusal)
	}
	a.HandleFailure(a.pending)
	a.nextWatched(at(5))
	a.answer(at(5), asked)

	a.Drain()
	request, _ = a.nextWatched(at(5))
	if request.Action != Release || request.Record.Wanted != "b" {
		t.Fatalf("got request %+v", request)
	}

	// After the release, c leaves the Lease to b for Times.Retry.
	released := request.Record
	released.Version++
	b.HandleWatchEvent(at(6), released)
	c.HandleWatchEvent(at(6), released)
	if _, next := c.nextWatched(at(6)); next != at(8) {
		t.Errorf("c may take the Lease at %v", next)
	}
	if request, _ := b.nextWatched(at(6)); request.Action != Acquire || request.Record.Wanted != "" {
		t.Errorf("got request %+v", request)
	}
}

func TestMachine_releasesAfterTheLastRun(t *testing.T) {
	m, record := holder(t)
	if !m.BeginWork(at(1)) {
		t.Fatal("no run may begin")
	}

	m.Drain()
	if m.BeginWork(at(1)) {
		t.Error("a run begins after Drain")
	}
	record = acquire(t, &m, at(5), at(5)) // a run keeps the Lease

	m.EndWork()
	request, _ := m.nextWatched(at(6))
	if request.Action != Release || request.Record.Holder != "" || request.Record.Version != record.Version {
		t.Fatalf("got request %+v", request)
	}
	if m.HoldsLease(at(6)) || m.Drained() {
		t.Error("Holds must end with the request, and draining with the response")
	}

	request.Record.Version++
	m.answer(at(6), request.Record)
	if !m.Drained() {
		t.Error("not drained")
	}
}

func TestMachine_repeatsAFailedRenewalWithoutAnAnswerToItsRead(t *testing.T) {
	m, _ := holder(t)
	m.nextWatched(at(2))
	m.HandleFailure(m.pending)
	if request, _ := m.nextWatched(at(2)); request.Action != Read {
		t.Errorf("got request %v; want a read", request)
	}

	acquire(t, &m, at(3), at(3))
	if m.HoldsUntil() != at(13) {
		t.Errorf("holds until %v", m.HoldsUntil())
	}
}

func TestMachine_doesNotKeepADeletedLeaseThatItGivesUp(t *testing.T) {
	m, record := holder(t)
	record.Missing, record.Version = true, record.Version+1
	m.HandleWatchEvent(at(1), record)
	m.Drain()
	if request, _ := m.nextWatched(at(2)); m.HoldsLease(at(2)) || !m.Drained() || request.Action != None {
		t.Errorf("holds: %t, drained: %t, request: %v", m.HoldsLease(at(2)), m.Drained(), request)
	}
}

func TestMachine_ignoresAResponseOlderThanTheWatch(t *testing.T) {
	m := New("a", "2", times)
	m.nextWatched(at(0))
	held := Record{
		Version: 5, Holder: "b", Duration: times.Duration, Layout: "2",
		Renewed: at(0), Acquired: at(0),
	}
	m.answer(at(0), held)
	if request, _ := m.nextWatched(at(5)); request.Action != Read {
		t.Fatalf("got %v; want a read, which renews the agreement", request)
	}

	released := held
	released.Version, released.Holder, released.Duration = 6, "", time.Second
	m.HandleWatchEvent(at(5), released)
	m.HandleResponse(at(5), Request{Read, held, at(5)}, held) // sent before b released the Lease
	if request, next := m.nextWatched(at(5)); request.Action != Acquire {
		t.Errorf("got %v, next %v; want to take the Lease", request, next)
	}

	m.answer(at(6), Record{
		Version: 3, Holder: "c", Duration: times.Duration, Layout: "2",
		Renewed: at(6), Acquired: at(6),
	})
	if m.Record().Holder != "c" {
		t.Errorf("the response of a restored server is ignored: %v", m.Record())
	}
}
