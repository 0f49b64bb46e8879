package programs

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// factor is how many times the peer's figure Hark may need.
	factor = 2

	// peerBudget is the number of reconciles or writes beyond which a program counts
	// as not settling on the peer.
	peerBudget = 800

	// maxAttempts is how often a side runs a program whose first attempt breaks a rule.
	maxAttempts = 12
	// minRepeats is the number of these attempts that must break one rule.
	minRepeats = 3
	// peerAttempts is how often the peer runs a program before that fails. It is large,
	// so that Hark is not blamed for a race that the peer has too.
	peerAttempts = 30
)

// rule is something that Hark must keep.
type rule string

const (
	endState     rule = "the end state"
	reconciles   rule = "reconciles"
	writes       rule = "writes"
	writesAtRest rule = "writes at rest"
	needless     rule = "writes that change nothing"
	timeWrong    rule = "seconds for which a Task is wrong"
	timeIdle     rule = "seconds between two polls or heartbeats"
)

// figures has a value for each rule that is about a quantity.
type figures map[rule]float64

func (o outcome) figures() figures {
	return figures{
		reconciles:   float64(o.reconciles),
		writes:       float64(o.writes),
		writesAtRest: float64(o.writesAtRest),
		needless:     float64(o.needlessWrites),
		timeWrong:    o.longestWrong.Seconds(),
		timeIdle:     o.longestIdle.Seconds(),
	}
}

// margin returns what is too little to tell from chance, however small the peer's
// figures are.
func (d description) margin() figures {
	few := float64(2 + d.tasks)
	return figures{
		reconciles: 2 * few, writes: few, writesAtRest: few, needless: few, timeWrong: 0.5, timeIdle: 0.5,
	}
}

// violations explains each rule that an outcome breaks.
type violations map[rule]string

func (v violations) String() string {
	var lines []string
	for _, r := range slices.Sorted(maps.Keys(v)) {
		lines = append(lines, fmt.Sprintf("  - %s: %s\n", r, v[r]))
	}
	return strings.Join(lines, "")
}

// compare judges the outcome of one of Hark's sides by the peer's figures.
func compare(d description, on side, hark outcome, peer figures) violations {
	found := violations{}
	if len(hark.defects) > 0 && !hark.overBudget {
		task := slices.Min(slices.Collect(maps.Keys(hark.defects)))
		found[endState] = task + " " + hark.defects[task]
	}

	// Needless reconciles can make the peer poll more often than the program asks for.
	peer = maps.Clone(peer)
	peer[timeIdle] = max(peer[timeIdle], d.period().Seconds())

	// If a program asks for needless writes, a fresher cache turns its conflicts into more
	// of them. The limit for all writes covers both.
	measured := hark.figures()
	if d.writesBlindly() {
		delete(measured, needless)
	}

	for r, value := range measured {
		limit := factor*peer[r] + d.margin()[r]
		var granted []string
		for _, a := range allowances {
			if extra := a.grant(d, on, hark.counts)[r]; extra > 0 {
				limit += extra
				granted = append(granted, fmt.Sprintf(", with %.4g for %s", extra, a.name))
			}
		}
		if value > limit {
			found[r] = fmt.Sprintf("%.4g, and %.4g on the peer; the limit is %.4g%s",
				value, peer[r], limit, strings.Join(granted, ""))
		}
	}

	// Allowances must not excuse a run that has no end.
	if hark.overBudget && len(found) == 0 {
		found[endState] = "the program does not settle"
	}
	if hark.refusedReads > 0 {
		for r := range found {
			found[r] += fmt.Sprintf(" (%d reconciles met ErrNotSynced)", hark.refusedReads)
		}
	}
	return found
}

// judge compares Hark's sides with the peer for one description. It runs the peer
// only once for each attempt.
type judge struct {
	description
	run          func(trial) outcome
	peerOutcomes []outcome
}

func newJudge(t *testing.T, d description) *judge {
	return &judge{description: d, run: func(tr trial) outcome { return tr.run(t) }}
}

// settlesOnPeer runs the peer for an attempt, if necessary. The attempts must be
// asked for in their order.
func (j *judge) settlesOnPeer(attempt int) bool {
	if attempt == len(j.peerOutcomes) {
		tr := trial{description: j.description, side: peer, attempt: uint64(attempt), budget: peerBudget}
		j.peerOutcomes = append(j.peerOutcomes, j.run(tr))
	}
	o := j.peerOutcomes[attempt]
	return !o.overBudget && len(o.defects) == 0
}

// peersWorst returns the greatest of each figure in the attempts so far.
func (j *judge) peersWorst() figures {
	worst := figures{}
	for _, o := range j.peerOutcomes {
		for r, value := range o.figures() {
			worst[r] = max(worst[r], value)
		}
	}
	return worst
}

// trialOn returns a trial whose budget is far beyond what the rules allow.
func (j *judge) trialOn(on side, attempt int) trial {
	worst := j.peersWorst()
	budget := 200 + 2*factor*int(max(worst[reconciles], worst[writes]))
	return trial{description: j.description, side: on, attempt: uint64(attempt), budget: budget}
}

