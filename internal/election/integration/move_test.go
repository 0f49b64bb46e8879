package integration

import (
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election/membership"
)

// wantMovesFrom checks that each observer has seen Leases leave a holder since
// the given time, all for the given reason.
func (f *fleet) wantMovesFrom(
	holder string, since time.Time, reason membership.MoveReason, observers ...*replica,
) {
	f.t.Helper()
	for _, r := range observers {
		seen := 0
		for _, move := range r.Status().Moves {
			if move.From != holder || move.Time.Before(since) {
				continue
			}
			seen++
			if move.Reason != reason {
				f.t.Errorf("%s has seen %+v; want the reason %s", r.name, move, reason)
			}
		}

		if seen == 0 {
			f.t.Errorf("%s has seen no move from %s: %+v", r.name, holder, r.Status().Moves)
		}
	}
}

func TestStatus_givesEachProcessTheSameReasonForAMove(t *testing.T) {
	for reason, cause := range map[membership.MoveReason]func(*replica){
		membership.MoveReleased: func(a *replica) { _ = a.stop() },
		membership.MoveNotReady: func(a *replica) { a.SetReady(errNoCache) },
		membership.MoveExpired:  func(a *replica) { time.AfterFunc(30*time.Second, a.network.Cut()) },
	} {
		withShards(t, string(reason), func(t *testing.T, f *fleet) {
			began := time.Now()
			a, b, c := f.add("a", nil), f.add("b", nil), f.add("c", nil)
			time.Sleep(time.Minute)
			if f.shards > 1 {
				f.wantMovesFrom("a", began, membership.MoveBalanced, a, b)
			}

			began = time.Now()
			cause(a)
			time.Sleep(patience + 10*time.Second)
			f.wantMovesFrom("a", began, reason, b, c)
		})
	}
}

// A holder that is not ready gives up all its shards when it is asked for one.
func TestStatus_explainsTheMoveOfAShardThatNobodyAskedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.shards = 4
		a, b := f.add("a", nil), f.add("b", errNoCache)
		time.Sleep(300 * time.Millisecond) // a has just renewed its Leases, so it does not mark them at once

		began := time.Now()
		a.SetReady(errNoCache)
		b.SetReady(nil)
		time.Sleep(10 * time.Second)
		f.wantShare(b, 4)
		f.wantMovesFrom("a", began, membership.MoveNotReady, a, b)
	})
}

func TestStatus_saysThatAHolderHasStoppedAlsoIfItWasNotReady(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		a, b := f.add("a", nil), f.add("b", errNoCache)
		a.SetReady(errNoCache)
		time.Sleep(10 * time.Second)

		began := time.Now()
		_ = a.stop()
		b.SetReady(nil)
		time.Sleep(10 * time.Second)
		f.wantMovesFrom("a", began, membership.MoveReleased, b)
	})
}

func TestStatus_keepsTheMovesOfAllShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.shards = 30
		a, b := f.add("a", nil), f.add("b", errNoCache)

		_ = a.stop()
		b.SetReady(nil)
		time.Sleep(10 * time.Second)
		if moves := b.Status().Moves; len(moves) != f.shards {
			t.Errorf("%d moves; want one for each of %d shards", len(moves), f.shards)
		}
	})
}

func (r *replica) lastMove() membership.Move {
	moves := r.Status().Moves
	return moves[len(moves)-1]
}

func TestStatus_datesAMissedMoveByTheLease(t *testing.T) {
	for name, cause := range map[string]func(a *replica){
		"released": func(a *replica) { _ = a.stop() },
		"expired":  func(a *replica) { time.AfterFunc(40*time.Second, a.network.Cut()) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				a, b, c := f.add("a", nil), f.add("b", nil), f.add("c", nil)

				heal := c.network.Cut()
				time.Sleep(10 * time.Second)
				cause(a)
				time.Sleep(time.Minute)
				heal()
				time.Sleep(time.Minute)

				want := f.lease().Spec.AcquireTime.Time
				for _, r := range []*replica{b, c} {
					if move := r.lastMove(); move.Time.Sub(want).Abs() > time.Millisecond {
						t.Errorf("%s has seen %+v; want the time %v", r.name, move, want)
					}
				}
			})
		})
	}
}

