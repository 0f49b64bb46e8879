package simulation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
)

// scenario draws the changes and faults of one seed. Only one goroutine uses it.
type scenario struct {
	*history
	random    random
	all, live []*replica
}

type action func(*scenario)

// An action that is listed twice is drawn twice as often.
var (
	changes = []action{
		(*scenario).change, (*scenario).burst, (*scenario).changeAndRevert, (*scenario).createAndDelete,
		(*scenario).recreate, (*scenario).leaveSelection, (*scenario).deleteParents, (*scenario).enqueue,
		(*scenario).flicker, (*scenario).enqueueLater, (*scenario).flap,
	}
	finalizerChanges = []action{
		(*scenario).addOtherFinalizer, (*scenario).createWithOtherFinalizer, (*scenario).raceDeletion,
		(*scenario).removeFinalizerByHand, (*scenario).deleteUnselected,
	}
	guestChanges = []action{
		(*scenario).addGuest, (*scenario).addGuest, (*scenario).removeGuest, (*scenario).removeGuest,
	}
	scopeChanges = []action{
		(*scenario).toggleNamespace, (*scenario).toggleNamespace,
		(*scenario).leaveAndReturn, (*scenario).leaveAndReturn,
		(*scenario).leaveBusy, (*scenario).toggleFillers,
	}

	sharedWatchFaults = []action{(*scenario).enterSlowly, (*scenario).moveToLateWatch}
	roleFaults        = []action{
		(*scenario).roleComesLate, (*scenario).roleGoesFirst, (*scenario).forbidOneNamespace,
	}
	rollouts = []action{(*scenario).scaleUp, (*scenario).stopOne, (*scenario).replaceOne}
	faults   = []action{
		(*scenario).cutWatches, (*scenario).expireWatches, (*scenario).skipOwnWrite, (*scenario).disturbKind,
		(*scenario).slowServer, (*scenario).cutOffOne, (*scenario).handOverToStale, (*scenario).killOne,
		(*scenario).cutOffBusy, (*scenario).pauseOne, (*scenario).delayEvents, (*scenario).delayEvents,
		(*scenario).stopStuck, (*scenario).throttle, (*scenario).throttle, (*scenario).failForLong,
	}
)

