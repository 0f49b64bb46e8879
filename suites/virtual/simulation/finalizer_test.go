package simulation

import (
	"context"
	"net/http"
	"slices"
	"time"

	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
)

const (
	finalizer       = "example.com/simulation"
	formerFinalizer = "example.com/former"
	otherFinalizer  = "example.com/other" // of another controller
)

func isOwnFinalizer(name string) bool { return name == finalizer || name == formerFinalizer }

func ownFinalizers(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isOwnFinalizer(name) })
}

// needsFinalizer is Finalizer.Needed. It depends on the serial, so a change
// that filters ignore can change it too.
func (c *combination) needsFinalizer(s state) bool { return !c.Needed || s.serial%3 == 0 }

// isAbandoned reports whether the selector keeps the finalizer from a state.
func (c *combination) isAbandoned(s state) bool {
	return c.Finalizer && slices.Contains(c.Selectors, parents) && s.kind == parents && s.excluded
}

// hasFinalizer reports whether the object of a call had the finalizer.
func (r *reconcile) hasFinalizer() bool { return slices.ContainsFunc(r.finalizers, isOwnFinalizer) }

// finalizerHistory is what the checker knows about the finalizers of one UID.
type finalizerHistory struct {
	inherited bool // it was created with the former name
	tampered  bool // the finalizer was removed by hand, or a deletion may have overlooked it
	// wasHeld is set once the object has been terminating with the finalizer.
	wasHeld bool
	// exposed is when the object was deleted without the finalizer, or lost it while
	// it was terminating. It is nil until then.
	exposed *time.Duration
}

// Changes.

// drawFinalizers returns the finalizers of a new object.
func (s *scenario) drawFinalizers(i id) []string {
	if !s.FormerName || i.kind != parents {
		return nil
	}
	if s.watchesNamespace(i.namespace) && s.random.oneIn(2) {
		return []string{formerFinalizer}
	}
	return nil
}

func (s *scenario) addOtherFinalizer() {
	i := s.drawParent()
	s.holdForAWhile(i)
	s.edit(i, pick(s.random, flip, remove))
}

// createWithOtherFinalizer adds another finalizer at about the same time as the controller.
func (s *scenario) createWithOtherFinalizer() {
	i := s.drawParent()
	s.edit(i, remove)
	time.Sleep(2 * time.Second)

	s.edit(i, touch)
	time.Sleep(pick(s.random, 0, 500*time.Microsecond))
	s.holdForAWhile(i)
}

// holdForAWhile adds the other finalizer to a living object. Some seconds later it must still be there.
func (s *scenario) holdForAWhile(i id) {
	s.mu.Lock()
	defer s.mu.Unlock()

	parent := s.newest(i)
	if !parent.exists() || slices.Contains(s.finalizersOf(parent), otherFinalizer) {
		return
	}
	s.changeFinalizers(parent, func(names []string) []string { return append(names, otherFinalizer) })

	time.AfterFunc(pick[time.Duration](s.random, 300, 2000, 7000)*time.Millisecond, func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		if !slices.Contains(s.finalizersOf(parent), otherFinalizer) {
			s.violations.add("other finalizer lost", "%v", parent)
			return
		}
		s.changeFinalizers(parent, func(names []string) []string {
			return slices.DeleteFunc(names, func(name string) bool { return name == otherFinalizer })
		})
	})
}

// raceDeletion deletes a new object with a request that overlooks the finalizers that are added meanwhile.
func (s *scenario) raceDeletion() {
	i := s.drawParent()
	s.edit(i, remove)
	time.Sleep(2 * time.Second)

	// Only the deletions of parents are delayed. A replica deletes children under
	// the history's lock, and virtual time would stand still if it slept there.
	delay := pick[time.Duration](s.random, 1, 300, 2000) * time.Millisecond
	lift := s.server.Inject(harktest.Fault{Verb: "delete", Resource: parents, RemovalDelay: delay})
	defer lift()

	s.edit(i, touch)
	var parent state
	s.locked(func() { parent = s.newest(i) })
	if !parent.exists() {
		return
	}

	parent.deleted = true
	s.locked(func() {
		s.finalizerHistories[parent.uid].tampered = true
		s.recordWrite("begin to delete", parent)
	})
	if err := s.deleteByRequest(i); err != nil {
		s.t.Errorf("delete %v: %v", i, err)
	}
	s.locked(func() { s.noteDeletion(parent) })

	if s.random.oneIn(2) {
		s.edit(i, touch)
	}
}

