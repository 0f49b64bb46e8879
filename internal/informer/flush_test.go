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
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/testing/watchtest"
)

// stuck is a source that answers only the first requests. Later ones block
// until their context ends.
type stuck struct {
	protocol.Source
	answers atomic.Int32 // number of remaining answers
}

func (s *stuck) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	if err := s.open(ctx); err != nil {
		return nil, err
	}
	return s.Source.List(ctx, o)
}

func (s *stuck) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	if err := s.open(ctx); err != nil {
		return nil, err
	}
	return s.Source.Watch(ctx, o)
}

func (s *stuck) open(ctx context.Context) error {
	if s.answers.Add(-1) >= 0 {
		return nil
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

// later delays a step until the handlers have handled all earlier events.
func later(step watchtest.Step) watchtest.Step {
	step.Wait = time.Second
	return step
}

// TestHandlers_getTheirEventsBeforeTheNextRequest checks that handlers do not wait for the answer
// to the next request.
func TestHandlers_getTheirEventsBeforeTheNextRequest(t *testing.T) {
	initial, b, expires := watchtest.List("5", "a@5"),
		later(watchtest.Added("b@6")),
		later(watchtest.Error(watcherr.Expired))
	for name, test := range map[string]struct {
		answers []watchtest.Answer
		want    string // the last event
	}{
		"a watch that expires": {
			[]watchtest.Answer{initial, watchtest.Watch(b, watchtest.Error(watcherr.Expired))},
			"ADDED - > b@6 watch",
		},
		"a watch that breaks off": {
			[]watchtest.Answer{initial, watchtest.Watch(b, watchtest.Step{Err: errors.New("broken")})},
			"ADDED - > b@6 watch",
		},
		"a list that shows a deletion": {
			[]watchtest.Answer{initial, watchtest.Watch(expires), watchtest.List("9")},
			"DELETED a@5 > - relist final state unknown",
		},
		"a list of which one item cannot be read": {
			[]watchtest.Answer{
				initial,
				watchtest.Watch(expires),
				{
					Meta:  watchtest.List("9").Meta,
					Steps: []watchtest.Step{b, {Err: &watcherr.Error{Type: watcherr.BadObject}}},
				},
			},
			"ADDED - > b@6 relist",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := &stuck{Source: watchtest.New(test.answers...)}
				source.answers.Store(int32(len(test.answers)))
				i := New(source, Options{Reflector: reflector.Options{NoStreaming: true}})
				var events recorder
				handle(t, i, events.handle, HandlerOptions{})
				run(t, i)

				time.Sleep(time.Minute)
				if got := events.take(); len(got) == 0 || got[len(got)-1] != test.want {
					t.Errorf("events %q; want %q at the end", got, test.want)
				}
			})
		})
	}
}

// TestHandlers_getTheirEventsBeforeACallback checks that handlers do not wait for a callback such as
// OnStatus. The callback may wait for a handler.
func TestHandlers_getTheirEventsBeforeACallback(t *testing.T) {
	bad := watchtest.Step{Err: &watcherr.Error{Type: watcherr.BadObject}}
	for name, last := range map[string]watchtest.Step{
		"of a malformed object":   bad,
		"of an error":             watchtest.Error(watcherr.Forbidden),
		"of a version going back": watchtest.Bookmark("3"),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var events recorder
				var before []string
				// look blocks the first callback for a second, and then records the
				// events that the handler has got so far.
				look := func() {
					if before == nil {
						time.Sleep(time.Second)
						before = append([]string{}, events.take()...)
					}
				}

				source := watchtest.New(
					watchtest.List("5", "a@5"),
					watchtest.Watch(later(watchtest.Added("b@6")), last),
				)
				i := New(source, Options{Reflector: reflector.Options{
					NoStreaming: true,
					OnBadObject: func(*watcherr.Error) { look() },
					OnStatus: func(s reflector.Status) {
						if s.Reason != nil {
							look()
						}
					},
				}})
				handle(t, i, events.handle, HandlerOptions{})
				run(t, i)

				synctest.Sleep(time.Minute)
				expect(t, "events before the callback returned", before, []string{
					"ADDED - > a@5 initial", "ADDED - > b@6 watch",
				})
			})
		})
	}
}
