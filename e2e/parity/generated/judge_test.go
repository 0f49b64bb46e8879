package generated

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
)

// rule is something that Hark must keep.
type rule string

const (
	endState     rule = "the end state"
	reconciles   rule = "reconciles"
	writes       rule = "writes"
	writesAtRest rule = "writes at rest"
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
		timeWrong:    o.longestWrong.Seconds(),
		timeIdle:     o.longestIdle.Seconds(),
	}
}

// margin returns what is too little to tell from chance, however small the peer's
// figures are.
func (d description) margin() figures {
	few := float64(2 + d.tasks)
	return figures{reconciles: 2 * few, writes: few, writesAtRest: few, timeWrong: 0.5, timeIdle: 0.5}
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

	for r, value := range hark.figures() {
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
	t *testing.T
	description
	peerOutcomes []outcome
}

// settlesOnPeer runs the peer for an attempt, if necessary. The attempts must be
// asked for in their order.
func (j *judge) settlesOnPeer(attempt int) bool {
	if attempt == len(j.peerOutcomes) {
		tr := trial{description: j.description, side: peer, attempt: uint64(attempt), budget: peerBudget}
		j.peerOutcomes = append(j.peerOutcomes, tr.run(j.t))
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

// verdict returns the rules that a side breaks in each of several attempts, even
// beside the peer's worst one. It stops as soon as no rule is left, so most
// descriptions take a single attempt.
func (j *judge) verdict(on side, attempts int) (broken violations) {
	var outcomes []outcome
	for attempt := range attempts {
		if !j.settlesOnPeer(attempt) {
			return nil
		}
		outcomes = append(outcomes, j.trialOn(on, attempt).run(j.t))
		if broken = brokenByAll(j.description, on, outcomes, j.peersWorst()); len(broken) == 0 {
			return nil
		}
	}
	return broken
}

// brokenByAll returns the violations of the first outcome that all others share.
func brokenByAll(d description, on side, outcomes []outcome, peer figures) violations {
	broken := compare(d, on, outcomes[0], peer)
	for _, o := range outcomes[1:] {
		also := compare(d, on, o, peer)
		maps.DeleteFunc(broken, func(r rule, _ string) bool { return also[r] == "" })
	}
	return broken
}

func TestJudge_failsOnlyWhatEachAttemptBreaks(t *testing.T) {
	usual := outcome{reconciles: 50, writes: 20, longestWrong: time.Second, longestIdle: 5 * time.Second}
	with := func(change func(*outcome)) outcome {
		o := usual
		change(&o)
		return o
	}
	busy := with(func(o *outcome) { o.writes = 50 })
	slow := with(func(o *outcome) { o.longestWrong = 3 * time.Second })

	for name, test := range map[string]struct {
		attempts []outcome
		want     []rule
	}{
		"the same":         {[]outcome{usual}, nil},
		"twice the writes": {[]outcome{with(func(o *outcome) { o.writes = 40 })}, nil},
		"more writes":      {[]outcome{busy, busy}, []rule{writes}},
		"more time":        {[]outcome{slow, slow}, []rule{timeWrong}},
		"bad luck":         {[]outcome{busy, usual}, nil},
		"bad luck twice":   {[]outcome{busy, slow}, nil},
		"more reconciles":  {[]outcome{with(func(o *outcome) { o.reconciles = 120 })}, []rule{reconciles}},
		"a slow loop":      {[]outcome{with(func(o *outcome) { o.writesAtRest = 10 })}, []rule{writesAtRest}},
		"a late poll":      {[]outcome{with(func(o *outcome) { o.longestIdle = time.Minute })}, []rule{timeIdle}},
		"no end":           {[]outcome{with(func(o *outcome) { o.overBudget = true })}, []rule{endState}},
		"a wrong end": {
			[]outcome{with(func(o *outcome) { o.defects = map[string]string{"a": "is wrong"} })},
			[]rule{endState},
		},
	} {
		broken := brokenByAll(description{tasks: 1}, managerSide, test.attempts, usual.figures())
		if got := slices.Sorted(maps.Keys(broken)); !slices.Equal(got, test.want) {
			t.Errorf("%s: breaks %q, want %q", name, got, test.want)
		}
	}
}
