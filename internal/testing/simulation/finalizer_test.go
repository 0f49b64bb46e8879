package simulation

import (
	"context"
	"slices"
	"time"
)

const finalizer = "example.com/simulation"

// isTerminating reports whether the server still has a deleted object.
func (h *history) isTerminating(i id) bool {
	s := h.newest(i)
	return s.deleted && h.server.Get(context.Background(), s.object()) == nil
}

// hasFinalizer asks the server about the object with the UID of a state.
func (h *history) hasFinalizer(s state) bool {
	object := s.object()
	return h.server.Get(context.Background(), object) == nil && object.GetUID() == s.uid && slices.Contains(object.GetFinalizers(), finalizer)
}

// checkFinalizer checks a reconcile or a clean-up that begins.
func (h *history) checkFinalizer(r *reconcile) {
	if !h.hasFinalizer(r.parent) {
		h.violations.add("call without the finalizer", "%v", r)
	}
	// An object may return into the selection while the server's answer is on its way.
	since := r.at - h.HookTime - time.Millisecond
	if h.happened(since-time.Second, r.at, watchFault, linkFault) {
		since -= recoveryTime
	}
	selected := false
	for _, w := range h.writes[r.parent.id] {
		selected = h.selects(w.state) && (selected || w.at < since)
	}
	if r.presence != present && selected {
		h.violations.add("clean-up of a selected object", "%v", r)
	}
}

// checkCleanups checks that a successful clean-up has followed the last reconcile of each removed parent.
func (h *history) checkCleanups(v violations) {
	for _, i := range h.ids {
		if h.isTerminating(i) {
			v.add("object stays terminating", "%v", i)
		}
		all, now := h.reconciles[i], h.newest(i)
		for n, r := range all {
			cleaned := slices.ContainsFunc(all[n+1:], func(later *reconcile) bool {
				return later.parent.uid == r.parent.uid && later.presence != present && later.outcome == succeeded
			})
			switch {
			case r.presence != present || cleaned:
			case !h.hasFinalizer(r.parent):
				v.add("clean-up lost", "%v", r)
			case !h.selects(now) && len(h.incidents) == 0 && h.Replicas == 1:
				v.add("unselected object keeps the finalizer", "%v", r)
			}
		}
	}
}