// simulate runs one seed in a synctest bubble. It calls report before it waits for the replicas.
func simulate(t *testing.T, seed uint64, report func(*history)) {
	r := newRandom(seed, 0)
	c := drawCombination(r)
	c.drawScope(newRandom(seed, 2))
	c.drawVariants(newRandom(seed, 4))
	c.Large = c.Shards > 0 && newRandom(seed, 3).oneIn(5)

	s := &scenario{
		random: r,
		history: &history{
			combination: c,
			t:           t,
			start:       time.Now(),
			server: harktest.StartWith(t, harktest.Options{
				InMemory:         true,
				NoStreamingLists: c.NoStreaming,
				RequestLimit:     1,
			}),
			writes:             map[id][]write{},
			reconciles:         map[id][]*reconcile{},
			floors:             map[[2]id]int{},
			floorReplicas:      map[[2]id]string{},
			violations:         violations{},
			failedRequests:     map[string]int{},
			losses:             map[[2]string]int{},
			finalizerHistories: map[types.UID]*finalizerHistory{},
			gate:               &gate{rolesOnly: c.RolesOnly},
			set:                newNamespaceSet(),
			entered:            map[string]bool{},
			absences:           map[string]*incident{},
		},
	}

	s.createScope()
	for range 4 * c.Names {
		s.edit(s.drawID(), flip)
	}
	for range c.Replicas {
		s.startReplica(newLink())
	}
	time.Sleep(pick(r, 0, time.Second, 5*time.Second))
	s.completeScope()

	if r.oneIn(2) {
		s.probe()
	}

	changes := changes
	if c.Finalizer {
		changes = slices.Concat(changes, finalizerChanges)
	}
	if c.Shared {
		changes = slices.Concat(changes, guestChanges)
	}
	if c.Scope != "" {
		changes = slices.Concat(changes, scopeChanges, scopeChanges)
	}

	// A seed gets only some kinds of incidents, because one incident can repair or
	// excuse the damage of another.
	incidents := subset(r, 3, rollouts...)
	if c.Finalizer && r.oneIn(3) {
		incidents = append(incidents, (*scenario).stopAfterVanishing)
	}
	if c.Optional {
		incidents = append(incidents, (*scenario).removeOptionalKind)
	}
	switch {
	case c.RolesOnly:
		incidents = append(incidents, roleFaults...)
	case c.Fillers > 0:
		incidents = slices.Concat(incidents, sharedWatchFaults, sharedWatchFaults)
	}
	if c.Scope != "" {
		incidents = append(incidents,
			subset[action](r, 3, (*scenario).enterSlowly, (*scenario).breakNamespace)...)
	}
	if c.DivideCache && c.Shared {
		incidents = append(incidents, (*scenario).handOverToNewGuest)
	}
	if c.DivideCache {
		incidents = append(incidents, rollouts...)
	}
	if c.Large {
		incidents = append(incidents, (*scenario).handOverToLateWatch, (*scenario).handOverToLateWatch)
	}
	if !r.oneIn(3) {
		incidents = append(incidents, subset(r, 3, faults...)...)
	}

	// Each round makes some changes and incidents, and ends with the checks.
	for range 1 + r.IntN(3) {
		for range 2 + r.IntN(6) {
			s.restartExited()
			if len(incidents) > 0 && r.oneIn(4) {
				pick(r, incidents...)(s)
			} else {
				pick(r, changes...)(s)
			}
			time.Sleep(pick(r, 0, time.Millisecond, 100*time.Millisecond, 2*time.Second))
		}
		s.rest()
		if s.hasFailed() {
			break
		}
	}

	// The cleanups of a namespace that has left wait for its return, so they can
	// be checked only after that.
	if c.Scope != "" && !s.hasFailed() {
		s.setInScope(true, namespaces...)
		s.rest()
	}

	// The parents that have left the selection still have the finalizer, but
	// deleting them must cause no cleanup.
	if c.Finalizer && !s.hasFailed() {
		s.editAll(func(o state) bool { return o.kind == parents && !s.selects(o) }, remove)
		s.rest()
	}

	// The faults above cancel work too, but seldom a cleanup. And only at rest is it
	// certain which replicas must end.
	if c.StopsSilently && c.Shards > 0 && !s.hasFailed() {
		parent := s.drawParent()
		s.cutOffDuring(parent, flip)
		s.cutOffDuring(parent, remove)
		if s.Shards > 1 {
			s.failLeaseDuring(parent)
		}

		// A recent fault would excuse most of what checkStop demands.
		time.Sleep(recoveryTime)
	}

	// A drawn failure of the mapping seldom comes twice in a row, so the round of
	// all keys that follows it would hide a missing retry.
	if c.Mapping == byTarget && !c.Tracked && !s.hasFailed() {
		s.breakMapping()
		s.rest()
	}

	if c.Finalizer && !s.hasFailed() {
		s.dropOneAtRest()
	}

	if c.Shards > 0 && !s.hasFailed() && r.oneIn(3) {
		s.outage()
	}

	s.locked(s.checkCosts)
	s.stopAll()
	for _, g := range s.guests {
		g.leave()
	}
	s.locked(func() { report(s.history) })

	for _, r := range s.all {
		r.cancel()
	}
	// synctest reports the goroutines that are still there after this minute.
	time.Sleep(time.Minute)
}

func (s *scenario) hasFailed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.violations) > 0
}

// Changes.

func flip(s *state)    { s.value = !s.value }
func exclude(s *state) { s.excluded = !s.excluded }
func remove(s *state)  { s.deleted = true }
func touch(*state)     {} // filters ignore it

func (s *scenario) drawName() string { return fmt.Sprint("n", s.random.IntN(s.Names)) }

func (s *scenario) drawID() id {
	return id{pick(s.random, s.kinds()...), s.drawNamespace(), s.drawName()}
}