// verdict returns the rules that a side breaks in minRepeats attempts, even beside the
// peer's worst figures in as many attempts as given. It also returns the first attempt
// that breaks one of them. A program that does not always settle on the peer breaks none.
func (j *judge) verdict(on side, peerAttempts int) (broken violations, attempt int) {
	var outcomes []outcome
	for attempt := 0; ; attempt++ {
		if !j.settlesOnPeer(attempt) {
			return nil, 0
		}
		if len(broken) == 0 {
			outcomes = append(outcomes, j.run(j.trialOn(on, attempt)))
		}

		// Most programs break nothing, and so take a single attempt.
		stillNeeded := max(1, minRepeats-(maxAttempts-len(outcomes)))
		if suspected, _ := j.brokenIn(stillNeeded, on, outcomes); len(suspected) == 0 {
			return nil, 0
		}

		var first int
		broken, first = j.brokenIn(minRepeats, on, outcomes)
		if len(broken) > 0 && attempt+1 >= peerAttempts {
			return broken, first
		}
	}
}

// brokenIn returns the rules that at least n outcomes break, and the index of the first
// outcome that breaks one of them.
func (j *judge) brokenIn(n int, on side, outcomes []outcome) (broken violations, first int) {
	worst := j.peersWorst()
	breakers := map[rule][]int{}
	found := make([]violations, len(outcomes))
	for i, o := range outcomes {
		found[i] = compare(j.description, on, o, worst)
		for r := range found[i] {
			breakers[r] = append(breakers[r], i)
		}
	}

	broken = violations{}
	first = len(outcomes)
	for r, indexes := range breakers {
		if len(indexes) >= n {
			broken[r] = fmt.Sprintf("%s (in %d of %d attempts)", found[indexes[0]][r], len(indexes), len(outcomes))
			first = min(first, indexes[0])
		}
	}
	return broken, first
}

func TestJudge_failsWhatSeveralAttemptsBreakAndThePeerNever(t *testing.T) {
	usual := outcome{reconciles: 50, writes: 20, longestWrong: time.Second, longestIdle: 5 * time.Second}
	with := func(change func(*outcome)) outcome {
		o := usual
		change(&o)
		return o
	}
	busy := with(func(o *outcome) { o.writes = 50 })
	slow := with(func(o *outcome) { o.longestWrong = 3 * time.Second })
	wrong := with(func(o *outcome) { o.defects = map[string]string{"a": "is wrong"} })

	// An attempt without an entry has the usual outcome.
	type attempts map[uint64]outcome
	thrice := func(o outcome) attempts { return attempts{0: o, 1: o, 2: o} }

	for name, test := range map[string]struct {
		hark, peer attempts
		want       []rule
	}{
		"the same":         {},
		"twice the writes": {hark: thrice(with(func(o *outcome) { o.writes = 40 }))},
		"more writes":      {hark: thrice(busy), want: []rule{writes}},
		"more time":        {hark: thrice(slow), want: []rule{timeWrong}},
		"a wrong end":      {hark: thrice(wrong), want: []rule{endState}},
		"more reconciles":  {hark: thrice(with(func(o *outcome) { o.reconciles = 120 })), want: []rule{reconciles}},
		"a slow loop":      {hark: thrice(with(func(o *outcome) { o.writesAtRest = 10 })), want: []rule{writesAtRest}},
		"needless writes":  {hark: thrice(with(func(o *outcome) { o.needlessWrites = 4 })), want: []rule{needless}},
		"a late poll":      {hark: thrice(with(func(o *outcome) { o.longestIdle = time.Minute })), want: []rule{timeIdle}},
		"no end":           {hark: thrice(with(func(o *outcome) { o.overBudget = true })), want: []rule{endState}},

		"a race":                     {hark: attempts{0: wrong, 5: wrong, maxAttempts - 1: wrong}, want: []rule{endState}},
		"bad luck":                   {hark: attempts{0: busy, 5: busy, maxAttempts: busy}},
		"bad luck of two sorts":      {hark: attempts{0: busy, 1: slow, 2: busy, 3: slow}},
		"a race of the peer too":     {hark: thrice(wrong), peer: attempts{peerAttempts - 1: wrong}},
		"a rare delay of the peer's": {hark: thrice(slow), peer: attempts{peerAttempts - 1: slow}},
	} {
		j := &judge{tasks: 1, run: func(tr trial) outcome {
			outcomes := map[side]attempts{peer: test.peer, managerSide: test.hark}
			if o, ok := outcomes[tr.side][tr.attempt]; ok {
				return o
			}
			return usual
		}}
		broken, _ := j.verdict(managerSide, peerAttempts)
		if got := slices.Sorted(maps.Keys(broken)); !slices.Equal(got, test.want) {
			t.Errorf("%s: breaks %q, want %q", name, got, test.want)
		}
	}
}