func TestStatus_boundsTheTimeOfAMoveByWhatItHasSeen(t *testing.T) {
	const cutOff = 30 * time.Second
	for name, test := range map[string]struct {
		acquired func(old *metav1.MicroTime) *metav1.MicroTime
		want     time.Duration // after the cut
	}{
		"clock ahead": {
			func(*metav1.MicroTime) *metav1.MicroTime {
				return &metav1.MicroTime{Time: time.Now().Add(time.Hour)}
			},
			cutOff,
		},
		"clock behind": {
			func(*metav1.MicroTime) *metav1.MicroTime {
				return &metav1.MicroTime{Time: time.Now().Add(-time.Hour)}
			},
			0,
		},
		"no time": {
			func(*metav1.MicroTime) *metav1.MicroTime { return nil },
			cutOff,
		},
		"same time": {
			func(old *metav1.MicroTime) *metav1.MicroTime { return old },
			cutOff,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				a, standby := f.add("a", nil), f.add("standby", errNoCache)
				time.Sleep(time.Minute)

				want := time.Now().Add(test.want)
				time.AfterFunc(cutOff, a.network.Cut())
				time.AfterFunc(cutOff, standby.network.Cut())
				time.Sleep(cutOff / 2)
				f.setHolder("b", test.acquired(f.lease().Spec.AcquireTime))
				time.Sleep(cutOff/2 + 5*time.Second)

				if move := standby.lastMove(); move.To != "b" || move.Time.Sub(want).Abs() > 2*time.Second {
					t.Errorf("%+v; want a move to b at about %v", move, want)
				}
			})
		})
	}
}

func TestStatus_datesNoMoveBeforeItsLastReadOfTheFormerHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		_ = f.add("a", nil).stop()
		standby := f.add("standby", errNoCache)
		for _, holder := range []string{"b", "c"} { // their clocks are behind
			time.Sleep(time.Minute)
			f.setHolder(holder, &metav1.MicroTime{Time: time.Now().Add(-time.Hour)})
		}

		synctest.Wait()
		if move := standby.lastMove(); move.To != "c" || time.Since(move.Time) > 2*time.Second {
			t.Errorf("%+v; want a move to c at about %v", move, time.Now())
		}
	})
}

func TestStatus_datesAMoveByTheAttemptThatSucceeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		a, b, c := f.add("a", nil), f.add("b", nil), f.add("c", errNoCache)
		lift := f.server.Inject(harktest.Fault{Resource: "leases", Verb: "update", Code: 503})
		time.AfterFunc(time.Minute, a.network.Cut())
		time.Sleep(27 * time.Second) // b has tried for over 10 s

		lift()
		lifted := time.Now()
		time.Sleep(5 * time.Second)
		for _, r := range []*replica{b, c} {
			l, move := r.Status().Leases[0], r.lastMove()
			if l.Holder != "b" || !l.Since.Equal(move.Time) || move.Time.Sub(lifted).Abs() > 2*time.Second {
				t.Errorf("%s has seen %+v and %+v; want b since about %v", r.name, l, move, lifted)
			}
		}
		time.Sleep(time.Minute)
	})
}

// setHolder writes the Lease as another process would.
func (f *fleet) setHolder(holder string, acquired *metav1.MicroTime) {
	f.t.Helper()
	l := f.lease()
	err := f.server.Change(f.t.Context(), l, func() {
		l.Spec.HolderIdentity = &holder
		l.Spec.AcquireTime = acquired
		l.Spec.RenewTime = acquired
	})
	if err != nil {
		f.t.Fatal(err)
	}
}
