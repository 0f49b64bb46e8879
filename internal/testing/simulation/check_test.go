package simulation

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// violations has the first example of each kind of violation.
type violations map[string]string

func (v violations) add(kind, format string, args ...any) {
	if v[kind] == "" {
		v[kind] = fmt.Sprintf(format, args...)
	}
}

// checkStart checks a reconcile that begins.
func (h *history) checkStart(r *reconcile) {
	p := r.parent
	if h.Finalizer {
		h.checkFinalizer(r)
	}
	for _, earlier := range h.reconciles[p.id] {
		if earlier.outcome == running {
			h.violations.add("two reconciles at once", "%v; and %v", earlier, r)
		}
		if r.presence != present && earlier.presence == present && earlier.replica == r.replica &&
			earlier.parent.uid == p.uid && earlier.parent.serial > p.serial {
			h.violations.add("old last state", "%v; after %v", r, earlier)
		}
	}
	if r.presence != notFound {
		h.checkStored(r, p)
	}
	if r.presence == deleted || r.presence == unselected {
		if !slices.ContainsFunc(h.writes[p.id], func(w write) bool {
			return w.uid == p.uid && w.serial >= p.serial && !h.selects(w.state) && w.deleted == (r.presence == deleted)
		}) {
			h.violations.add("falsely "+r.presence, "%v", r)
		}
	}
}

func (h *history) checkStored(r *reconcile, s state) {
	if !slices.ContainsFunc(h.writes[s.id], func(w write) bool { return w.state == s }) {
		h.violations.add("state that the server never had", "%v in %v", s, r)
	}
}

// checkEnd checks that a reconcile has read nothing older than the earlier ones of its key handled.
func (h *history) checkEnd(r *reconcile) {
	read := map[id]int{}
	if r.presence == present {
		for _, s := range append([]state{r.parent}, r.related...) {
			h.checkStored(r, s)
			if !h.reads(r.parent, s) || read[s.id] > 0 {
				h.violations.add("wrong object read", "%v in %v", s, r)
			}
			read[s.id] = s.serial
		}
	}
	for _, i := range h.ids {
		if r.presence != present && i != r.parent.id {
			continue
		}
		pair := [2]id{r.parent.id, i}
		floor, serial := h.floors[pair], read[i]
		if serial == 0 && floor > 0 {
			serial = h.firstAbsence(r.parent, i, floor)
		}
		switch {
		case serial < floor && r.presence != present:
			h.violations.add("live object given as removed", "%v; #%d was handled before", r, floor)
		case serial < floor:
			h.violations.add("older state read", "%v; %v#%d was handled before", r, i, floor)
		case serial > floor && r.handled():
			h.floors[pair] = serial
		}
	}
}

// firstAbsence returns the first serial from floor on at which parent does not see an object, or 0.
func (h *history) firstAbsence(parent state, i id, floor int) int {
	for _, w := range h.writes[i] {
		if w.serial >= floor && !h.reads(parent, w.state) {
			return w.serial
		}
	}
	return 0
}

// checkFinalStates checks the last reconcile of each existing parent.
func (h *history) checkFinalStates(v violations) {
	for _, p := range h.selectedParents() {
		want := h.current(func(s state) bool { return h.reads(p, s) })
		switch r := h.lastReconcile(p.id); {
		case r == nil:
			v.add("change lost", "%v was never reconciled", p)
		case r.presence != present || !maps.Equal(h.afterFilters(want), h.afterFilters(append([]state{r.parent}, r.related...))):
			v.add("change lost", "the server has %v; the last reconcile is %v", want, r)
		case !r.handled():
			v.add("retry lost", "%v", r)
		case h.Resync > 0 && r.outcome != parked && h.now()-r.at > 2*h.Resync:
			v.add("resync lost", "%v", r)
		}
	}
}

func (h *history) lastReconcile(i id) *reconcile {
	if all := h.reconciles[i]; len(all) > 0 {
		return all[len(all)-1]
	}
	return nil
}

// afterFilters returns states without the parts that the filters ignore.
func (h *history) afterFilters(states []state) map[state]bool {
	set := map[state]bool{}
	for _, s := range states {
		if slices.Contains(h.Filters, s.kind) {
			s = state{id: s.id, content: s.content}
		}
		set[s] = true
	}
	return set
}

// checkRemovals checks that the removal of each reconciled parent was handled.
func (h *history) checkRemovals(v violations) {
	for i, all := range h.reconciles {
		for n, r := range all {
			if r.presence != present || slices.ContainsFunc(all[n+1:], func(later *reconcile) bool {
				return later.parent.uid == r.parent.uid && (later.presence == present || later.handled())
			}) {
				continue
			}
			var last write
			excused := false
			for _, w := range h.writes[i] {
				if w.uid == r.parent.uid && w.serial >= r.parent.serial {
					excused = excused || h.selects(last.state) && !h.selects(w.state) && h.mayBeLost(w)
					last = w
				}
			}
			switch {
			case excused || h.selects(last.state):
			case h.newest(i).uid != last.uid:
				v.add("removal lost in a re-creation", "%v at %v, after %v", last, last.at, r)
			default:
				v.add("removal lost", "%v at %v, after %v", last, last.at, r)
			}
		}
	}
}

