package lease

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/testing/randtest"
)

// This file is a model checker. It visits the states that two machines and an API server
// can reach with one Lease. Requests and responses can be late or lost. A request may arrive
// after its sender has given up. Watches lag, and other clients edit the Lease. A process has up to
// two requests in flight, and is ready or not.

// mutation removes one rule of the protocol.
type mutation uint8

const (
	noMutation       mutation = iota
	validFromAnswer           // the deadline counts from the response
	noDeadline                // runs continue after the deadline
	releaseEarly              // the Lease is released during a run
	releaseOfOthers           // a process releases the Lease of another one
	noVersion                 // the API server does not compare versions
	askRenews                 // a request by another process counts as a renewal
	layoutAtOnce              // a new layout does not wait for processes with the old one
	agreedForEver             // a layout is valid until the process receives another one
	agreedFromAnswer          // the time of a layout counts from the response
	trustsName                // a process is the holder if the record has its name
	trustsDuration            // a record without a holder and with a duration of 1 s is a release
)

// states limits the states to visit, in breadth-first order. A million takes a minute and
// 2 GB:
//
//	go test ./internal/election/lease -run neverLetsTwoWork -states 1000000
var states = flag.Int("states", 20_000, "states of the protocol to visit")

const processes = 2 // world.key depends on this number

var (
	modelTimes = Times{Duration: 3 * time.Second, Deadline: 2 * time.Second, Retry: time.Second}
	epoch      = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
)

// call is a request in flight, with its response after the request has arrived.
type call struct {
	request Request
	arrived bool
	ok      bool
	answer  Record
}

type process struct {
	machine Machine
	call    call // in flight
	earlier call // an earlier request; it may still arrive and be answered
}

// world is one state of the model: the time, the Lease on the server, and the
// processes.
type world struct {
	now    time.Time
	lease  Record
	writes uint64
	p      [processes]process
}

func newWorld(layouts [processes]string) world {
	w := world{now: epoch, lease: Record{Missing: true}}
	for i := range w.p {
		w.p[i].machine = New(string(rune('A'+i)), layouts[i], modelTimes)
		w.p[i].machine.answer(epoch, w.lease)
	}
	return w
}

// serve lets a request arrive at the API server, which refuses a write that is
// based on an outdated version.
func (w *world) serve(c *call, with mutation) {
	c.arrived = true
	r := c.request.Record
	switch current := r.Missing && w.lease.Missing || !w.lease.Missing && r.Version == w.lease.Version; {
	case c.request.Action == Read:
	case !current && with != noVersion:
		return
	default:
		w.writes++
		w.lease = r
		w.lease.Missing, w.lease.Version = false, w.writes
	}
	c.ok, c.answer = true, w.lease
}

