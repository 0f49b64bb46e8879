//go:build unix

package checkers

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"time"
)

const (
	ruleStoredState = "a read shows a state that the server has had"
	ruleOwnWrites   = "a read shows own writes"
	ruleNeverBack   = "a read is not older than an earlier one"
)

// read is the answer of a cache about one name.
type read struct {
	reader     *reader
	method     readMethod
	id         objectID
	start, end time.Time
	result     *state // nil means that there is no such object
}

// agreesWith reports whether the read is right at a time when the server has a
// state.
func (r read) agreesWith(stored *state) bool {
	isSelected := r.reader.selects(stored) && (r.method != listSelected || stored.isSelected)
	if stored.phase == gone || !isSelected {
		return r.result == nil
	}
	return r.result != nil && r.result.shows(stored)
}

// oldestMatch returns the oldest version from oldest to newest that agrees with
// the read. Version 0 stands for the time before the first object of the name.
func (r read) oldestMatch(states []*state, oldest, newest uint64) (version uint64, ok bool) {
	if oldest == 0 && r.result == nil {
		return 0, true
	}

	for _, s := range states[indexOfVersion(states, oldest):] {
		if s.version > newest {
			break
		}
		if r.agreesWith(s) {
			return s.version, true
		}
	}
	return 0, false
}

// indexOfVersion returns the index of the first state that is not older than a
// version.
func indexOfVersion(states []*state, version uint64) int {
	return sort.Search(len(states), func(i int) bool { return states[i].version >= version })
}

// bound is a version that limits the reads after or before a time.
type bound struct {
	time    time.Time
	version uint64
	cause   string
}

// lowerBounds says how old a read may be. Both the times and the versions
// ascend.
type lowerBounds []bound

// with adds a bound, unless an earlier one is as strict. Bounds may come in any
// order.
func (l lowerBounds) with(b bound) lowerBounds {
	i := l.countBefore(b.time)
	if i > 0 && l[i-1].version >= b.version {
		return l
	}

	// The new bound replaces the later ones that are no stricter.
	end := i
	for end < len(l) && l[end].version <= b.version {
		end++
	}
	return slices.Replace(l, i, end, b)
}

func (l lowerBounds) countBefore(t time.Time) int {
	return sort.Search(len(l), func(i int) bool { return !l[i].time.Before(t) })
}

// at returns the bound for a read that starts at a time. Without one, its
// version is 0.
func (l lowerBounds) at(start time.Time) bound {
	if i := l.countBefore(start); i > 0 {
		return l[i-1]
	}
	return bound{}
}

// upperBounds says how new a read can be: the server has stored each version
// after its time. Without that, any later deletion would excuse a wrong "not
// found". Both the times and the versions ascend.
type upperBounds []bound

// at returns the newest version for a read that ends at a time.
func (u upperBounds) at(end time.Time) uint64 {
	i := sort.Search(len(u), func(i int) bool { return u[i].time.After(end) })
	if i == len(u) {
		return math.MaxUint64
	}
	return u[i].version - 1
}

// findUpperBounds derives the bounds from the writes: the server cannot store a
// token before its write has started. All resources share one etcd, so their
// versions can be compared.
func (h *historyChecker) findUpperBounds() upperBounds {
	firstVersions := map[string]uint64{} // by token
	indexed := map[objectID]bool{}
	var bounds upperBounds
	for _, w := range h.writes {
		if !indexed[w.id] {
			indexed[w.id] = true
			// Going backward leaves the oldest version of each token in the map.
			for _, s := range slices.Backward(h.history.of(w.id)) {
				firstVersions[s.token] = s.version
			}
		}
		if version, ok := firstVersions[w.token]; ok {
			bounds = append(bounds, bound{time: w.start, version: version})
		}
	}

	slices.SortFunc(bounds, func(a, b bound) int { return a.time.Compare(b.time) })
	// Concurrent writes may be stored in another order than they started in, but
	// the versions of the bounds must ascend.
	for i := len(bounds) - 2; i >= 0; i-- {
		bounds[i].version = min(bounds[i].version, bounds[i+1].version)
	}
	return bounds
}

// findOwnWrites returns the bounds that own writes set for the reads after them.
func (h *historyChecker) findOwnWrites() map[objectID]lowerBounds {
	bounds := map[objectID]lowerBounds{}
	for _, w := range h.writes {
		if !w.isOwn {
			continue
		}

		cause := fmt.Sprintf("%q with token %s, which took %v",
			w.operation, w.token, w.end.Sub(w.start))
		if w.isLost {
			cause += " and lost its response"
		}

		for _, e := range w.effects {
			states := h.history.of(e.id)
			i := slices.IndexFunc(states, e.isIn)
			if i < 0 {
				h.t.Errorf("the checker is wrong: the history of %s lacks the effect of %s",
					e.id, cause)
				continue
			}
			bounds[e.id] = bounds[e.id].with(bound{w.end, states[i].version, cause})
		}
	}
	return bounds
}

func checkedReadsOf(r *reader) string { return "reads checked: " + r.name }

// judgeReads compares all reads with the history. Where several states agree
// with a read, it assumes the oldest.
func (h *historyChecker) judgeReads() {
	type readerAndID struct {
		reader *reader
		id     objectID
	}

	upper := h.findUpperBounds()
	ownWrites := h.findOwnWrites()
	earlierReads := map[readerAndID]lowerBounds{}

	slices.SortFunc(h.reads, func(a, b read) int { return a.start.Compare(b.start) })
	for _, r := range h.reads {
		h.amounts.increment(checkedReadsOf(r.reader))
		states := h.history.of(r.id)
		newest := upper.at(r.end)
		subject := readerAndID{r.reader, r.id}
		ownWrite := ownWrites[r.id].at(r.start)
		earlierRead := earlierReads[subject].at(r.start)
		oldest := max(ownWrite.version, earlierRead.version)

		// If no state matches, the lower bounds are dropped one by one to find out
		// which rule the read has broken.
		if version, ok := r.oldestMatch(states, oldest, newest); ok {
			earlierReads[subject] = earlierReads[subject].with(bound{r.end, version, "a read"})
		} else if _, ok := r.oldestMatch(states, ownWrite.version, newest); ok {
			h.violate(ruleNeverBack, "%s", r.explain(states, earlierRead))
		} else if _, ok := r.oldestMatch(states, 0, newest); ok {
			h.violate(ruleOwnWrites, "%s", r.explain(states, ownWrite))
		} else {
			h.violate(ruleStoredState, "%s", r.explain(states, ownWrite))
		}
	}
}

// explain describes a read that has broken a bound, with the history around
// that bound.
func (r read) explain(states []*state, broken bound) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s of %s from %s at %s has %v",
		r.method, r.id.key, r.reader.name, r.start.Format("15:04:05.000"), r.result)
	if broken.version > 0 {
		fmt.Fprintf(&text, ", %v after version %d by %s",
			r.start.Sub(broken.time), broken.version, broken.cause)
	}

	i := indexOfVersion(states, broken.version)
	for _, s := range states[max(i-5, 0):min(i+3, len(states))] {
		fmt.Fprintf(&text, "\n\t%v", s)
	}
	return text.String()
}
