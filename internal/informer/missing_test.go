package informer

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/watchtest"
)

// gone answers n requests with 404.
func gone(n int) []watchtest.Answer {
	var answers []watchtest.Answer
	for range n {
		answers = append(answers, watchtest.Refuse(watcherr.NotFound))
	}
	return answers
}

// script joins the parts of a script.
func script(parts ...[]watchtest.Answer) []watchtest.Answer {
	var all []watchtest.Answer
	for _, part := range parts {
		all = append(all, part...)
	}
	return all
}

// before is the part of a script before the kind is deleted: a streaming list
// whose watch then breaks.
func before() []watchtest.Answer {
	return []watchtest.Answer{
		watchtest.Stream("100", []string{"x@90", "y@95"}, watchtest.Bookmark("110")).
			ThenEnd(errors.New("reset")),
	}
}

// TestCase13_MissingKindCostsFewRequestsAndComesBack has a kind that comes back after an hour with lower
// versions.
func TestCase13_MissingKindCostsFewRequestsAndComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(script(before(), gone(200))...)
		var states []string
		i := New(source, Options{Reflector: reflector.Options{OnStatus: func(s reflector.Status) {
			states = append(states, s.Phase.String())
		}}})
		var l recorder
		handle(t, i, l.handle, HandlerOptions{MaxPending: 10})
		run(t, i)
		synctest.Sleep(10 * time.Second)

		// The backoff grows to about 30 s, which makes about 120 requests in an
		// hour.
		states = nil
		asked := len(source.Requests())
		synctest.Sleep(time.Hour)
		if n := len(source.Requests()) - asked; n > 135 {
			t.Errorf("%d requests in an hour", n)
		}
		if len(states) != 0 {
			t.Errorf("states %q while the kind is missing; want none", states)
		}

		s := i.Status().Reflector
		if s.Phase != reflector.PhaseWaiting || s.Reason == nil ||
			s.Reason.Type != watcherr.NotFound || !s.Retry.After(time.Now()) {
			t.Errorf("status %+v; want waiting for a kind that is not found", s)
		}
		expect(t, "store", content(i.Store()), []string{"x@90", "y@95"})

		// The kind comes back, with another x and without y.
		l.take()
		source.Then(watchtest.List("7", "x/new@5"), watchtest.Watch(watchtest.Modified("x/new@8")))
		synctest.Sleep(time.Until(s.Retry) + time.Minute)
		expect(t, "events", l.take(), []string{
			"DELETED y@95 > - relist final state unknown",
			"DELETED x@90 > - relist final state unknown",
			"ADDED - > x/new@5 relist",
			"MODIFIED x/new@5 > x/new@8 watch",
		})
		if s := i.Status().Reflector; s.Reason != nil ||
			s.Phase != reflector.PhaseWatching || s.ResourceVersion != "8" {
			t.Errorf("status %+v; want no failure", s)
		}
	})
}

func TestCase13_InformerWaitsForAKindThatNeverExisted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := New(watchtest.New(script(
			gone(5), []watchtest.Answer{watchtest.List("7", "x@5"), watchtest.Watch()},
		)...), Options{})
		run(t, i)

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		err := i.WaitSync(ctx)
		if known, ok := errors.AsType[*watcherr.Error](err); !ok || known.Type != watcherr.NotFound {
			t.Errorf("WaitSync = %v; want NotFound", err)
		}

		if err := i.WaitSync(t.Context()); err != nil {
			t.Fatal(err)
		}
		expect(t, "store", content(i.Store()), []string{"x@5"})
	})
}

func TestOptionalKind_appearsWithInitialEventsAndMissedChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(gone(100)...)
		i := New(source, Options{Optional: true})
		var events recorder
		var calls atomic.Int32
		handle(t, i, events.handle, HandlerOptions{OnMissedChanges: func() { calls.Add(1) }})
		run(t, i)
		time.Sleep(10 * time.Second)

		source.Then(watchtest.List("7", "x@5"), watchtest.Watch())
		time.Sleep(2 * time.Minute)
		expect(t, "events", events.take(), []string{"ADDED - > x@5 initial"})
		if n := calls.Load(); n != 1 {
			t.Errorf("%d calls of OnMissedChanges; want one", n)
		}
	})
}

func TestOptionalKind_dropsOwnWritesWhenItDisappears(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expired := watchtest.Error(watcherr.Expired)
		expired.Wait = time.Second
		first := []watchtest.Answer{watchtest.Stream("10", nil, expired)}
		i := New(watchtest.New(script(first, gone(100))...), Options{Optional: true})
		run(t, i)
		synctest.Wait()

		// The kind disappears after a second, before the watch has delivered these
		// writes.
		i.Assume(watchtest.Object("a@11"))
		i.AddPendingWrite(PendingWrite{Key: watchtest.Key("b")})
		time.Sleep(WaitLimit - time.Second)
		if s := i.Status(); s.Assumed != 0 || s.PendingWrites != 0 {
			t.Errorf("%d assumed and %d pending writes; want none", s.Assumed, s.PendingWrites)
		}
	})
}