// steps calls yield with each possible next state.
func (w world) steps(with mutation, yield func(string, world)) {
	next := w
	next.now = w.now.Add(time.Second)
	yield("a second passes", next)

	if !w.lease.Missing && (with == noMutation || with >= trustsName) {
		next = w
		next.writes++
		next.lease.Version = next.writes
		yield("another client writes an annotation", next)
		for i := range w.p {
			// Only in this model do two processes read the same microsecond from their clocks.
			if m := &w.p[i].machine; !m.acquired.Equal(w.lease.Acquired) && w.now.After(w.lease.Acquired) {
				next.lease.Holder = m.identity
				yield("another client names "+m.identity+" as the holder", next)
			}
		}
		next.lease.Holder = ""
		yield("another client removes the holder", next)
		next.lease.Duration = releasedDuration
		yield("another client removes the holder and sets 1 s", next)
		next.lease.Missing = true
		if !w.p[0].creates() && !w.p[1].creates() {
			yield("another client deletes the Lease", next)
		}
	}

	for i := range w.p {
		// try yields the state after change, if change reports that the step is
		// possible.
		try := func(what string, change func(w *world, p *process) bool) {
			next = w
			if change(&next, &next.p[i]) {
				yield(w.p[i].machine.identity+" "+what, next)
			}
		}

		try("begins a run", func(w *world, p *process) bool {
			// With different layouts no runs are needed, because workers checks
			// HoldsLease and LayoutAgreed.
			return !w.divided() && p.machine.runs == 0 && p.machine.BeginWork(w.now)
		})
		try("begins to drain", func(w *world, p *process) bool {
			possible := !p.machine.draining && p.machine.HoldsLease(w.now)
			p.machine.Drain()
			return possible
		})
		try("changes its readiness", func(_ *world, p *process) bool {
			p.machine.SetReady(p.machine.notReady)
			return with == noMutation
		})
		try("is drained and stands by", func(_ *world, p *process) bool {
			possible := p.machine.Drained()
			p.machine.Resume()
			return possible
		})
		try("receives the Lease from a watch", func(w *world, p *process) bool {
			before := p.machine
			p.machine.HandleWatchEvent(w.now, w.lease)
			if with == askRenews && p.machine.IsRecordedHolder() && p.machine.record.Wanted != "" {
				p.machine.holdsFrom = w.now
			}
			if with == trustsName && w.lease.Holder == p.machine.identity {
				p.machine.acquired = w.lease.Acquired
			}
			if with == trustsDuration && w.lease.Holder == "" && w.lease.Duration == releasedDuration {
				p.machine.expiresAfter = 0
			}
			p.machine.lastWatchEvent = time.Time{} // it may always read
			return p.machine != before
		})
		if w.p[i].machine.runs > 0 {
			try("ends its run", func(_ *world, p *process) bool { p.machine.EndWork(); return true })
		}

		try("sends a request", func(w *world, p *process) bool { return p.send(w.now, with) })
		try("asks for the Lease", func(w *world, p *process) bool {
			if w.divided() {
				return false
			}
			p.machine.SetWanted(true)
			sent := p.send(w.now, with)
			p.machine.SetWanted(false)
			return sent && p.call.request.Action == Ask
		})

		if c := w.p[i].earlier; c.ok {
			try("receives an earlier response", func(w *world, p *process) bool {
				p.machine.HandleResponse(w.now, c.request, c.answer)
				p.earlier = call{}
				return true
			})
		} else if c.request.Action != None {
			try("'s earlier request arrives", func(w *world, p *process) bool {
				w.serve(&p.earlier, with)
				return true
			})
		}

		switch c := w.p[i].call; {
		case c.request.Action == None:
		case !c.arrived:
			try("'s request arrives", func(w *world, p *process) bool {
				w.serve(&p.call, with)
				return true
			})
			try("gives up its request", func(_ *world, p *process) bool {
				possible := p.earlier.request.Action == None
				p.earlier, p.call = p.call, call{}
				if w.divided() { // too many states
					p.earlier = call{}
				}
				p.machine.HandleFailure(c.request)
				return possible
			})
		case c.ok:
			try("receives the response", func(w *world, p *process) bool {
				p.machine.HandleResponse(w.now, c.request, c.answer)
				if with == validFromAnswer && c.request.Action == Acquire {
					p.machine.holdsFrom = w.now
				}
				if with == agreedFromAnswer && p.machine.agreedFrom.Equal(c.request.Sent) {
					p.machine.agreedFrom = w.now
				}
				p.call = call{}
				return true
			})
			fallthrough
		default:
			try("receives an error", func(_ *world, p *process) bool {
				if c.ok { // the response is lost
					p.machine.HandleFailure(c.request)
				} else {
					p.machine.HandleConflict(c.request)
				}
				p.call = call{}
				return true
			})
		}
	}
}

// creates reports whether the process may create the Lease at any time, because it has never
// received one. Such a process can work beside the holder of a deleted Lease.
func (p *process) creates() bool {
	return p.machine.record.Version == 0 || p.call.request.Record.Missing || p.earlier.request.Record.Missing
}

// send puts the machine's next request in flight, and returns false if there is
// none.
func (p *process) send(now time.Time, with mutation) bool {
	m := &p.machine
	if p.call.request.Action != None {
		if with != noMutation { // for a shorter search
			return false
		}
		p.earlier, p.call = p.call, call{}
	}

	// These mutations falsify the state from which the machine chooses its
	// request.
	runs := m.runs
	if with == releaseEarly && m.draining {
		m.runs = 0
	}
	if with == releaseOfOthers && m.draining && m.record.Holder != "" {
		m.record.Holder, m.acquired = m.identity, m.record.Acquired
	}
	layout := m.record.Layout
	if with == layoutAtOnce {
		m.record.Layout = m.layout
	}

	attempt, _ := m.NextRequest(now)
	p.call.request = attempt.Request
	m.record.Layout = layout
	m.runs = runs

	if m.notReady && !m.IsRecordedHolder() && !m.HoldsLease(now) && p.call.request.Action > Read {
		panic("a process that is not ready writes to a Lease that it does not hold")
	}
	return p.call.request.Action != None
}

// settle ends runs at the deadline, and removes requests that can have no effect.
func (w *world) settle(with mutation) {
	for i := range w.p {
		p := &w.p[i]
		for p.machine.runs > 0 && !p.machine.HoldsLease(w.now) &&
			with != noDeadline && (with != releaseEarly || !p.machine.draining) {
			p.machine.EndWork()
		}

		c := p.earlier
		refused := !c.ok && c.request.Action != Read && with != noVersion &&
			c.request.Record.Version != w.lease.Version
		if refused || with != noMutation && (c.arrived || c.request.Action == Read) {
			p.earlier = call{}
		}
	}
}

