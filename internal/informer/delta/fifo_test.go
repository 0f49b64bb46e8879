package delta

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func TestPop_blocksUntilSomethingIsPushed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(0)
		got := make(chan string)
		go func() {
			event, err := q.Pop(t.Context())
			if err != nil {
				t.Error(err)
			}
			got <- describe(event)
		}()
		synctest.Wait()

		q.Push(change("- > a@1"))
		q.Wake()
		if text := <-got; text != "ADDED - > a@1" {
			t.Errorf("popped %s", text)
		}
	})
}

func TestPush_doesNotWakeTheReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(0)
		popped := make(chan string, 1)
		pop := func() {
			event, err := q.Pop(t.Context())
			if err != nil {
				t.Error(err)
			}
			popped <- describe(event)
		}
		go pop()
		synctest.Wait()

		q.Wake() // has no effect on an empty queue
		q.Push(change("- > a@1"))
		q.Push(change("- > b@2"))
		synctest.Wait()
		if len(popped) != 0 {
			t.Error("woken by Push")
		}

		q.Wake()
		if text := <-popped; text != "ADDED - > a@1" {
			t.Errorf("popped %s", text)
		}

		pop() // does not sleep
		if text := <-popped; text != "ADDED - > b@2" {
			t.Errorf("popped %s", text)
		}
	})
}

func TestPop_endsWithItsContext(t *testing.T) {
	q := New(0)
	q.Push(change("- > a@1"))
	cause := errors.New("enough")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	if _, err := q.Pop(ctx); !errors.Is(err, cause) {
		t.Errorf("Pop = %v; want the context's cause even with events waiting", err)
	}
}

func TestClose_dropsEventsAndWakesTheReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(0)
		done := make(chan error)
		go func() {
			_, err := q.Pop(t.Context())
			done <- err
		}()
		synctest.Wait()

		q.Close()
		q.Close()
		if err := <-done; !errors.Is(err, ErrClosed) {
			t.Errorf("Pop = %v; want ErrClosed", err)
		}

		// Events are dropped whether they come before or after Close.
		q = New(0)
		q.Push(change("- > b@1"))
		q.Close()
		q.Push(change("- > a@1"))
		q.Mark(nil)
		if n := q.Len(); n != 0 {
			t.Errorf("a closed queue holds %d", n)
		}
	})
}
