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

// checkStart checks a reconcile that begins. since is the start of its replica.
func (h *history) checkStart(r *reconcile, since time.Duration) {
	h.checkLease(r)
	h.checkInScope(r)
	if h.Finalizer {
		h.checkFinalizer(r)
	}

	for _, earlier := range h.reconciles[r.parent.id] {
		if earlier.outcome == running {
			h.violations.add("two reconciles at once", "%v; and %v", earlier, r)
		}
	}

	if r.presence != absent {
		h.checkStored(r, r.parent)
	} else if h.isSelectedSince(r.parent.id, since) {
		h.violations.add("live object given as removed", "%v", r)
	}
}

// isSelectedSince reports whether an object has been in the selection without a gap, from before a time on.
func (h *history) isSelectedSince(i id, since time.Duration) bool {
	return h.matchesSince(i, since, h.selects)
}

// matchesSince reports whether all states of an object match, from before a time on.
func (h *history) matchesSince(i id, since time.Duration, matches func(state) bool) bool {
	always := false
	for _, w := range h.writes[i] {
		always = matches(w.state) && (always || w.at < since)
	}
	return always
}

func (h *history) checkStored(r *reconcile, s state) {
	if !slices.ContainsFunc(h.writes[s.id], func(w write) bool { return w.state == s }) {
		h.violations.add("state that the server never had", "%v in %v", s, r)
	}
}