// workers returns the number of processes that may work on one key. With different layouts
// any two keys may be the same.
func (w *world) workers(with mutation) int {
	n := 0
	for i := range w.p {
		m := &w.p[i].machine
		works := m.runs > 0 || m.HoldsLease(w.now)
		if w.divided() {
			agrees := m.LayoutAgreed(w.now) ||
				with == agreedForEver && m.record.Layout == m.layout && !m.agreedFrom.IsZero()
			works = agrees && (works || m.layout != "")
		}
		if works {
			n++
		}
	}
	return n
}

// divided reports whether the processes have different layouts.
func (w *world) divided() bool { return w.p[0].machine.layout != w.p[1].machine.layout }

// key identifies a world. Worlds with equal keys behave alike: ages of times are limited to
// the longest duration that matters, and only the equality of versions and renewals counts.
// Processes with the same layout can be exchanged.
type key [4 + 29*processes]byte

func (w *world) key() key {
	a, b := w.ordered(0, 1), w.ordered(1, 0)
	if w.divided() {
		return a
	}
	if bytes.Compare(a[:], b[:]) < 0 {
		return a
	}
	return b
}

// ordered encodes the world with its processes in the given order.
func (w *world) ordered(order ...int) key {
	var k key
	at := 0
	put := func(b byte) { k[at] = b; at++ }
	flag := func(flags ...bool) {
		b := byte(0)
		for i, set := range flags {
			if set {
				b |= 1 << i
			}
		}
		put(b)
	}
	age := func(t time.Time, matters bool, most time.Duration) {
		if t.IsZero() || !matters {
			t = epoch.Add(-time.Hour)
		}
		put(byte(min(w.now.Sub(t), most) / time.Second))
	}

	var renewals []time.Time
	renewal := func(t time.Time) byte {
		i := slices.Index(renewals, t)
		if i < 0 {
			i = len(renewals)
			renewals = append(renewals, t)
		}
		return byte(i)
	}

	record := func(r Record) {
		number := func(identity string) byte {
			if identity == "" {
				return 0
			}
			return byte(slices.Index(order, int(identity[0]-'A')) + 1)
		}
		put(number(r.Holder) | number(r.Wanted)<<2 | renewal(r.Renewed)<<4)
		put(byte(slices.Index([]string{"", Changing, w.p[0].machine.layout, w.p[1].machine.layout}, r.Layout)))
		flag(r.State == NotReady, r.Duration == releasedDuration, r.Released(),
			r.Acquired.Equal(w.p[order[0]].machine.acquired), r.Acquired.Equal(w.p[order[1]].machine.acquired))
	}

	record(w.lease)
	flag(w.lease.Missing)
	for _, i := range order {
		p := &w.p[i]
		m := &p.machine
		waits := m.expiresAfter > 0 && !m.IsRecordedHolder()
		record(m.record)
		flag(m.record.Version == w.lease.Version, m.record.Missing, m.certainty != known,
			m.notReady, m.draining, m.runs > 0, m.hasWritten, waits)
		age(m.renewalSeen, waits, modelTimes.Duration)
		age(m.lastRead, true, modelTimes.Retry)
		put(byte(m.pending.Action))
		age(m.lastWrite, m.pending.Action != None, modelTimes.Retry)
		age(m.lastAcquire, true, modelTimes.Deadline)
		flag(m.certainty == outdated, m.hasConflicted)
		age(m.firstAcquire, !m.holdsFrom.IsZero() && m.firstAcquire.Before(m.lastAcquire), modelTimes.Deadline)
		age(m.holdsFrom, true, modelTimes.Deadline)
		age(m.currentAt, !m.lastAcquire.IsZero() && m.currentAt.After(m.holdsFrom), modelTimes.Deadline)
		if m.lastAcquire.IsZero() {
			put(0xff)
		} else {
			put(renewal(renewalTime(m.lastAcquire)))
		}

		for _, c := range []call{p.call, p.earlier} {
			put(byte(c.request.Action))
			flag(c.arrived, c.ok,
				c.request.Record.Version == w.lease.Version, c.answer.Version == w.lease.Version, c.answer.Missing,
				c.request == m.pending, m.matchesKnownVersion(c.request.Record))
			age(c.request.Sent, m.layout != "", modelTimes.Deadline)
			switch {
			case c.ok:
				record(c.answer)
			case c.request.Action > Read && !c.arrived:
				record(c.request.Record)
			default:
				// Skip the three bytes of a record.
				at += 3
			}
		}

		age(m.agreedFrom, m.layout != "", modelTimes.Deadline)
		age(m.layoutSeen, m.record.Layout == Changing, modelTimes.Duration)
	}
	return k
}

