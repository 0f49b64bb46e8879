package engine

import (
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/display/shorten"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// causesRun returns whether a change passes --on and --when. It reports an
// error of --when to Options.OnWhenError. The caller must not hold mu.
func (e *Engine) causesRun(kind *kube.Kind, event informer.Event) (bool, *whenFailure) {
	on := e.options.On

	// A watch reports an object that leaves its selectors as deleted. Only
	// runRemoval can tell the two apart.
	mayBeUnselected := event.Type == watch.EventDeleted && on[hook.Unselected]
	if !on[event.Type] && !mayBeUnselected {
		return false, nil
	}
	if e.options.When == nil {
		return true, nil
	}

	object, err := follow.Decode(*kind, event.New)
	old, oldErr := follow.Decode(*kind, event.Old)
	if err != nil || oldErr != nil {
		// --when cannot judge the change. Let it pass, so that it is not lost in
		// silence: the run fails if it needs the state that cannot be decoded.
		return true, nil
	}

	selected, err := e.options.When(object, old)
	if err != nil {
		e.options.OnWhenError(controller.Key{Resource: kind.String(), Key: event.Key}, err)
		return selected, &whenFailure{time: time.Now(), text: shorten.Middle(err.Error(), maxWhenError)}
	}
	return selected, nil
}

// whenFailure is an error of --when, as observers see it.
type whenFailure struct {
	time time.Time
	text string
}

// unjudgedRemoval keeps the whenFailure of a deletion, whose object has left its mailbox.
type unjudgedRemoval struct {
	key     controller.Key
	failure *whenFailure
}

// noteUnjudgedRemoval forgets the oldest entry if there are too many. The caller holds mu.
func (e *Engine) noteUnjudgedRemoval(k controller.Key, failure *whenFailure) {
	if len(e.unjudgedRemovals) == maxAbandoned {
		e.unjudgedRemovals = e.unjudgedRemovals[1:]
	}
	k.Key = k.Clone() // or it would keep the object in memory
	e.unjudgedRemovals = append(e.unjudgedRemovals, unjudgedRemoval{k, failure})
}

// status returns what observers see of a key with this failure.
func (f *whenFailure) status(key watch.Key) telemetry.KeyStatus {
	return telemetry.KeyStatus{Key: key, State: telemetry.FilterFailed, Since: f.time, Error: f.text}
}

// maxWhenError limits the bytes of a whenFailure, because an error may quote any value
// of an object other than a Secret.
const maxWhenError = 500