// checkEnd checks that a reconcile has read nothing older than what the earlier
// reconciles of its key have handled. since is the start of its replica.
func (h *history) checkEnd(r *reconcile, since time.Duration) {
	if r.presence == cleanup || r.readNothing { // checkFinalizer has checked the order of cleanups
		return
	}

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
		if serial == 0 && r.presence == present &&
			h.matchesSince(i, since, func(s state) bool { return h.reads(r.parent, s) }) {
			h.violations.add("live object missing in a read", "%v lacks %v", r, i)
		}

		// An object that was not read has no serial. Use that of the first write that
		// explains its absence.
		if serial == 0 && floor > 0 {
			serial = h.firstAbsence(r.parent, i, floor)
		}
		switch {
		case h.Writes && h.mayIgnoreWrites(): // the floor may be that of a pending write
		case serial < floor && h.AllowStale && h.mayBeStale() && h.floorReplicas[pair] != r.replica:
			// A new leader works with its stale cache, which may be older than that of
			// its predecessor.
		case serial < floor && r.presence != present:
			h.violations.add("live object given as removed", "%v; #%d was handled before", r, floor)
		case serial < floor:
			h.violations.add("older state read", "%v; %v#%d was handled before", r, i, floor)
		case serial > floor && (r.handled() || r.outcome == requeued):
			h.floors[pair] = serial
			h.floorReplicas[pair] = r.replica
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

// checkFinalStates checks the last reconcile of each existing parent in the scope.
func (h *history) checkFinalStates(v violations) { h.checkFinalStatesExcept(v, "") }

func (h *history) checkFinalStatesExcept(v violations, namespace string) {
	for _, p := range h.selectedParents() {
		if p.namespace == namespace || !h.inScope(p.namespace) {
			continue
		}

		want := h.current(func(s state) bool { return h.reads(p, s) })
		switch r := h.lastReconcile(p.id); {
		case r == nil:
			v.add("change lost", "%v was never reconciled", p)
		case r.presence != present ||
			!maps.Equal(h.afterFilters(want), h.afterFilters(append([]state{r.parent}, r.related...))):
			v.add("change lost", "the server has %v; the last reconcile is %v", want, r)
		case r.outcome == waiting:
			v.add("end of a wait lost", "%v", r)
		case r.outcome == requeued:
			v.add("RequeueAfter lost", "%v", r)
		case r.outcome == cutShort:
			v.add("unfinished reconcile not repeated", "%v", r)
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

// checkRemovals checks the last reconcile of each key without an object. A term that has reconciled the key
// must also handle its removal. The next term does not know the key.
func (h *history) checkRemovals(v violations) {
	for i := range h.reconciles {
		r := h.lastReconcile(i)
		switch {
		case h.selects(h.newest(i)), !h.lasts(r.term), h.mayHaveLeft(i.namespace, r.at):
		case r.presence == present:
			v.add("removal lost", "%v, after %v", h.newest(i), r)
		case !r.handled():
			v.add("retry of a removal lost", "%v", r)
		}
	}
}

// checkMappedKeys checks the keys without an object to which an input is mapped.
// Each needs a reconcile after the last change of that input, even if the
// mapping has failed at first.
func (h *history) checkMappedKeys(v violations) {
	// Other mappings return only existing parents, and with a finalizer, Reconcile
	// gets no others.
	if h.Mapping != byTarget || h.Tracked || h.Finalizer {
		return
	}

	for _, input := range h.current(func(s state) bool { return s.kind == inputs && h.selects(s) }) {
		parent := id{parents, input.namespace, input.target}
		if !h.inScope(parent.namespace) || h.selects(h.newest(parent)) {
			continue
		}

		// After a gap in the watch, a filter cannot see a change that was reverted.
		// So the first write of the final state counts.
		final := h.afterFilters([]state{input})
		first := slices.IndexFunc(h.writes[input.id], func(w write) bool {
			return maps.Equal(h.afterFilters([]state{w.state}), final)
		})
		if r := h.lastReconcile(parent); r == nil || r.at < h.writes[input.id][first].at {
			v.add("mapped key lost", "%v is mapped to %v, whose last reconcile is %v", input, parent, r)
		}
	}
}

// checkRequests checks that a reconcile has followed each Enqueue.
func (h *history) checkRequests(v violations) {
	for _, request := range h.requests {
		if h.Finalizer && !h.selects(h.newest(request.id)) {
			continue // Reconcile gets only living objects
		}
		if h.mayHaveLeft(request.namespace, request.at) &&
			!(h.inScope(request.namespace) && h.selects(h.newest(request.id))) {
			continue // a namespace that returns queues only the keys of its objects
		}

		r := h.lastReconcile(request.id)
		followed := r != nil && r.at >= request.at
		if !followed && h.lasts(request.term) {
			v.add("Enqueue lost", "%v at %v", request.id, request.at)
		}
	}
}

const (
	// recoveryTime is how long a fault has effects after its end: backoffs, and Leases that expire.
	recoveryTime = 45 * time.Second
	// startTime is how long a healthy replica may need to sync, or to begin a term.
	startTime = 10 * time.Second
	// staleAfter is how long the requests of a watch fail before its cache is stale.
	staleAfter = 40 * time.Second
)

// hasOwnWatches reports whether a namespace may have a watch of its own beside others.
func (h *history) hasOwnWatches() bool { return h.Scope != "" || len(h.Namespaces) > 1 }

// mayLeaveOutNamespace reports whether a term may have begun without a namespace whose requests were failing.
func (h *history) mayLeaveOutNamespace() bool {
	return h.hasOwnWatches() && h.Shards > 0 &&
		h.happened(h.now()-recoveryTime, forever, watchFault, linkFault)
}

// mayBeStale reports whether requests may have been failing for so long that a cache is stale now.
func (h *history) mayBeStale() bool {
	if h.hasOwnWatches() && h.happened(h.now()-recoveryTime, forever, rightsLost) {
		return true
	}
	return h.happened(h.now()-recoveryTime, forever, watchFault, linkFault) &&
		h.happened(0, h.now()-staleAfter, watchFault, linkFault)
}

// mayStartWithoutKind reports whether a controller, a term or a namespace may
// have begun although the requests for a kind fail.
func (h *history) mayStartWithoutKind() bool {
	mayGoWithout := h.Tracked || h.Shards > 0 || h.Scope != "" || h.hasOwnWatches()
	return mayGoWithout && h.happened(h.now()-recoveryTime, forever, watchFault, linkFault, rightsLost)
}

// checkCache checks the cache of a replica at rest.
func (h *history) checkCache(v violations, replica string, got []state) {
	want := h.currentOf(replica, h.selects)
	if len(got) != len(want) ||
		slices.ContainsFunc(want, func(s state) bool { return !slices.Contains(got, s) }) {
		v.add("wrong cache", "%s has %v; the server has %v", replica, got, want)
	}
}

// currentOf returns the existing objects that match, in the parts of a replica.
func (h *history) currentOf(replica string, matches func(state) bool) []state {
	return h.current(func(s state) bool { return matches(s) && h.isPartOf(replica, s.namespace) })
}

// figures is what the status or the metrics say about a replica.
type figures struct{ succeeded, failed, panicked, parked, running, queued, objects, leases int }

// checkFigures checks the figures of a replica at rest. leases counts its Leases on the server.
func (h *history) checkFigures(v violations, source, replica string, got figures, leases int) {
	count, stillParked := map[string]int{}, 0
	parkedOutside := 0
	for i, all := range h.reconciles {
		isPart := h.isPartOf(replica, i.namespace)
		for _, r := range all {
			if r.replica == replica {
				count[r.reportedOutcome()]++
			}
			if r.replica == replica && r.outcome == parked && !isPart {
				parkedOutside++
			}
		}
		if r := h.lastReconcile(i); isPart && r.replica == replica &&
			r.outcome == parked && h.selects(h.newest(i)) {
			stillParked++
		}
	}

	// Some figures are known only within a range. Clamping the reported value to
	// that range changes it only if it is wrong.
	failures := count[failed] + count[panicked] + count[parked]
	want := figures{
		succeeded: min(max(got.succeeded, count[succeeded]-h.failedRequests[replica]), count[succeeded]),
		failed:    min(max(got.failed, failures), failures+count[interrupted]+h.failedRequests[replica]),
		panicked:  count[panicked],
		// The keys of removed objects may stay parked too.
		parked:  min(max(got.parked, stillParked), count[parked]-parkedOutside),
		objects: len(h.currentOf(replica, h.selects)),
		leases:  leases,
	}
	if h.Scope == bySelector {
		want.objects += len(h.entered)
	}

	if got != want {
		v.add("wrong "+source, "%s says %+v, want %+v", replica, got, want)
	}
}

// checkExhausted checks a key that MaxTries has parked after an error.
func (r *replica) checkExhausted(i id, err error) {
	failures := 0
	if r.Finalizer { // its requests count too: see contributing/mechanisms.md
		failures = r.failedRequests[r.name]
	}
	for _, call := range r.reconciles[i] {
		if call.replica == r.name &&
			slices.Contains([]string{failed, panicked, parked, interrupted}, call.reportedOutcome()) {
			failures++
		}
	}

	if failures < r.MaxTries {
		r.violations.add("parked without failures", "%s has parked %v after %d: %v", r.name, i, failures, err)
	}
}

// checkStop checks the result of Run after a clean stop.
func (r *replica) checkStop(err error) {
	stop := r.stopping
	took := stop.to - stop.from
	switch {
	case r.happened(stop.from-recoveryTime, stop.to, watchFault, linkFault):
	case took > r.DrainTimeout+startTime:
		r.violations.add("slow stop", "%s took %v", r.name, took)
	case took >= r.DrainTimeout, err == nil:
	default:
		r.violations.add("wrong result of Run", "%s returned %v after %v", r.name, err, took)
	}
}
