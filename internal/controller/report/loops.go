package report

import (
	"github.com/gocampus/hark/internal/controller/expiring"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// loops reports hot loops: keys whose reconciles keep triggering themselves by
// their own writes. The queue counts such reconciles in workqueue.Loop.Runs,
// and slows the key down after Pace.Burst of them, but it does not know which
// change causes the loop. So loops records that change, just before the report
// is due. With a Pace.Burst of 10:
//
//	Loop.Runs is 10   followLoop adds an empty entry to causes
//	the key writes    noteCause stores the change in that entry
//	Loop.Runs is 11   followLoop passes it to Options.OnLoop
//
// The causes that are kept for observers cannot serve here, because they exist
// only if there is an observer.
type loops struct {
	// causes holds the keys that are one reconcile short of a hot loop. The value
	// is the key's newest own change, or the zero cause if it has made none
	// since.
	causes expiring.Map[Key, telemetry.Cause]
	// slowed holds the keys whose last reconcile was slowed down.
	// AddStatus counts them.
	slowed ongoing[Key, struct{}]
}

// followLoop is called before each reconcile. It records whether the key was
// slowed down, and calls Options.OnLoop at the beginning of a hot loop.
func (r *Reporter) followLoop(k Key, loop workqueue.Loop) {
	if loop.Rest > 0 {
		r.loops.slowed.note(k, struct{}{})
	} else {
		r.loops.slowed.end(k)
	}

	burst := r.options.Burst
	switch {
	case loop.Runs == 0:
		// The key is not looping.
	case loop.Runs == burst:
		// The empty entry asks noteCause to fill it in.
		r.loops.causes.Set(k, telemetry.Cause{})
	case loop.Runs == burst+1:
		// The loop is reported even if its cause is unknown, or has expired.
		cause, _ := r.loops.causes.Get(k)
		r.loops.causes.Delete(k)
		r.options.OnLoop(k, loop, cause)
	}
}

// noteCause records a change that a key made itself, if followLoop asked for
// it.
func (l *loops) noteCause(k Key, cause telemetry.Cause) {
	if _, isExpected := l.causes.Get(k); isExpected && cause.IsChange() {
		l.causes.Set(k, cause)
	}
}
