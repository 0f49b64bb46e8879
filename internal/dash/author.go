package dash

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/telemetry"
)

// writerCounts counts the changes of the last minute by their author, which is
// the field manager that made them. The overview uses it to show who causes the
// load. The zero value is ready to use. It is safe for concurrent use.
type writerCounts struct {
	changes recentSums

	// mu guards the state of the sampling, which exactChanges explains.
	mu sync.Mutex
	// stepStart is when the current step began. The sampling starts afresh in
	// each step, which lasts for sampleInterval.
	stepStart time.Time
	// seen is the number of changes since stepStart, whether decoded or not.
	seen int
	// lastSampled is the time of the last change whose weight was above 1.
	lastSampled time.Time
}

// exactChanges is the number of changes in each step that are all counted
// exactly. Finding the author of a change requires decoding the object, which
// is too slow to do for every event of a busy informer. So of the next 50
// changes, one in two is decoded and counts twice, then one in three, and so
// on. That way, 100,000 changes in a step cost about 400 decodings.
const exactChanges = 50

// count is called by the Changed hook. It attributes a change to its author,
// unless the sampling skips it. Earlier changes that were merged into this one
// count too.
func (w *writerCounts) count(change telemetry.Cause) {
	now := time.Now()
	if weight := w.nextWeight(now); rand.N(weight) == 0 {
		w.changes.add(now, keptName(change.Author()), float64(weight*(1+change.Merged)))
	}
}

// nextWeight counts a change as seen, and returns its weight n. The caller
// decodes the change with a probability of 1/n, and then counts it n times.
func (w *writerCounts) nextWeight(now time.Time) int {
	w.mu.Lock()
	defer w.mu.Unlock()

	if now.Sub(w.stepStart) >= sampleInterval {
		w.stepStart = now
		w.seen = 0
	}

	weight := 1 + w.seen/exactChanges
	w.seen++
	if weight > 1 {
		w.lastSampled = now
	}
	return weight
}

// isSampled reports whether the counts of the last minute are estimates.
func (w *writerCounts) isSampled(now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return now.Sub(w.lastSampled) < recentWindow
}
