package programs

import (
	"context"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/sleep"
)

// observationPause is the least time between two looks at the state, so that a
// burst of writes costs one.
const observationPause = 100 * time.Millisecond

// observer measures the times that the users of a program feel.
type observer struct {
	readState func() state
	changed   chan struct{}

	mu sync.Mutex
	// wrongSince has the Tasks that are not right.
	wrongSince map[string]time.Time
	// idleSince has the Tasks whose periodic steps must run, with the time of the
	// last one.
	idleSince map[string]time.Time
	// conflicted has the Tasks that have met a conflict since their last periodic
	// step. They are not idle: a program that learns of a change earlier than on the
	// peer can meet a conflict that the peer is spared.
	conflicted map[string]bool
	// longestWrong and longestIdle cover the time up to the last call of a method.
	longestWrong, longestIdle time.Duration
}

func newObserver(readState func() state) *observer {
	return &observer{readState: readState, changed: make(chan struct{}, 1), conflicted: map[string]bool{}}
}

// noteChange makes run look at the state again. It does not block.
func (o *observer) noteChange() { chans.TrySignal(o.changed) }

func (o *observer) run(ctx context.Context) {
	for {
		o.observe()
		if sleep.For(ctx, observationPause) != nil {
			return
		}
		select {
		case <-o.changed:
		case <-ctx.Done():
			return
		}
	}
}

// observe updates the times, and returns the present defects.
func (o *observer) observe() (defects map[string]string) {
	s := o.readState()
	defects = s.defects()

	o.mu.Lock()
	defer o.mu.Unlock()
	periodic := map[string]string{}
	for _, task := range s.selected {
		isActive := task.DeletionTimestamp == nil && !s.isRefused(task) && !o.conflicted[task.Name]
		if isActive && s.period() > 0 {
			periodic[task.Name] = ""
		}
	}

	o.wrongSince = continueSpans(o.wrongSince, defects, &o.longestWrong)
	o.idleSince = continueSpans(o.idleSince, periodic, &o.longestIdle)
	return defects
}

// continueSpans raises longest to the age of the oldest span. It returns a span
// for each key of current, which begins now unless it has begun before.
func continueSpans(
	spans map[string]time.Time, current map[string]string, longest *time.Duration,
) map[string]time.Time {
	next := map[string]time.Time{}
	for name := range current {
		next[name] = time.Now()
	}
	for name, since := range spans {
		*longest = max(*longest, time.Since(since))
		if _, continues := next[name]; continues {
			next[name] = since
		}
	}
	return next
}

func (o *observer) notePeriodicStep(task string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if since, ok := o.idleSince[task]; ok {
		o.longestIdle = max(o.longestIdle, time.Since(since))
		o.idleSince[task] = time.Now()
	}
	if o.conflicted[task] {
		delete(o.conflicted, task)
		o.noteChange()
	}
}

func (o *observer) noteConflict(task string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.conflicted[task] = true
	o.noteChange()
}

func (o *observer) longest() (wrong, idle time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.longestWrong, o.longestIdle
}