// edit writes an object once for each change, with short pauses. It creates a missing object.
func (s *scenario) edit(i id, changes ...func(*state)) {
	for n, change := range changes {
		if n > 0 {
			time.Sleep(pick(s.random, 0, time.Millisecond, 30*time.Millisecond, 300*time.Millisecond))
		}
		s.locked(func() {
			next := s.newest(i)
			existed := next.exists()
			if !existed {
				next = state{id: i, target: s.drawName()}
			}

			change(&next)
			if i.kind == children {
				s.setOwners(&next)
			}

			switch {
			case existed:
				s.store(next)
			case !next.deleted && !s.isTerminating(i):
				s.store(next, s.drawFinalizers(i)...)
			}
		})
	}
}

// setOwners gives a child the newest parents with the names that it refers to.
func (s *scenario) setOwners(child *state) {
	child.owner = s.newest(id{parents, child.namespace, child.target}).uid
	child.coOwner = ""
	if s.AnyOwner && child.name != child.target {
		child.coOwner = s.newest(id{parents, child.namespace, child.name}).uid
	}
}

func (s *scenario) change() {
	retarget := func(o *state) { o.target = s.drawName() }
	s.edit(s.drawID(), pick(s.random, flip, flip, touch, retarget, exclude, remove))
}

func (s *scenario) burst() {
	for range 5 + s.random.IntN(15) {
		s.change()
		time.Sleep(pick(s.random, 0, 0, 5*time.Millisecond))
	}
}

func (s *scenario) changeAndRevert() { s.edit(s.drawID(), flip, flip) }
func (s *scenario) createAndDelete() { s.edit(s.drawID(), touch, remove) }
func (s *scenario) recreate()        { s.edit(s.drawID(), remove, touch) }
func (s *scenario) leaveSelection() {
	s.edit(s.drawID(), exclude, pick(s.random, exclude, flip, remove))
}

// flap changes one object more often than the largest PaceBurst, which is 10.
func (s *scenario) flap() { s.edit(s.drawID(), slices.Repeat([]func(*state){flip}, 13)...) }

// flicker shows a short-lived state to a reconcile while the handler is busy with another object.
func (s *scenario) flicker() {
	i := s.drawID()
	s.edit(id{i.kind, i.namespace, "other"}, touch)
	time.Sleep(time.Millisecond)

	undo, parent := flip, id{parents, i.namespace, i.name}
	s.edit(i, func(o *state) {
		if !o.exists() {
			undo = remove
		}
		if i.kind != parents {
			parent.name = o.target
		}
		flip(o)
	})

	time.Sleep(time.Millisecond)
	for _, r := range s.live {
		s.enqueueAt(r, parent, 0)
	}

	time.Sleep(6 * time.Millisecond)
	s.edit(i, undo)
}

func (s *scenario) editAll(matches func(state) bool, change func(*state)) {
	var states []state
	s.locked(func() { states = s.current(matches) })
	for _, o := range states {
		s.edit(o.id, change)
	}
}

func (s *scenario) deleteParents() {
	s.editAll(func(o state) bool { return o.kind == parents && !s.random.oneIn(3) }, remove)
}

func (s *scenario) drawParent() id { return id{parents, namespaces[0], s.drawName()} }

func (s *scenario) enqueue() { s.enqueueAt(pick(s.random, s.live...), s.drawParent(), 0) }

// enqueueLater enqueues a key with a delay, which may be longer than Resync. An earlier delay of another
// key must not hide it.
func (s *scenario) enqueueLater() {
	for _, r := range s.live {
		s.enqueueAt(r, id{parents, namespaces[0], pick(s.random, "never", s.drawName())}, forever)
		s.enqueueAt(r, s.drawParent(), pick(s.random, 50*time.Millisecond, 3*time.Second, 40*time.Second))
	}
}

// enqueueAt calls Enqueue on a replica. If the replica accepts the key and
// holds its term, checkRequests demands a reconcile, unless the delay is
// forever.
func (s *scenario) enqueueAt(r *replica, i id, after time.Duration) {
	var call request
	s.locked(func() { call = request{i, s.termOf(i), s.now()} })
	accepted := r.controller.enqueue(i, after)

	s.locked(func() {
		s.enqueues++
		s.logf("%s: Enqueue of %v after %v, accepted: %t", r.name, i, after, accepted)
		if accepted && after < forever && call.term.holder == r.name {
			s.requests = append(s.requests, call)
		}
	})
}

// Replicas.

