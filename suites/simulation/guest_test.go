package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// guestKind is a kind that only guests watch.
const guestKind = "pods"

// guest is a further controller on the informers of a replica. It comes and goes on its own, and may outlive
// the controller of its host.
type guest struct {
	*history
	name   string
	host   *replica
	cancel func()
	done   chan struct{} // closed when Run has returned

	// history.mu guards these fields.
	seen    map[id]state // by the last reconciles; only the id without a living object
	leaving bool
}

func (s *scenario) addGuest() {
	ctx, cancel := context.WithCancel(context.Background())
	g := &guest{history: s.history, name: fmt.Sprint("guest", len(s.guests)+1), host: pick(s.random, s.live...),
		cancel: cancel, done: make(chan struct{}), seen: map[id]state{}}
	s.guests = append(s.guests, g)
	s.locked(func() { s.logf("%s comes to %s", g.name, g.host.name) })
	go func() {
		defer close(g.done)
		err := newGuestController(g).Run(ctx)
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

func (g *guest) reconcile(parent state) { g.locked(func() { g.seen[parent.id] = parent }) }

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
		if !hosts[r] && r.link.countOpen(guestKind) > 0 {
			v.add("guest leaves something behind", "a watch of %s", r.name)
		}
	}
}

func (g *guest) checkSeen(v violations) {
	if g.host.dead {
		return
	}
	for _, i := range g.ids {
		want, got := g.newest(i), g.seen[i]
		switch {
		case i.kind != parents:
		case g.selects(want) && got != want, !g.selects(want) && got.exists():
			v.add("guest misses a change", "%s has seen %v; the server has %v", g.name, got, want)
		}
	}
}