// deleteByRequest deletes a parent through the API, where faults apply.
func (s *scenario) deleteByRequest(i id) error {
	config := s.server.Config()
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return err
	}

	url := config.Host + "/api/v1/namespaces/" + i.namespace + "/" + parents + "/" + i.name
	request, err := http.NewRequestWithContext(context.Background(), http.MethodDelete, url, nil)
	if err != nil {
		return err
	}
	request.Close = true

	response, err := client.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// removeFinalizerByHand removes the finalizer from an object that lives on, or is deleted before or after.
func (s *scenario) removeFinalizerByHand() {
	i := s.drawParent()
	if s.random.oneIn(3) {
		s.edit(i, remove)
		time.Sleep(pick(s.random, 0, 10*time.Millisecond))
	}

	s.locked(func() { s.strip(s.newest(i)) })
	s.edit(i, pick(s.random, touch, remove, remove))
	if s.random.oneIn(2) {
		s.edit(i, touch)
	}
}

// dropParents deletes all parents despite their finalizers.
func (s *scenario) dropParents() {
	s.locked(func() {
		for _, parent := range s.selectedParents() {
			s.strip(parent)
			parent.deleted = true
			s.store(parent)
		}
	})
}

// dropOneAtRest deletes a parent despite its finalizer, and demands a warning.
func (s *scenario) dropOneAtRest() {
	var dropped state
	s.locked(func() {
		selected := s.selectedParents()

		// An object that no longer needs the finalizer may lose it without a warning.
		isHeld := func(parent state) bool { return s.hasFinalizer(parent) && s.needsFinalizer(parent) }
		if at := slices.IndexFunc(selected, isHeld); at >= 0 {
			dropped = selected[at]
			s.warnedOf = nil
			s.strip(dropped)
			dropped.deleted = true
			s.store(dropped)
		}
	})
	if !dropped.deleted {
		return
	}

	s.rest()
	s.locked(func() {
		if !slices.Contains(s.warnedOf, dropped.id.String()) {
			s.violations.add("no warning without a cleanup", "%v", dropped)
		}
	})
}

// stopAfterVanishing stops a replica that still remembers objects which have gone.
func (s *scenario) stopAfterVanishing() {
	r := pick(s.random, s.live...)
	s.locked(func() { r.delay = pick(s.random, 0, 2*time.Second) })
	s.dropParents()
	time.Sleep(time.Millisecond)
	s.end(r, (*replica).stop)
}

func (s *scenario) deleteUnselected() {
	i := s.drawParent()
	s.edit(i, func(o *state) { o.excluded = true })
	time.Sleep(pick(s.random, 0, 2*time.Second))
	s.edit(i, remove)
}

// The server's finalizers.

// finalizersOf asks the server about the object with the UID of a state.
func (h *history) finalizersOf(s state) []string {
	object := s.object()
	if h.server.Get(context.Background(), object) != nil || object.GetUID() != s.uid {
		return nil
	}
	return object.GetFinalizers()
}

func (h *history) hasFinalizer(s state) bool {
	return slices.ContainsFunc(h.finalizersOf(s), isOwnFinalizer)
}

func (h *history) changeFinalizers(s state, change func([]string) []string) {
	object := s.object()
	err := h.server.Change(context.Background(), object, func() {
		object.SetFinalizers(change(object.GetFinalizers()))
	})
	// An error is only logged, because a terminating object may be gone by now.
	h.logf("set the finalizers of %v to %v: %v", s, object.GetFinalizers(), err)
}

