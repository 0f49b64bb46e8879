package reflector

// These tests cover the places where the loop, rather than the machine, depends on
// Options.LikeClientGo. Scenario files cannot reach them.

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/watchtest"
)

// slowSource delays its answers, as a rate limiter does.
type slowSource struct {
	*watchtest.Source
	listDelay, watchDelay time.Duration
}

func (s slowSource) List(ctx context.Context, o protocol.ListOptions) (protocol.ListStream, error) {
	if err := sleep.For(ctx, s.listDelay); err != nil {
		return nil, err
	}
	return s.Source.List(ctx, o)
}

func (s slowSource) Watch(ctx context.Context, o protocol.WatchOptions) (protocol.Stream, error) {
	if err := sleep.For(ctx, s.watchDelay); err != nil {
		return nil, err
	}
	return s.Source.Watch(ctx, o)
}

func inBothModes(t *testing.T, test func(*testing.T, Options)) {
	for _, likeClientGo := range []bool{false, true} {
		t.Run(fmt.Sprint("LikeClientGo=", likeClientGo), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, Options{LikeClientGo: likeClientGo, NoStreaming: true}) })
		})
	}
}

// statusAfter runs a reflector, and returns its status after some time.
func statusAfter(t *testing.T, d time.Duration, source protocol.Source, o Options) Status {
	r := New(source, discardSink{}, o)
	go r.Run(t.Context())
	synctest.Sleep(d)
	return r.Status()
}

// The source of a drop-in has no timeout of its own, so nothing else would show
// that its list hangs.
func TestRun_waitsForTheResponseToAList(t *testing.T) {
	inBothModes(t, func(t *testing.T, o Options) {
		s := statusAfter(t, 20*time.Minute, slowSource{Source: watchtest.New(), listDelay: time.Hour}, o)
		if isReported := s.Reason == ErrListStalled; isReported != o.LikeClientGo || s.Counts.Timeouts > 0 {
			t.Errorf("the reason is %v, after %d timeouts", s.Reason, s.Counts.Timeouts)
		}
	})
}

// The time of a drop-in's list includes the user's callbacks.
func TestRun_waitsForTheItemsOfAListOnlyInADropIn(t *testing.T) {
	inBothModes(t, func(t *testing.T, o Options) {
		s := statusAfter(t, 20*time.Minute, watchtest.New(), o)
		if hasWaited := s.Counts.Timeouts == 0; hasWaited != o.LikeClientGo {
			t.Errorf("there were %d timeouts", s.Counts.Timeouts)
		}
	})
}

// client-go's retries of a watch wait for the rate limiter. Canceling them would
// waste their tokens.
func TestRun_waitsForTheResponseToAWatchOnlyInADropIn(t *testing.T) {
	inBothModes(t, func(t *testing.T, o Options) {
		source := slowSource{Source: watchtest.New(watchtest.List("5")), watchDelay: time.Hour}
		s := statusAfter(t, 20*time.Minute, source, o)
		if hasWaited := s.Counts.Timeouts == 0; hasWaited != o.LikeClientGo {
			t.Errorf("there were %d timeouts", s.Counts.Timeouts)
		}
	})
}

// The checks of a drop-in may be late for lack of tokens. If that caused a list,
// a busy program would list all its kinds after each outage.
func TestRun_trustsALateCheckOnlyInADropIn(t *testing.T) {
	inBothModes(t, func(t *testing.T, o Options) {
		cut := watchtest.Answer{Err: &watcherr.Error{Err: io.EOF}}
		source := slowSource{watchDelay: longOutage, Source: watchtest.New(slices.Concat(
			[]watchtest.Answer{watchtest.List("5"), cut, watchtest.Watch()},
			slices.Repeat([]watchtest.Answer{cut}, 4),
			[]watchtest.Answer{watchtest.List("9"), watchtest.List("9")},
		)...)}

		s := statusAfter(t, 2*time.Minute, source, o)
		if isTrusted := s.Counts.Relists == 0; isTrusted != o.LikeClientGo {
			t.Errorf("the requests are %q", source.Requests())
		}
	})
}

func TestRun_reportsAStreamingListOnlyIfItDoesNotAdvance(t *testing.T) {
	for name, test := range map[string]struct {
		event     func(string) watchtest.Step
		interval  time.Duration
		isStalled bool
	}{
		"silence":      {watchtest.Added, time.Hour, true},
		"new objects":  {watchtest.Added, 2 * time.Second, true},
		"few changes":  {watchtest.Modified, 20 * time.Second, true},
		"many changes": {watchtest.Modified, 100 * time.Millisecond, true},
		"a long list":  {watchtest.Added, 100 * time.Millisecond, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var list watchtest.Answer
			for n := range 1000 {
				step := test.event(fmt.Sprintf("o%d@%d", n, n+1))
				step.Wait = test.interval
				list.Steps = append(list.Steps, step)
			}

			s := statusAfter(t, 90*time.Second, watchtest.New(list), Options{LikeClientGo: true})
			isFailing := s.Reason == ErrListStalled && s.Failures > 0
			if isFailing != test.isStalled {
				t.Errorf("%s: the reason is %v, after %d failures", name, s.Reason, s.Failures)
			}
		})
	}
}