func (s *scenario) startReplica(l *link) *replica {
	ctx, cancel := context.WithCancel(context.Background())
	r := &replica{
		history: s.history,
		name:    fmt.Sprint("r", len(s.all)+1),
		link:    l,
		started: s.now(),
		cancel:  cancel,
		done:    make(chan struct{}),
		written: map[written]int{},
		random:  newRandom(s.random.Uint64(), 1),
	}

	// Each transport wraps the previous one, so a request passes them from the
	// last to the first.
	config := s.server.Config()
	flaky.Install(config, flaky.Intercept(r.storeWrite))
	flaky.Install(config, flaky.Intercept(s.gate.admit))
	l.connect(config)
	flaky.Install(config, flaky.Intercept(r.countRequest))

	var err error
	r.controller, err = newController(r, config)
	if err != nil {
		s.t.Fatal(err)
	}
	if s.shardOf == nil {
		s.shardOf = r.controller.shardOf
	}

	s.locked(func() { s.newestReplica = r })
	s.all = append(s.all, r)
	s.live = append(s.live, r)
	go r.run(ctx)
	return r
}

func (s *scenario) join(l *link) {
	r := s.startReplica(l)
	s.locked(func() { s.addIncident(joined, 0, r.name) })
}

// end stops or kills a replica. If that was the last one, it starts a new one.
func (s *scenario) end(r *replica, how func(*replica)) {
	s.live = slices.DeleteFunc(s.live, func(other *replica) bool { return other == r })
	how(r)

	// Without Leases, nothing else would keep two processes from working at once.
	if s.Shards == 0 {
		s.waitFor(r)
	}

	if len(s.live) == 0 {
		s.join(newLink())
	}
}

func (s *scenario) waitFor(r *replica) {
	select {
	case <-r.done:
	case <-time.After(patience):
		s.locked(func() { s.violations.add("Run does not return", "%s", r.name) })
	}
}

func (s *scenario) stopAll() {
	for _, r := range s.live {
		r.stop()
	}

	s.live = nil
	for _, r := range s.all {
		s.waitFor(r)
	}
}

func (s *scenario) scaleUp() {
	if s.Shards > 0 && len(s.live) < 4 {
		s.join(newLink())
	}
}

func (s *scenario) stopOne() { s.end(pick(s.random, s.live...), (*replica).stop) }
func (s *scenario) killOne() { s.end(pick(s.random, s.live...), (*replica).kill) }

// replaceOne replaces the oldest replica while it has work.
func (s *scenario) replaceOne() {
	pick(s.random, s.deleteParents, s.burst, s.dropParents)()
	time.Sleep(time.Millisecond)
	s.scaleUp()
	time.Sleep(pick(s.random, 0, 500*time.Millisecond))
	s.end(s.live[0], (*replica).stop)
}

// Faults.

func (s *scenario) drawLength() time.Duration {
	return pick[time.Duration](s.random, 1, 6, 25) * time.Second
}

func (s *scenario) recordFault(kind string, length time.Duration, format string, args ...any) {
	s.locked(func() { s.addIncident(kind, length, fmt.Sprintf(format, args...)+" for "+length.String()) })
}

func (s *scenario) inject(r *replica, fault, kind string, length time.Duration) {
	if kind == "" {
		s.recordFault(linkFault, length, "%s is %s", r.name, fault)
	} else {
		s.recordFault(watchFault, length, "%s of %s are %s", kind, r.name, fault)
	}

	if fault == forbidden {
		s.recordFault(rightsLost, length, "%s of %s", kind, r.name)
	}
	r.link.inject(fault, kind, length)
}

func (s *scenario) freeze(r *replica, kind string, length time.Duration) {
	s.recordFault(watchFault, length, "%s of %s are frozen", kind, r.name)
	r.link.freeze(kind, length)
}

// breakMapping lets every call of the mapping fail for a while. Meanwhile an
// input gets a target that has no object.
func (s *scenario) breakMapping() {
	s.locked(func() {
		s.logf("the mapping is broken")
		s.isMappingBroken = true
	})
	s.edit(id{inputs, namespaces[0], s.drawName()}, func(input *state) {
		input.target = "missing"
		input.excluded = false
	})
	time.Sleep(s.drawLength())
	s.locked(func() { s.isMappingBroken = false })
}

