package outage

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// cell names one comparison of the table.
type cell struct {
	shape shape
	event event
	side  side
}

// tolerated lists the figures in which Hark may be worse than its peer. Each
// field is a regular expression, and each entry needs a reason that a user would
// accept.
var tolerated = []struct{ shape, event, side, figure string }{
	// After a long outage the Lease looks vacant, so a standby brings its caches up to
	// date in order to take it. The peer would lead with whatever it has.
	{"standby", "start.*|refused-(30s|5m.*|10m)|reset-30s|black-hole|lease-500", "hark.Manager", "lists|reads|KiB"},

	// The peer never notices the restore, and keeps its wrong caches.
	{".*", "restore,(refused|closed|timeout|black-hole)", ".*", "lists|reads|KiB"},

	// Hark has a goroutine for each check that still waits for a spare token.
	{"200-namespaces,.*", "restore,.*|refused-5m,busy-70", "clientgo", "goroutines"},

	// Neither side notices this restore, and Hark's watches each keep a goroutine
	// while they wait for their first event after the outage.
	{".*,handwritten", "restore,refused", "clientgo", "goroutines"},

	// 400 checks need three minutes at 5 QPS, which is no quick recovery. But the
	// peer never recovers.
	{"200-namespaces,.*", "restore,(refused|closed|timeout)", "clientgo", "current"},

	// The peer has completed fewer lists only because its caches are still wrong when
	// the run ends.
	{"(200|50)-namespaces,.*", "restore,(no-route|503)", "clientgo", "lists"},

	// After a long restart, Hark's lists come sooner than the peer's, and so closer
	// together. Both have lost their Lease by then, and Hark's caches are current
	// first.
	{"(200|50)-namespaces,.*", "restart-30s,old", ".*", "write|lease"},

	// A hark.Manager lists as soon as the server allows, because its Lease needs no
	// token. Writes wait only if the program has set one RateLimiter for both.
	{".*,one-limiter", ".*,old|403-3s|rolling|restore,no-route", "hark.Manager", "write|reaction"},

	// It is back while the peer still sleeps in its backoff, and must check for a
	// restore before each watch. The server turns these small requests away.
	{".*", "restart-5s,429", "hark.Manager", "reads"},

	// If the server rejects or ignores its check for long, a restore can no longer be
	// ruled out, so it lists. The peer makes no such promise.
	{".*", ".*,busy-.*|black-hole", "hark.Manager", "lists"},

	// Each of its many watches also needs a check, or two without bookmarks. A busy
	// server makes it repeat each of these small requests.
	{".*-namespaces,.*", "refused-.*,busy-.*", "hark.Manager", "reads"},

	// It obeys Retry-After, but takes no tokens for its watches. The peer sends
	// fewer only because its retries fill the limiter, which costs it the Lease.
	{".*,one-limiter", "429-.*", "hark.Manager", "reads"},
}

func (c cell) tolerates(figure string) bool {
	for _, t := range tolerated {
		isCell := matches(t.shape, c.shape.name) && matches(t.event, c.event.name)
		if isCell && matches(t.side, string(c.side)) && matches(t.figure, figure) {
			return true
		}
	}
	return false
}

// figure is one quantity of a result. Hark's value may be factor times that of
// the peer, plus slack.
type figure struct {
	name          string
	value         float64
	factor, slack float64
}

// figures returns the quantities of a result, with their limits in a cell. Times
// are in seconds.
func (c cell) figures(r result) []figure {
	// Hark replaces silent watches and checks for restores, which takes small
	// requests that the peer does not send.
	reads := figure{"reads", float64(r.reads), 2, 100 + float64(c.shape.informers())}
	if c.event.shedsLoad {
		reads.factor = 1
		reads.slack = float64(c.shape.informers())
	}

	// Waits of half a minute vary by more than the slack on the peer alone.
	write := figure{"write", r.writeWait.Seconds(), 1, 3}
	if r.writeWait > 2*renewDeadline {
		write.factor = 1.2
	}

	// When a long event ends, either side may be anywhere in its longest backoff.
	backoff := 5 + min(r.length.Seconds(), 36)
	current := figure{"current", r.current.Seconds(), 1.25, backoff}
	if c.event.hasQuickRecovery && !c.shape.isHandwritten {
		current.factor = 0.5
		current.slack = 0
	}

	return []figure{
		{"lost", float64(min(r.leasesLost, 1)), 1, 0},
		{"lease", r.leaseGap.Seconds(), 1.25, 3},
		write,
		current,
		{"reaction", r.reaction.Seconds(), 1.25, backoff},
		reads,
		{"lists", float64(r.lists), 1.25, 10},
		{"KiB", float64(r.bytes >> 10), 2, 100},
		{"logs", float64(r.logs), 2, 80},
		// A hark.Manager tries for 10 s to release its Lease.
		{"stop", r.stop.Seconds(), 1, 11},
		// After a failure, a watch has one more goroutine until its next event.
		{"goroutines", float64(max(r.goroutines, 0)), 2, 20 + float64(c.shape.informersOf(unmarked))},
		{"heapKiB", float64(max(r.heap>>10, 0)), 2, 2048},
	}
}

func (c cell) describe(r result) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%s %s %-18s", c.shape.name, c.event.name, c.side)
	for _, f := range c.figures(r) {
		fmt.Fprintf(&text, " %s %.0f", f.name, f.value)
	}
	return text.String()
}

// compare returns a message for each figure in which the median of Hark's runs
// is clearly worse than all runs of the peer.
func compare(c cell, ofHark, ofPeer []result) (failures []string) {
	for at, f := range c.figures(ofHark[0]) {
		sorted := func(runs []result) (values []float64) {
			for _, r := range runs {
				values = append(values, c.figures(r)[at].value)
			}
			slices.Sort(values)
			return values
		}

		hark, peer := sorted(ofHark), sorted(ofPeer)
		value := hark[len(hark)/2]

		// A single lost Lease counts too, unless all informers need a token at once on
		// either side. Chance then decides whether a renewal gets through.
		listsAtOnce := c.event.isOldServer && ofHark[0].length < 5*time.Second
		isUpToChance := listsAtOnce || c.event.shedsLoad || c.shape.informersOf(unmarked) > 1
		if f.name == "lost" && !isUpToChance {
			value = slices.Max(hark)
		}

		if value > f.factor*slices.Max(peer)+f.slack && !c.tolerates(f.name) {
			failures = append(failures, fmt.Sprintf("%s: %.0f, but %.0f on the peer", f.name, hark, peer))
		}
	}
	return failures
}

func TestCompare_failsForDifferencesThatChanceDoesNotExplain(t *testing.T) {
	kept, lost := result{}, result{leasesLost: 1}
	for name, test := range map[string]struct {
		hark, peer []result
		failures   int
	}{
		"only Hark loses the Lease": {[]result{lost, kept, kept}, []result{kept, kept, kept}, 1},
		"both lose it at times":     {[]result{lost, kept, lost}, []result{kept, lost, kept}, 0},
		"a write waits a moment":    {[]result{{writeWait: time.Second}}, []result{{}}, 0},
		"a write waits for long":    {[]result{{writeWait: 4 * time.Second}}, []result{{}}, 1},
	} {
		if got := compare(cell{}, test.hark, test.peer); len(got) != test.failures {
			t.Errorf("%s: the failures are %q, want %d", name, got, test.failures)
		}
	}
}