// strip removes the controller's finalizer, as an impatient administrator does.
func (h *history) strip(s state) {
	if !h.hasFinalizer(s) {
		return
	}

	l := h.finalizerHistories[s.uid]
	l.tampered = true
	h.changeFinalizers(s, func(names []string) []string { return slices.DeleteFunc(names, isOwnFinalizer) })
	if s.deleted {
		l.wasHeld = true
		l.exposed = new(h.now())
	}
}

// releaseAbandoned removes the finalizer from the deleted objects that
// the selector keeps the controller from cleaning up, so that their names can
// be used again.
func (h *history) releaseAbandoned() {
	for _, i := range h.ids {
		if s := h.newest(i); s.deleted && h.isAbandoned(s) {
			h.strip(s)
		}
	}
}

// isTerminating reports whether the server still has a deleted object.
func (h *history) isTerminating(i id) bool {
	s := h.newest(i)
	return s.deleted && h.server.Get(context.Background(), s.object()) == nil
}

// noteDeletion notes whether the finalizer holds an object that is being deleted.
func (h *history) noteDeletion(s state) {
	switch l := h.finalizerHistories[s.uid]; {
	case h.hasFinalizer(s):
		l.wasHeld = true
	case l.tampered:
		l.exposed = new(h.now())
	}
}

// checkWarning checks the log line about an object that gets no cleanup. key is namespace/name.
func (h *history) checkWarning(key string) {
	h.warnedOf = append(h.warnedOf, parents+"/"+key)
	for _, i := range h.ids {
		wasDeleted := slices.ContainsFunc(h.writes[i], func(w write) bool { return w.deleted })
		if i.String() == parents+"/"+key && !wasDeleted {
			h.violations.add("live object given as removed", "%v gets no cleanup, at %v", i, h.now())
		}
	}
}

// Checks.

// checkFinalizer checks a reconcile or a cleanup that begins.
func (h *history) checkFinalizer(r *reconcile) {
	if r.presence == absent {
		h.violations.add("nil despite a finalizer", "%v", r)
		return
	}

	p := r.parent
	cleanedUp := false
	for _, earlier := range h.reconciles[p.id] {
		same := earlier.parent.uid == p.uid
		switch {
		case same && earlier.presence == cleanup:
			cleanedUp = cleanedUp || earlier.outcome == succeeded
			if r.presence == present {
				h.violations.add("reconcile after a cleanup", "%v; after %v", r, earlier)
			}
		case !same && earlier.parent.serial > p.serial:
			h.violations.add("call for a replaced object", "%v; after %v", r, earlier)
		}
	}

	if r.presence == present && !r.hasFinalizer() && !h.needsFinalizer(p) {
		h.checkNeverHadFinalizer(h.violations, p)
		return
	}

	h.checkWasNeeded(h.violations, p)
	if r.presence == cleanup && !h.finalizerHistories[p.uid].tampered &&
		h.anyState(p, func(s state) bool { return s.deleted && h.isAbandoned(s) }) {
		h.violations.add("cleanup outside of the selector", "%v", r)
	}

	mayLack := cleanedUp || h.finalizerHistories[p.uid].tampered
	if !mayLack && !h.hasFinalizer(p) {
		h.violations.add("call without the finalizer", "%v", r)
	}
	if r.presence == present && !slices.Equal(ownFinalizers(r.finalizers), []string{finalizer}) {
		h.violations.add("call without the finalizer", "%v has %v", r, r.finalizers)
	}

	if r.presence == cleanup {
		h.checkIsHeld(r)
	}
}

// checkIsHeld checks that a cleanup begins for an object that is terminating with the
// finalizer, or was so until a change that the cache may not show yet.
func (h *history) checkIsHeld(r *reconcile) {
	l := h.finalizerHistories[r.parent.uid]
	isHeld := h.hasFinalizer(r.parent)
	switch {
	case !h.anyState(r.parent, func(s state) bool { return s.deleted }):
		h.violations.add("cleanup of an object that nobody has deleted", "%v", r)
	case isHeld:
		l.wasHeld = true
	case !l.wasHeld:
		h.violations.add("cleanup from memory", "%v has never been terminating with the finalizer", r)
	case l.exposed == nil, h.happened(*l.exposed-recoveryTime, r.at, watchFault, linkFault):
	case r.at > *l.exposed+startTime:
		h.violations.add("cleanup from memory", "%v has lost the finalizer at %v", r, *l.exposed)
	}
}