func (s *scenario) cutWatches() {
	s.recordFault(linkFault, 0, "all watches end")
	pick(s.random, s.server.CloseWatches, func() { s.server.Restart(harktest.RestartOptions{}) })()
}

// inGap makes changes that no watch of a kind delivers. The watches then get 410.
func (s *scenario) inGap(kind string, change func()) {
	for _, r := range s.live {
		s.freeze(r, kind, 3*time.Second)
	}
	change()

	s.recordFault(watchFault, 0, "the server compacts, and %s are cut", kind)
	s.server.Compact()
	for _, r := range s.live {
		r.link.cut(kind)
	}
}

func (s *scenario) expireWatches() { s.inGap(pick(s.random, s.disturbedKinds()...), s.burst) }

// skipOwnWrite deletes a child that the controller knows only from the response to its creation.
func (s *scenario) skipOwnWrite() {
	s.inGap(children, func() {
		parent := id{parents, namespaces[0], s.drawName()}
		s.edit(parent, remove, touch)
		time.Sleep(2 * time.Second)
		s.editAll(func(o state) bool { return isManaged(o) && o.owner == s.newest(parent).uid }, remove)
	})
}

func (s *scenario) disturbKind() {
	r, kind := pick(s.random, s.live...), pick(s.random, s.disturbedKinds()...)
	if s.random.oneIn(3) {
		s.freeze(r, kind, s.drawLength())
	} else {
		s.inject(r, pick(s.random, lagging, forbidden), kind, s.drawLength())
	}
}

// delayEvents makes the watches of one kind late while the reconciles have work.
func (s *scenario) delayEvents() {
	const length = 6 * time.Second
	kind := pick(s.random, s.disturbedKinds()...)
	delay := pick(s.random, 100*time.Millisecond, 5*time.Second)
	s.recordFault(watchFault, length+delay, "the events of %s are %v late", kind, delay)
	time.AfterFunc(length, s.server.Inject(harktest.Fault{Verb: "watch", Resource: kind, EventDelay: delay}))

	s.burst()
	s.enqueue()
}

// removeOptionalKind takes the inputs away from all replicas while the parents change. It deletes none.
func (s *scenario) removeOptionalKind() {
	fault, length := pick(s.random, missing, forbidden), s.drawLength()
	for _, r := range s.live {
		s.inject(r, fault, inputs, length)
	}

	time.Sleep(pick(s.random, 0, 2*time.Second))
	s.burst()
}

// throttle refuses Hark's own requests with 429 while the reconciles have work.
// The writes of the reconciles still pass.
func (s *scenario) throttle() {
	length := s.drawLength()
	for _, r := range s.live {
		s.inject(r, throttled, "", length)
	}
	s.burst()
}

// failForLong lets the watches of a kind fail until the caches are stale.
func (s *scenario) failForLong() {
	kind := pick(s.random, s.kinds()...)
	for _, r := range s.live {
		s.inject(r, broken, kind, staleAfter+5*time.Second)
	}

	s.change()
	time.Sleep(staleAfter - time.Second)
	s.burst()
}

func (s *scenario) slowServer() {
	length := s.drawLength()
	for _, r := range s.live {
		s.inject(r, slow, "", length)
	}
}

func (s *scenario) cutOffOne() {
	s.inject(pick(s.random, s.live...), pick(s.random, refused, silent), "", s.drawLength())
}

// cutOffBusy cuts a replica off during a reconcile that is longer than a Lease.
func (s *scenario) cutOffBusy() {
	r := pick(s.random, s.live...)
	s.locked(func() { r.delay = 20 * time.Second })
	s.editAll(func(o state) bool { return o.kind == parents }, flip)
	time.Sleep(500 * time.Millisecond)

	s.inject(r, pick(s.random, refused, silent), "", pick[time.Duration](s.random, 12, 25)*time.Second)
	s.burst()
}

// stopStuck stops a replica during a reconcile that ignores the end of its
// context for almost 2 s, which G15 in contributing/guarantees.md allows.
func (s *scenario) stopStuck() {
	r := pick(s.random, s.live...)
	s.locked(func() {
		r.delay = s.DrainTimeout + 5*time.Second
		r.hang = stopTime - time.Millisecond
	})

	s.editAll(func(o state) bool { return o.kind == parents }, flip)
	time.Sleep(500 * time.Millisecond)
	s.end(r, (*replica).stop)
}

