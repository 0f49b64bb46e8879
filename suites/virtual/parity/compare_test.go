package parity

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/testing/flaky"
)

const (
	// tolerance is the factor by which Hark may exceed each figure of the peer,
	// which is stock controller-runtime (difference: cost).
	tolerance = 1.1

	// smallRequestBytes is enough for a request that returns one pod.
	smallRequestBytes = 1 << 10
)

// comparison has the outcomes of one of Hark's sides and of the peer, under the
// same condition.
type comparison struct {
	hark, peer    outcome
	refusal       refusal
	guaranteeCost int // extra requests, without extra time: see scenario.guaranteeCost
}

// figure is one quantity of a comparison. Hark's value must not exceed the
// limit.
type figure struct {
	name              string
	hark, peer, limit float64
}

// load returns the share of the limit that Hark has used.
func (f figure) load() float64 { return f.hark / f.limit }

// allowance returns the small requests that Hark may add, and their time. If
// only Hark has met the 429, one of them was refused, and Hark may repeat it
// after the pause. The jitter of that pause is within the tolerance.
func (c comparison) allowance() (requests int, took time.Duration) {
	requests = c.hark.unversioned
	if requests > 0 && c.hark.refused && !c.peer.refused {
		requests++
		took = time.Duration(tolerance * float64(flaky.RetryAfter))
	}
	return requests, took + time.Duration(requests)*roundTrip
}

// jitter returns the small requests by which two runs of one side can differ,
// because the pauses after a 403 are random (difference: retries).
func (c comparison) jitter() int { return c.peer.forbidden / 3 }

func newFigure[N int | time.Duration](name string, hark, peer, allowed N) figure {
	return figure{
		name:  name,
		hark:  float64(hark),
		peer:  float64(peer),
		limit: tolerance*float64(peer) + float64(allowed),
	}
}

// time returns the timing in which Hark is nearest to its limit, or furthest
// above it.
func (c comparison) time() figure {
	var worst figure
	for i, t := range c.hark.timings {
		_, allowed := c.allowance()
		if t.unrelated {
			allowed = 0
		}

		f := newFigure(t.name, t.took, c.peer.timings[i].took, allowed)
		if i == 0 || f.load() > worst.load() {
			worst = f
		}
	}
	return worst
}

func (c comparison) requests() figure {
	allowed, _ := c.allowance()
	return newFigure("requests", c.hark.requests(), c.peer.requests(),
		allowed+c.jitter()+c.guaranteeCost)
}

func (c comparison) bytes() figure {
	allowed, _ := c.allowance()
	return newFigure("bytes", c.hark.bytes, c.peer.bytes,
		(allowed+c.jitter()+c.guaranteeCost)*smallRequestBytes)
}

// load returns the greatest share of a limit that Hark has used.
func (c comparison) load() float64 {
	return max(c.time().load(), c.requests().load(), c.bytes().load())
}

// failures returns the rules that Hark has broken.
func (c comparison) failures() []string {
	if c.hark.missing != "" {
		return []string{"no end state for " + c.hark.missing}
	}

	var failures []string
	for _, f := range []figure{c.time(), c.requests(), c.bytes()} {
		if f.hark > f.limit {
			failures = append(failures, f.name)
		}
	}

	if len(c.hark.warnings) > 0 {
		messages := slices.Compact(slices.Sorted(slices.Values(c.hark.warnings)))
		failures = append(failures,
			fmt.Sprintf("%d× %s", len(c.hark.warnings), strings.Join(messages, " ")))
	}
	return failures
}

// isWorseThan compares the numbers of broken rules, and then the loads.
func (c comparison) isWorseThan(other comparison) bool {
	return cmp.Or(
		cmp.Compare(len(c.failures()), len(other.failures())),
		cmp.Compare(c.load(), other.load()),
	) > 0
}

func TestComparison_allowsATenthAndTheSmallRequests(t *testing.T) {
	newOutcome := func() outcome {
		return outcome{
			classes: map[string]int{"PUT pods": 100}, bytes: 100_000,
			timings: []timing{
				{name: "own", took: time.Second},
				{name: "others", took: time.Second, unrelated: true},
			},
		}
	}

	for _, test := range []struct {
		name   string
		change func(*outcome)
		want   string
	}{
		{"a tenth more", func(o *outcome) { o.classes["GET pods"] = 10 }, ""},
		{"more requests", func(o *outcome) { o.classes["GET pods"] = 11 }, "requests"},
		{"more bytes", func(o *outcome) { o.bytes = 111_000 }, "bytes"},
		{"more time", func(o *outcome) { o.timings[0].took += 101 * time.Millisecond }, "own"},
		{"a warning", func(o *outcome) { o.warnings = []string{"loop"} }, "1× loop"},
		{"no end", func(o *outcome) { o.missing = "a" }, "no end state for a"},
		{"small requests", func(o *outcome) {
			o.unversioned = 20
			o.classes["GET pods"] = 20
			o.bytes += 20 * smallRequestBytes
			o.timings[0].took += 20 * roundTrip
		}, ""},
		{"small requests that delay others", func(o *outcome) {
			o.unversioned = 20
			o.timings[1].took += 20 * roundTrip
		}, "others"},
	} {
		c := comparison{hark: newOutcome(), peer: newOutcome()}
		test.change(&c.hark)
		if got := strings.Join(c.failures(), ", "); got != test.want {
			t.Errorf("%s: failures are %q, want %q", test.name, got, test.want)
		}
	}
}
