package reflector

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/watch"
)

// discardSink is a Sink that keeps nothing.
type discardSink struct{}

func (discardSink) Begin(bool)                               {}
func (discardSink) Put(*wire.Object) bool                    { return false }
func (discardSink) Commit(wire.Version, bool)                {}
func (discardSink) Apply(watch.EventType, *wire.Object) bool { return true }
func (discardSink) Advance(wire.Version)                     {}
func (discardSink) Flush()                                   {}

func TestRefresh_returnsAfterAListWithAnUnreadableObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unreadable := watchtest.Step{Err: &watcherr.Error{Type: watcherr.BadObject}}
		list := watchtest.Watch(watchtest.Added("a@1"), unreadable, watchtest.InitialEnd("5"))
		r := New(watchtest.New(list, list), discardSink{}, Options{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go r.Run(ctx)

		if err := r.Refresh(ctx); err != nil {
			t.Fatal(err)
		}
	})
}

// If each call began a new list, frequent calls would never get a complete one.
func TestRefresh_doesNotInterruptTheListOfAnEarlierCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const listTime = 4 * time.Second
		list := watchtest.Stream("9", []string{"a@1"})
		list.Steps[0].Wait = listTime
		r, _ := startLarge(t, list, list)
		time.Sleep(time.Minute)

		start := time.Now()
		wantRefresh := func(after time.Duration) {
			if err := r.Refresh(t.Context()); err != nil || time.Since(start) != after {
				t.Errorf("Refresh returned %v after %v; want nil after %v", err, time.Since(start), after)
			}
		}

		// The second call needs a list that begins after it, so it waits for both.
		var first sync.WaitGroup
		first.Go(func() { wantRefresh(listTime) })
		time.Sleep(listTime / 2)
		wantRefresh(2 * listTime)
		first.Wait()
	})
}

// startLarge runs a reflector whose first list takes a second, and is too large
// to be preferred to a proof.
func startLarge(t *testing.T, answers ...watchtest.Answer) (*Reflector, *watchtest.Source) {
	return startLargeWith(t, discardSink{}, answers...)
}

func startLargeWith(
	t *testing.T, sink Sink, answers ...watchtest.Answer,
) (*Reflector, *watchtest.Source) {
	items := slices.Repeat([]string{"a@1"}, maxSmallList/watchtest.Object("a@1").Size()+1)
	list := watchtest.Stream("5", items)
	list.Steps[0].Wait = time.Second

	source := watchtest.New(append([]watchtest.Answer{list}, answers...)...)
	r := New(source, sink, Options{})
	go r.Run(t.Context())
	return r, source
}

// bookmarkWatch is a watch whose bookmark comes after a second.
func bookmarkWatch(version string) watchtest.Answer {
	bookmark := watchtest.Bookmark(version)
	bookmark.Wait = time.Second
	return watchtest.Watch(bookmark)
}

func wantCatchUp(t *testing.T, r *Reflector, after time.Duration) {
	t.Helper()
	start := time.Now()
	if err := r.CatchUp(t.Context()); err != nil || time.Since(start) != after {
		t.Errorf("CatchUp returned %v after %v; want nil after %v", err, time.Since(start), after)
	}
}

func wantRequests(t *testing.T, source *watchtest.Source, want ...string) {
	t.Helper()
	synctest.Wait()
	if got := source.Requests(); !slices.Equal(got, want) {
		t.Errorf("requests:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

const (
	streamRequest  = `watch rv="" initial`
	versionRequest = `list rv="" limit=1`
)

func TestCatchUp_isServedByAFirstListThatBeginsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := watchtest.New(watchtest.Stream("5", nil))
		r := New(source, discardSink{}, Options{})
		time.AfterFunc(time.Second, func() { _ = r.Run(t.Context()) })
		wantCatchUp(t, r, time.Second)
		wantRequests(t, source, streamRequest)
	})
}

func TestCatchUp_neitherInterruptsNorTrustsAListThatBeganEarlier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, source := startLarge(t, watchtest.List("9"), bookmarkWatch("9"))
		synctest.Wait()

		// The first list takes a second, and the proof after it another.
		wantCatchUp(t, r, 2*time.Second)
		wantRequests(t, source, streamRequest, versionRequest, `watch rv="5"`, `watch rv="9"`)
	})
}

func TestCatchUp_sharesTheNextProofWithOtherCallsDuringAProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, source := startLarge(t,
			watchtest.List("9"), bookmarkWatch("9"), watchtest.Watch(),
			watchtest.List("12"), bookmarkWatch("12"))
		time.Sleep(time.Minute)

		// A proof takes a second. Two calls come halfway through the first one, so
		// they wait for its rest and then for a second proof.
		go wantCatchUp(t, r, time.Second)
		time.Sleep(time.Second / 2)
		go wantCatchUp(t, r, 3*time.Second/2)
		wantCatchUp(t, r, 3*time.Second/2)
		wantRequests(t, source, streamRequest,
			versionRequest, `watch rv="5"`, `watch rv="9"`,
			versionRequest, `watch rv="9"`, `watch rv="12"`)
	})
}

func TestCatchUp_waitsForAListIfNoBookmarkComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, source := startLarge(t, watchtest.List("9"), watchtest.Watch(), watchtest.Stream("9", nil))
		time.Sleep(time.Minute)
		wantCatchUp(t, r, proofIdle)
		wantRequests(t, source, streamRequest, versionRequest, `watch rv="5"`, streamRequest)
	})
}

// listCheckingSink fails the test if it gets an item outside of a list.
type listCheckingSink struct {
	discardSink
	t         *testing.T
	isListing bool
}

func (s *listCheckingSink) Begin(bool)                { s.isListing = true }
func (s *listCheckingSink) Commit(wire.Version, bool) { s.isListing = false }

func (s *listCheckingSink) Put(object *wire.Object) bool {
	if !s.isListing {
		s.t.Errorf("Put(%s) was called outside of a list", watchtest.Text(object))
	}
	return false
}

// An event that does not raise the version ends the proof, and a streaming list
// begins in the same step. The event does not belong to that list.
func TestCatchUp_takesAnOldEventForNoItemOfTheNextList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, source := startLargeWith(t, &listCheckingSink{t: t},
			watchtest.List("9"), watchtest.Watch(watchtest.Added("b@3")), watchtest.Stream("9", nil))
		time.Sleep(time.Minute)
		wantCatchUp(t, r, 0)
		wantRequests(t, source, streamRequest, versionRequest, `watch rv="5"`, streamRequest)
	})
}

func TestCatchUp_failsWhenRunEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(watchtest.New(watchtest.Stream("5", nil)), discardSink{}, Options{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go r.Run(ctx)
		synctest.Wait()

		if err := r.CatchUp(t.Context()); !errors.Is(err, ErrStopped) {
			t.Errorf("got %v; want ErrStopped", err)
		}
	})
}