// pauseOne pauses a replica that has work. Its connection and the user's functions stand still. Its timers
// do not, because a bubble has one clock for all goroutines.
func (s *scenario) pauseOne() {
	r, length := pick(s.random, s.live...), pick[time.Duration](s.random, 6, 12, 25)*time.Second
	s.editAll(func(o state) bool { return o.kind == parents }, flip)
	time.Sleep(pick(s.random, 500*time.Microsecond, 100*time.Millisecond))

	s.locked(func() {
		s.logf("%s is paused", r.name)
		r.pausedUntil = s.now() + length
	})
	s.inject(r, silent, "", length)
	s.burst()
}

// handOverToStale stops a replica when another one has just missed changes.
func (s *scenario) handOverToStale() {
	r, length := pick(s.random, s.live...), s.drawLength()
	s.deleteParents()
	time.Sleep(time.Second)

	if s.random.oneIn(2) {
		s.inject(r, refused, "", length)
	} else {
		s.freeze(r, pick(s.random, s.disturbedKinds()...), length+5*time.Second)
	}
	s.burst()
	time.Sleep(length)

	s.end(s.live[(slices.Index(s.live, r)+1)%len(s.live)], (*replica).stop)
}

// handOverToLateWatch stops the replicas that have just handled changes. The
// open watches of a new standby have not delivered those changes, and show no
// failure. The watches that it opens later may be slow too.
func (s *scenario) handOverToLateWatch() {
	const length = 20 * time.Second
	s.join(newLink())
	time.Sleep(5 * time.Second)

	standby := s.live[len(s.live)-1]
	s.freeze(standby, parents, length)
	if s.random.oneIn(2) {
		s.inject(standby, lagging, parents, length)
	}

	for range 2 {
		s.editAll(func(o state) bool { return o.kind == parents }, flip)
		time.Sleep(2 * time.Second)
	}

	for len(s.live) > 1 {
		s.end(s.live[0], (*replica).stop)
	}
}

// Checks that need time.

const (
	firstBackoff = maxBackoff / 8
	maxBackoff   = time.Second // of failed reconciles
	quietTime    = 2 * maxBackoff
	requeueTime  = 700 * time.Millisecond
	// patience is shorter than the 5 minutes after which a waiting key runs in any case.
	patience = 4 * time.Minute
)

// eventually repeats a check until it passes, and records what it still finds after patience.
func (s *scenario) eventually(check func(violations)) {
	s.locked(func() { s.calm = true })
	defer s.locked(func() { s.calm = false })

	// last is what gets recorded if no check passes.
	var last violations
	for start := s.now(); s.now()-start < patience; {
		s.unparkExhausted()
		synctest.Sleep(quietTime)

		// The time for which the kubelet waits does not count.
		if s.restartExited() {
			start = s.now()
		}

		found := violations{}
		check(found)
		if len(found) == 0 {
			return
		}

		// A resync may disturb a single check. Near the end, that must not replace
		// the finding that has kept the other checks from passing.
		if last == nil || found[restless] == "" || s.now()-start < patience/2 {
			last = found
		}
	}

	s.locked(func() {
		maps.Copy(last, s.violations)
		s.violations = last
	})
}

// unparkExhausted gives the keys that MaxTries has parked a further try, as an administrator would.
func (s *scenario) unparkExhausted() {
	if s.MaxTries == 0 {
		return
	}
	for _, r := range s.live {
		for i, err := range r.controller.exhausted() {
			s.locked(func() {
				s.enqueues++
				s.logf("%s: Unpark of %v", r.name, i)
				r.checkExhausted(i, err)
			})
			r.controller.unpark(i)
		}
	}
}

const restless = "no rest"