// check visits up to limit states. It returns their number, and the steps to the first state in
// which two processes work.
func check(with mutation, layouts [processes]string, limit int) (visited int, broken []string) {
	start := newWorld(layouts)

	// With a mutation, the search begins with a holder, which makes it shorter.
	for a := &start.p[0]; with != noMutation && !a.machine.HoldsLease(epoch); {
		a.send(epoch, noMutation)
		start.serve(&a.call, noMutation)
		a.machine.HandleResponse(epoch, a.call.request, a.call.answer)
		a.call = call{}
		start.p[1].machine.HandleWatchEvent(epoch, start.lease)
	}

	type step struct {
		from key
		what string
	}
	seen := map[key]step{start.key(): {}}
	for worlds := []world{start}; len(worlds) > 0 && len(seen) < limit && broken == nil; {
		var following []world
		for _, w := range worlds {
			from := w.key()
			w.steps(with, func(what string, next world) {
				next.settle(with)
				k := next.key()
				if _, known := seen[k]; known || broken != nil {
					return
				}

				seen[k] = step{from, what}
				following = append(following, next)
				if next.workers(with) > 1 {
					for at := k; at != start.key(); at = seen[at].from {
						broken = append(broken, seen[at].what)
					}
					slices.Reverse(broken)
				}
			})
		}
		worlds = following
	}
	return len(seen), broken
}

var (
	sameLayout       = [processes]string{}
	differentLayouts = [][processes]string{{"2", "3"}, {"", "2"}}
)

func TestMachine_neverLetsTwoWork(t *testing.T) {
	for _, layouts := range append(differentLayouts, sameLayout) {
		t.Run(fmt.Sprintf("layouts %q", layouts), func(t *testing.T) {
			visited, broken := check(noMutation, layouts, randtest.Scaled(*states))
			t.Logf("%d states", visited)
			if broken != nil {
				t.Fatalf("two work after:\n%s", strings.Join(broken, "\n"))
			}
		})
	}
}

// Random walks reach states that are too deep for the search. Each has one edit at most.
func TestMachine_neverLetsTwoWorkInLongHistories(t *testing.T) {
	all := append(differentLayouts, sameLayout)
	for seed := range randtest.Scaled(*states / 40) {
		rng := rand.New(rand.NewPCG(uint64(seed), 0))
		w, editAt := newWorld(all[seed%len(all)]), rng.IntN(200)
		var history []string
		for step := range 200 {
			chosen, n := "", 0
			w.steps(noMutation, func(what string, next world) {
				if strings.HasPrefix(what, "another client") && step != editAt {
					return
				}

				// This picks each of the possible steps with the same probability.
				n++
				if rng.IntN(n) == 0 {
					chosen, w = what, next
				}
			})

			history = append(history, chosen)
			w.settle(noMutation)
			if w.workers(noMutation) > 1 {
				t.Fatalf("seed %d: two work after:\n%s", seed, strings.Join(history, "\n"))
			}
		}
	}
}

func TestMachine_needsEachRule(t *testing.T) {
	randtest.SkipIfShort(t)
	for _, rule := range []struct {
		without mutation
		layouts [processes]string
		name    string
	}{
		{validFromAnswer, sameLayout, "the deadline counts from the response"},
		{noDeadline, sameLayout, "runs continue after the deadline"},
		{releaseEarly, sameLayout, "the Lease is released before the last run has ended"},
		{releaseOfOthers, sameLayout, "a process releases the Lease of another one"},
		{noVersion, sameLayout, "the API server does not compare versions"},
		{askRenews, sameLayout, "a request by another process counts as a renewal"},
		{trustsName, sameLayout, "a process trusts its name in a record of another client"},
		{trustsDuration, sameLayout, "an edit counts as a release"},
		{layoutAtOnce, differentLayouts[0], "a new layout does not wait for processes with the old one"},
		{agreedForEver, differentLayouts[0], "a layout is valid until the process receives another one"},
		{agreedFromAnswer, differentLayouts[0], "the time of a layout counts from the response"},
	} {
		t.Run(rule.name, func(t *testing.T) {
			visited, broken := check(rule.without, rule.layouts, 10_000_000)
			if broken == nil {
				t.Fatalf("the checker finds no error in %d states", visited)
			}
			t.Logf("two work after %d steps (%d states): %s", len(broken), visited, strings.Join(broken, "; "))
		})
	}
}
