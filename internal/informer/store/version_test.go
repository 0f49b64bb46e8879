package store

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/gocampus/hark/internal/informer/wire"
)

func TestWaitVersion_wakesWhenTheVersionIsReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := New(Options{})
		w.Advance(wire.ParseVersion("5"))
		if err := s.WaitVersion(t.Context(), "5"); err != nil {
			t.Fatalf("a version that was reached: %v", err)
		}
		woken := make(chan error, 2)
		for _, version := range []string{"8", "100"} {
			go func() { woken <- s.WaitVersion(t.Context(), version) }()
		}
		synctest.Wait()
		w.Advance(wire.ParseVersion("7"))
		synctest.Wait()
		if len(woken) != 0 {
			t.Fatal("woken before the version was reached")
		}
		w.Advance(wire.ParseVersion("8"))
		synctest.Wait()
		if len(woken) != 1 || <-woken != nil {
			t.Fatal("want only the first waiter to wake")
		}
		w.Advance(wire.ParseVersion("1000"))
		if err := <-woken; err != nil {
			t.Fatal(err)
		}
	})
}

func TestWaitVersion_endsWithItsContext(t *testing.T) {
	s, w := New(Options{})
	cause := errors.New("enough")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	if err := s.WaitVersion(ctx, "8"); !errors.Is(err, cause) {
		t.Errorf("WaitVersion = %v; want the context's cause", err)
	}
	if n := len(s.waiting); n != 0 {
		t.Errorf("%d waiters are left behind", n)
	}
	w.Advance(wire.ParseVersion("9"))
}

func TestWaitVersion_rejectsAnOpaqueVersion(t *testing.T) {
	s, _ := New(Options{})
	if err := s.WaitVersion(t.Context(), "abc"); err == nil {
		t.Error("WaitVersion(abc) = nil; want an error at once")
	}
}