// rest waits until all faults and all work have ended, and checks the result.
func (s *scenario) rest() {
	// eventually turns the drawn failures off. Wait first, so that the reconciles
	// of the last changes can fail too.
	time.Sleep(time.Second)

	s.eventually(func(v violations) {
		s.locked(func() {
			if s.now()-s.lastCall < quietTime ||
				s.happened(s.now(), forever, watchFault, linkFault, stopped) {
				v.add(restless, "the last call was at %v", s.lastCall)
			}
			for _, r := range s.live {
				if r.dead {
					v.add(restless, "%s waits for its restart", r.name)
				}
			}
		})
		if len(v) > 0 {
			return
		}

		s.locked(func() {
			s.checkFinalStates(v)
			s.checkMappedKeys(v)
			s.checkRequests(v)
			if s.Finalizer {
				s.checkCleanups(v)
			} else {
				s.checkRemovals(v)
			}
		})

		// The remaining checks call Status, which delivers the keys that are due.
		// That would hide a wrong timer.
		if len(v) > 0 {
			return
		}
		s.checkReplicas(v)
		s.checkGuests(v)
	})

	s.locked(func() {
		s.logf("checked at rest")
		s.releaseAbandoned()
	})
}

// checkReplicas compares the cache, the status and the metrics of each live
// replica with the server and the history.
func (s *scenario) checkReplicas(v violations) {
	leases, err := harktest.List[*coordinationv1.Lease](s.server, "")
	if err != nil {
		s.t.Error(err)
	}

	held, total := map[string]int{}, 0
	for _, lease := range leases {
		if holder := lease.Spec.HolderIdentity; holder != nil {
			held[*holder]++
		}
	}

	for _, r := range s.live {
		total += held[r.name]

		var cached []state
		for _, kind := range s.kinds() {
			states, err := r.controller.cache().list(kind)
			if isOutsideSelection(err) != s.DivideCache || (err != nil && !s.DivideCache) {
				v.add("wrong cache", "%s lists all namespaces with the error %v", r.name, err)
			}
			cached = append(cached, states...)
			if s.OnDemand && kind == inputs {
				s.locked(func() { s.fetchedAtRest += len(states) })
			}
		}

		s.checkParts(v, r)
		status := r.controller.status()
		s.locked(func() {
			s.checkCache(v, r.name, cached)
			s.checkFigures(v, "status", r.name, status, held[r.name])
		})
	}

	if total != s.Shards {
		v.add("Lease without a live holder", "the holders are %v", held)
	}

	// Gathering metrics takes much CPU, so it waits until all else is right.
	if !s.Metrics || len(v) > 0 {
		return
	}
	for _, r := range s.live {
		metrics, err := r.controller.metrics()
		if err != nil {
			v.add("wrong metrics", "%s: %v", r.name, err)
		}
		s.locked(func() { s.checkFigures(v, "metrics", r.name, metrics, held[r.name]) })
	}
}

// outage leaves one replica healthy for good, or makes the server slow. Work must go on.
func (s *scenario) outage() {
	const neverSynced = "never synced"
	fault, kind := pick(s.random, refused, silent, forbidden, killed, neverSynced, slow),
		pick(s.random, s.kinds()...)
	// A replica works without an optional kind, and so would keep its Leases.
	if s.Optional && kind == inputs {
		kind = parents
	}

	if fault == neverSynced {
		s.stopAll()
		l := newLink()
		l.inject(forbidden, kind, forever)
		s.recordFault(watchFault, forever, "%s of the next replica are forbidden", kind)
		s.join(l)
		time.Sleep(20 * time.Second)
	}

	// The newest replica is the one that stays healthy.
	if len(s.live) == 1 {
		s.join(newLink())
	}
	for _, r := range slices.Clone(s.live[:len(s.live)-1]) {
		switch fault {
		case refused, silent, slow:
			s.inject(r, fault, "", forever)
		case forbidden:
			s.inject(r, fault, kind, forever)
		case killed:
			s.end(r, (*replica).kill)
		}
	}
	if fault == slow {
		s.inject(s.live[len(s.live)-1], slow, "", forever)
		time.Sleep(20 * time.Second) // longer than a Lease
	}

	s.edit(id{parents, namespaces[0], s.drawName()}, touch)
	s.editAll(func(o state) bool { return !isManaged(o) }, flip)
	s.eventually(func(v violations) {
		found := violations{}
		s.locked(func() { s.checkFinalStates(found) })
		for _, example := range found {
			v.add("work stopped ("+fault+")", "%s", example)
		}
	})
}
