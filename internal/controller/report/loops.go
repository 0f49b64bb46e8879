package report

import (
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// This file reports hot loops: keys whose reconciles keep triggering themselves by
// their own writes. The queue counts such reconciles in workqueue.Loop.Runs,
// and slows the key down after Pace.Burst of them, but it does not know which
// change causes the loop. So the Reporter records that change, just before the report
// is due. With a Pace.Burst of 10:
//
//	Loop.Runs is 10   followLoop adds an empty entry to loopCauses
//	the key writes    noteCause stores the change in that entry
//	Loop.Runs is 11   followLoop passes it to Options.OnLoop
//
// The causes that are kept for observers cannot serve here, because they exist
// only if there is an observer.

// followLoop is called before each reconcile. It records whether the key was
// slowed down, and calls Options.OnLoop at the beginning of a hot loop.
func (r *Reporter) followLoop(k Key, loop workqueue.Loop) {
	if loop.Rest > 0 {
		r.slowed.note(k, struct{}{})
	} else {
		r.slowed.end(k)
	}

	burst := r.options.Burst
	switch {
	case loop.Runs == 0:
		// The key is not looping.
	case loop.Runs == burst:
		// The empty entry asks noteCause to fill it in.
		r.loopCauses.Set(k, telemetry.Cause{})
	case loop.Runs == burst+1:
		// The loop is reported even if its cause is unknown, or has expired.
		cause, _ := r.loopCauses.Get(k)
		r.loopCauses.Delete(k)
		r.options.OnLoop(k, loop, cause)
	}
}

// noteCause records a change that a key made itself, if followLoop asked for
// it.
func (r *Reporter) noteCause(k Key, cause telemetry.Cause) {
	if _, isExpected := r.loopCauses.Get(k); isExpected && cause.IsChange() {
		r.loopCauses.Set(k, cause)
	}
}
