package informer

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/watchtest"
)

// at delays a step until a channel is closed.
func at(s watchtest.Step, when <-chan struct{}) watchtest.Step {
	s.When = when
	return s
}

func TestHandlers_allGetTheSameEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		more := make(chan struct{})
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1", "b/1@2"},
			at(watchtest.Modified("a@6"), more),
			watchtest.Added("b/2@7"),
			watchtest.Added("c@8"),
			watchtest.Deleted("c@9"),
		)), Options{})
		recorders := make([]recorder, 2)
		var registrations []*Handler
		for n, o := range []HandlerOptions{{}, {MaxPending: 100}} {
			registrations = append(registrations, handle(t, i, recorders[n].handle, o))
		}
		run(t, i)

		for _, r := range registrations {
			if err := r.WaitSync(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		initial := []string{"ADDED - > a@1 initial", "ADDED - > b/1@2 initial"}
		for n := range recorders {
			expect(t, fmt.Sprintf("initial events of handler %d", n), recorders[n].take(), initial)
		}

		close(more)
		synctest.Wait()
		for n := range recorders {
			expect(t, fmt.Sprintf("events of handler %d", n), recorders[n].take(), []string{
				"MODIFIED a@1 > a@6 watch",
				"DELETED b/1@2 > - watch final state unknown",
				"ADDED - > b/2@7 watch",
				"ADDED - > c@8 watch",
				"DELETED c@9 > - watch",
			})
		}
	})
}

// TestHandlers_convergeWhileOthersAreAddedAndClosed has handlers that are
// registered, closed and panic at random, and a server that fails at random.
func TestHandlers_convergeWhileOthersAreAddedAndClosed(t *testing.T) {
	randtest.Run(t, 1, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			server := watchtest.NewServer(rand.New(rand.NewPCG(seed, 2)))
			server.SetFaults(60)
			i := New(server, Options{Reflector: reflector.Options{MaxBackoff: 2 * time.Second}})
			c := crew{t: t, rng: rng, informer: i}
			c.join()
			run(t, i)

			for range 10_000 {
				server.Mutate(30)
				c.act()
				if rng.IntN(3) == 0 {
					time.Sleep(time.Duration(rng.IntN(500)) * time.Millisecond)
				}
			}

			// Give the informer and its handlers ample time to catch up without
			// faults.
			server.SetFaults(0)
			time.Sleep(time.Hour)
			c.check(server.Content())
			t.Logf("%d handlers, %d of them closed, %d failures",
				c.joined, c.joined-len(c.members), c.failures)
		})
	})
}

// crew is a set of handlers. Its method act registers and closes them at
// random.
type crew struct {
	t        *testing.T
	rng      *rand.Rand
	informer *Informer
	members  []*member
	joined   int
	failures int
}

// member is one handler of a crew. Those of kind 1 panic now and then, those of
// kind 3 are slow, and the others only check their events.
type member struct {
	fold   fold
	kind   int
	rng    *rand.Rand // used in the reader's goroutine
	calls  uint64
	failed uint64
	closed bool
	r      *Handler
}

func (c *crew) act() {
	switch n := c.rng.IntN(100); {
	case n < 3 && len(c.members) < 12:
		c.join()
	case n < 5 && len(c.members) > 0:
		n := c.rng.IntN(len(c.members))
		gone := c.members[n]
		c.members = slices.Delete(c.members, n, n+1)
		gone.r.Close()
		<-gone.r.Done()
		gone.closed = true
		c.failures += int(gone.failed)
	}
}

func (c *crew) join() {
	c.joined++
	k := &member{fold: fold{t: c.t}, kind: c.joined % 4, rng: rand.New(rand.NewPCG(c.rng.Uint64(), 0))}
	if k.kind == 3 {
		k.fold.pause = 50 * time.Millisecond // lets events wait
	}
	k.r = handle(c.t, c.informer, k.handle, HandlerOptions{})
	c.members = append(c.members, k)
}

func (k *member) handle(e Event) {
	if k.closed {
		k.fold.t.Error("a call after Close")
	}

	k.calls++
	k.fold.handle(e)

	if k.kind != 1 || k.rng.IntN(20) > 0 {
		return
	}
	k.failed++
	panic("one in twenty")
}