// anyState reports whether the object with the UID of a state has had a state that matches.
func (h *history) anyState(of state, matches func(state) bool) bool {
	return slices.ContainsFunc(h.writes[of.id], func(w write) bool {
		return w.uid == of.uid && matches(w.state)
	})
}

// checkWasNeeded checks an object that has got the finalizer.
func (h *history) checkWasNeeded(v violations, s state) {
	if !h.finalizerHistories[s.uid].inherited && !h.anyState(s, h.needsFinalizer) {
		v.add("needless finalizer", "%v", s)
	}
}

// checkNeverHadFinalizer checks a living object without the finalizer. Only an
// administrator may have removed it.
func (h *history) checkNeverHadFinalizer(v violations, s state) {
	l := h.finalizerHistories[s.uid]
	if !l.tampered && (l.inherited || h.lastProtectedCall(s) != nil) {
		v.add("living object loses the finalizer", "%v", s)
	}
}

// checkCleanups checks the finalizers of the living parents at rest, and the cleanups of the deleted ones.
func (h *history) checkCleanups(v violations) {
	for _, i := range h.ids {
		if i.kind != parents {
			continue
		}

		if h.isTerminating(i) && h.inScope(i.namespace) && !h.isAbandoned(h.newest(i)) {
			v.add("object stays terminating", "%v", i)
		}
		for _, w := range h.writes[i] {
			if w.deleted && h.inScope(i.namespace) && !h.isAbandoned(w.state) {
				h.checkCleanup(v, w.state)
			}
		}
		if now := h.newest(i); now.exists() {
			h.checkLivingFinalizers(v, now)
		}
	}
}

func (h *history) checkLivingFinalizers(v violations, s state) {
	own := ownFinalizers(h.finalizersOf(s))
	if len(own) == 0 {
		h.checkNeverHadFinalizer(v, s)
	} else {
		h.checkWasNeeded(v, s)
	}

	isReconciled := h.selects(s) && h.inScope(s.namespace)
	isNeeded := len(own) > 0 || h.needsFinalizer(s)
	if isReconciled && isNeeded && !slices.Equal(own, []string{finalizer}) {
		v.add("wrong finalizers", "%v has %v", s, own)
	}
}

// lastProtectedCall returns the last reconcile of the object with the UID of a
// state, if the object had the finalizer then. Otherwise it returns nil.
func (h *history) lastProtectedCall(s state) *reconcile {
	for _, r := range slices.Backward(h.reconciles[s.id]) {
		if r.parent.uid != s.uid || r.presence != present {
			continue
		}
		if !r.hasFinalizer() {
			return nil
		}
		return r
	}
	return nil
}

// checkCleanup checks that a deleted object has had a successful cleanup, if it needs one.
func (h *history) checkCleanup(v violations, s state) {
	if h.hadCleanup(s, succeeded) {
		return
	}

	l, last := h.finalizerHistories[s.uid], h.lastProtectedCall(s)
	if h.hadCleanup(s, cutShort) && !l.tampered && !h.hasFinalizer(s) {
		v.add("finalizer removed for an unfinished cleanup", "%v", s)
		return
	}

	if l.exposed == nil && (last != nil || l.inherited) {
		v.add("cleanup lost", "%v, after %v", s, last)
	}
}

// hadCleanup reports whether the object with the UID of a state has had a cleanup with an outcome.
func (h *history) hadCleanup(s state, outcome string) bool {
	return slices.ContainsFunc(h.reconciles[s.id], func(r *reconcile) bool {
		return r.parent.uid == s.uid && r.presence == cleanup && r.outcome == outcome
	})
}
