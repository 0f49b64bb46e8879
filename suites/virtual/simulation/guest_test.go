package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// guestKind is a kind that only guests watch.
const guestKind = "pods"

// guest is a further controller on the informers and the Elector of a replica.
// It comes and goes on its own. Without an Elector it may outlive the
// controller of its host. With one it would keep Leases, so both stop together.
type guest struct {
	*history
	name   string
	host   *replica
	cancel func()
	done   chan struct{} // closed when Run has returned

	// history.mu guards the fields below.

	// seen has the last successful reconcile of each key. Without a living object,
	// its parent has only the id.
	seen    map[id]*reconcile
	running map[id]bool
	leaving bool
}

func (s *scenario) addGuest() {
	ctx, cancel := context.WithCancel(context.Background())
	g := &guest{
		history: s.history,
		name:    fmt.Sprint("guest", len(s.guests)+1),
		host:    pick(s.random, s.live...),
		cancel:  cancel,
		done:    make(chan struct{}),
		seen:    map[id]*reconcile{},
		running: map[id]bool{},
	}
	s.locked(func() {
		s.guests = append(s.guests, g)
		s.logf("%s comes to %s", g.name, g.host.name)
	})

	go func() {
		defer close(g.done)
		err := newGuestController(g).Run(ctx)
		if isLeaseLost(err) {
			g.host.exit(err)
			return
		}
		g.locked(func() {
			if !g.leaving {
				g.violations.add("wrong result of Run", "%s returned %v without a stop", g.name, err)
			}
		})
	}()
}

// removeGuest lets a guest leave. It may be one that has just come.
func (s *scenario) removeGuest() {
	staying := slices.DeleteFunc(slices.Clone(s.guests), (*guest).hasLeft)
	if len(staying) == 0 {
		s.addGuest()
		staying = s.guests[len(s.guests)-1:]
		time.Sleep(pick(s.random, 0, time.Second))
	}
	pick(s.random, staying...).leave()
}

// stopGuests begins the end of the guests that share the Elector of the replica.
func (r *replica) stopGuests() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.guests {
		if g.host == r && r.Shards > 0 {
			g.leaving = true
			g.cancel()
		}
	}
}

func (g *guest) leave() {
	g.locked(func() {
		g.logf("%s leaves", g.name)
		g.leaving = true
	})
	g.cancel()

	select {
	case <-g.done:
	case <-time.After(patience):
		g.locked(func() { g.violations.add("Run does not return", "%s", g.name) })
	}
}

func (g *guest) hasLeft() bool {
	select {
	case <-g.done:
		return true
	default:
		return false
	}
}

// guestReconcileTime is how long a reconcile of a guest takes.
const guestReconcileTime = 50 * time.Millisecond

func (g *guest) reconcile(ctx context.Context, parent state) error {
	call := &reconcile{replica: g.host.name, parent: parent, presence: "for " + g.name}
	g.locked(func() {
		call.at = g.now()
		call.term = g.termOf(parent.id)
		g.running[parent.id] = true
		g.checkRightToWork(call)
		if !g.host.dead {
			g.checkInScope(call)
		}
	})

	err := sleep(ctx, guestReconcileTime)

	g.locked(func() {
		delete(g.running, parent.id)
		if err == nil {
			g.checkRightToWork(call)
			g.seen[parent.id] = call
		}
	})
	return err
}

func (g *guest) needsLease() bool { return g.Shards > 0 && !g.EveryReplica }

// checkRightToWork checks that the host has the Lease, and that no guest of another replica works on the key.
func (g *guest) checkRightToWork(call *reconcile) {
	if !g.needsLease() || g.host.dead {
		return
	}

	g.checkLease(call)
	for _, other := range g.guests {
		elsewhere := other.host != g.host && !other.host.dead
		if elsewhere && other.running[call.parent.id] {
			g.violations.add("two reconciles at once", "%v; and %s", call, other.name)
		}
	}
}

// noteIndexCall runs inside a write to a store. It must not wait for history.mu there.
func (g *guest) noteIndexCall() {
	if g.hasLeft() {
		go g.locked(func() { g.violations.add("guest leaves something behind", "the index of %s", g.name) })
	}
}

// checkGuests checks at rest that each guest has seen all changes, or has left nothing behind.
func (s *scenario) checkGuests(v violations) {
	hosts := map[*replica]bool{}
	for _, g := range s.guests {
		if !g.hasLeft() {
			hosts[g.host] = true
			s.locked(func() { g.checkSeen(v) })
		} else if slices.Contains(g.host.controller.handlerNames(), g.name) {
			v.add("guest leaves something behind", "a handler of %s", g.name)
		}
	}

	for _, r := range s.all {
		if !hosts[r] && len(r.link.streams(guestKind)) > 0 {
			v.add("guest leaves something behind", "a watch of %s", r.name)
		}
	}
}

func (g *guest) checkSeen(v violations) {
	if g.host.dead {
		return
	}

	for _, i := range g.ids {
		holder := g.termOf(i).holder
		elsewhere := g.needsLease() && holder != g.host.name
		if i.kind != parents || elsewhere || !g.inScope(i.namespace) {
			continue
		}

		var got state
		// A new term is not told of earlier deletions.
		sameTerm := true
		if last := g.seen[i]; last != nil {
			got = last.parent
			sameTerm = (!g.needsLease() || g.lasts(last.term)) && !g.mayHaveLeft(i.namespace, last.at)
		}

		switch want := g.newest(i); {
		case g.selects(want) && got != want, !g.selects(want) && got.exists() && sameTerm:
			v.add("guest misses a change", "%s has seen %v; the server has %v", g.name, got, want)
		}
	}
}