func (c *crew) check(want []string) {
	c.t.Helper()
	for n, k := range c.members {
		expect(c.t, fmt.Sprintf("fold of handler %d", n), k.fold.content(), want)
		s := k.r.Status()
		if !s.Synced || s.Pending != 0 || s.Delivered != k.calls || s.Panics != k.failed {
			c.t.Errorf("status %+v; want synced, nothing pending, %d delivered, %d panics",
				s, k.calls, k.failed)
		}
		c.failures += int(k.failed)
	}
}

func TestHandle_givesALateHandlerTheStoredObjectsThenEveryChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		more := make(chan struct{})
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2"},
			watchtest.Modified("a@6"),
			at(watchtest.Modified("a@7"), more),
			watchtest.Deleted("b@8"),
		)), Options{})
		run(t, i)
		synctest.Wait()

		block := make(chan struct{})
		var late recorder
		r := handle(t, i, func(e Event) { <-block; late.handle(e) }, HandlerOptions{})

		close(more) // the changes wait for the first call
		synctest.Wait()
		if r.Status().Synced {
			t.Error("synced before the first call has returned")
		}

		close(block)
		if err := r.WaitSync(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()

		// The initial events come in no particular order.
		got := late.take()
		slices.Sort(got[:2])
		expect(t, "late", got, []string{
			"ADDED - > a@6 initial",
			"ADDED - > b@2 initial",
			"MODIFIED a@6 > a@7 watch",
			"DELETED b@8 > - watch",
		})
		if s := r.Status(); s.Pending != 0 || s.Delivered != 4 {
			t.Errorf("status %+v; want nothing pending, 4 delivered", s)
		}
	})
}

// TestRegistration_isNotSyncedBeforeTheStore registers a handler before the store is synced.
func TestRegistration_isNotSyncedBeforeTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		end := make(chan struct{})
		source := watchtest.New(watchtest.Watch(watchtest.Added("a@3"), at(watchtest.InitialEnd("10"), end)))
		i := New(source, Options{})
		handle(t, i, func(Event) {}, HandlerOptions{})
		run(t, i)
		synctest.Wait()

		var l recorder
		r := handle(t, i, l.handle, HandlerOptions{})
		synctest.Wait()
		expect(t, "events", l.take(), nil)
		if r.Status().Synced {
			t.Error("synced before the store")
		}

		close(end)
		if err := r.WaitSync(t.Context()); err != nil {
			t.Error(err)
		}
		expect(t, "events", l.take(), []string{"ADDED - > a@3 initial"})
	})
}

// TestHandlers_areNotAffectedByThePanicOfAnother has panics during the initial events and later.
func TestHandlers_areNotAffectedByThePanicOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		more := make(chan struct{})
		var reported []string
		i := New(
			watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2"},
				at(watchtest.Added("c@6"), more), watchtest.Added("d@7"))),
			Options{OnPanic: func(p *PanicError) {
				reported = append(reported, fmt.Sprintf("%s %s %v", p.Handler, p.Event.Key.Name, p.Value))
			}},
		)
		run(t, i)
		synctest.Wait()

		for _, name := range []string{"panics", "works"} {
			var l recorder
			r := handle(t, i, func(e Event) {
				l.handle(e)
				if name == "panics" {
					panic("no")
				}
			}, HandlerOptions{Name: name})

			// This check runs at the end of the test, when all events have been
			// handled.
			defer func() {
				got := l.take()
				slices.Sort(got)
				expect(t, name, got, []string{
					"ADDED - > a@1 initial",
					"ADDED - > b@2 initial",
					"ADDED - > c@6 watch",
					"ADDED - > d@7 watch",
				})
				if s := r.Status(); (s.Panics == 4) != (name == "panics") || s.Delivered != 4 || !s.Synced {
					t.Errorf("%s: %+v", name, s)
				}
			}()
		}

		synctest.Wait()
		close(more)
		synctest.Wait()
		slices.Sort(reported)
		expect(t, "reported", reported, []string{"panics a no", "panics b no", "panics c no", "panics d no"})
	})
}

func TestClose_endsAHandlerThatThenCallsGoexit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(watchtest.Stream("5", []string{"a@1", "b@2"})), Options{})
		block := make(chan struct{})
		calls := 0
		r := handle(t, i, func(Event) { calls++; <-block; runtime.Goexit() }, HandlerOptions{})
		run(t, i)
		synctest.Wait()

		r.Close()
		close(block)
		<-r.Done()
		synctest.Wait()
		if calls != 1 {
			t.Errorf("%d calls; want none after Close", calls)
		}
	})
}