const (
	// recoveryTime is how long a fault has effects after its end: backoffs, and Leases that expire.
	recoveryTime = 45 * time.Second
	// startTime is how long a healthy replica may need to sync, or to begin a term.
	startTime = 10 * time.Second
)

// mayBeLost reports whether the guarantees allow that a removal is never reconciled.
func (h *history) mayBeLost(w write) bool {
	near := func(kinds ...string) bool { return h.happened(w.at-recoveryTime, forever, kinds...) }
	several := h.Shards > 0 && (h.Replicas > 1 || h.happened(0, forever, joined))
	switch {
	case h.happened(w.at, forever, warned), near(killed):
		return true
	case h.Shards > 0 && near(linkFault): // a Lease may be lost
		return true
	case near(watchFault, linkFault) && (several || near(stopped)): // a holder may leave before it receives the removal
		return true
	}
	handOver := h.happened(w.at-startTime, w.at, stopped)
	if moveTime := time.Minute + h.LongReconcile; h.Shards > 1 {
		handOver = h.happened(w.at-moveTime, w.at, joined, stopped, killed, watchFault, linkFault) || h.Replicas > 1 && w.at < moveTime
	}
	// In a hand-over the next holder must have seen the removal and must stay. It skips a name
	// that exists again.
	return handOver && (h.happened(w.at-startTime, forever, joined) || h.newest(w.id).uid != w.uid ||
		slices.ContainsFunc(h.incidents, func(i *incident) bool { return i.kind == stopped && i.from >= w.at }))
}

// checkCache checks the cache of a replica at rest.
func (h *history) checkCache(v violations, replica string, got []state) {
	want := h.current(h.selects)
	if len(got) != len(want) || slices.ContainsFunc(want, func(s state) bool { return !slices.Contains(got, s) }) {
		v.add("wrong cache", "%s has %v; the server has %v", replica, got, want)
	}
}

// figures is what the status or the metrics say about a replica.
type figures struct{ succeeded, failed, panicked, parked, running, queued, objects, leases int }

// checkFigures checks the figures of a replica at rest. leases counts its Leases on the server.
func (h *history) checkFigures(v violations, source, replica string, got figures, leases int) {
	count, stillParked := map[string]int{}, 0
	for i, all := range h.reconciles {
		for _, r := range all {
			if r.replica == replica {
				count[r.outcome]++
			}
		}
		if r := h.lastReconcile(i); r.replica == replica && r.outcome == parked && h.selects(h.newest(i)) {
			stillParked++
		}
	}
	failures := count[failed] + count[panicked] + count[parked]
	want := figures{
		succeeded: min(max(got.succeeded, count[succeeded]-h.failedPatches[replica]), count[succeeded]),
		failed:    min(max(got.failed, failures), failures+count[interrupted]+h.failedPatches[replica]),
		panicked:  count[panicked],
		parked:    min(max(got.parked, stillParked), count[parked]), // removals may stay parked too
		objects:   len(h.current(h.selects)),
		leases:    leases,
	}
	if got != want {
		v.add("wrong "+source, "%s says %+v, want %+v", replica, got, want)
	}
}

// checkStop checks the result of Run after a clean stop. hasWarned says that the replica logged
// unfinished deletions during the stop, and unfinished that err reports them.
func (h *history) checkStop(replica string, stop *incident, err error, hasWarned, unfinished bool) {
	switch took := stop.to - stop.from; {
	case h.happened(stop.from-recoveryTime, stop.to, watchFault, linkFault):
	case hasWarned != unfinished && (hasWarned || took < h.DrainTimeout): // else reconciles were interrupted
		h.violations.add("wrong result of Run", "%s returned %v; it warned of deletions: %t", replica, err, hasWarned)
	case took > h.DrainTimeout+startTime:
		h.violations.add("slow stop", "%s took %v", replica, took)
	case err != nil && took < h.DrainTimeout && !h.failedSince(replica, stop.from): // it waits only for a few retries
		h.violations.add("stop gave up early", "%s returned %v after %v", replica, err, took)
	}
}

// failedSince reports whether a replica's reconcile of a removal has failed, about the time from or later.
func (h *history) failedSince(replica string, from time.Duration) bool {
	for _, r := range slices.Concat(slices.Collect(maps.Values(h.reconciles))...) {
		if r.replica == replica && r.presence != present && !r.handled() && r.at >= from-startTime-h.LongReconcile {
			return true
		}
	}
	return false
}
