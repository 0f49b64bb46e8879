package replicas_test

import (
	"testing"
	"time"

	"github.com/gocampus/hark/replicas"
)

// wantMovesFrom checks that some replicas have seen Leases leave a holder since a time, all for one reason.
func (f *fleet) wantMovesFrom(holder string, since time.Time, reason replicas.MoveReason, observers ...*replica) {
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
	for reason, cause := range map[replicas.MoveReason]func(*replica){
		replicas.MoveReleased: func(a *replica) { _ = a.stop() },
		replicas.MoveNotReady: func(a *replica) { a.SetReady(errNoCache) },
		replicas.MoveExpired:  func(a *replica) { time.AfterFunc(30*time.Second, a.network.Cut()) },
	} {
		withShards(t, string(reason), func(t *testing.T, f *fleet) {
			began := time.Now()
			a, b, c := f.add("a", nil), f.add("b", nil), f.add("c", nil)
			time.Sleep(time.Minute)
			if f.shards > 1 {
				f.wantMovesFrom("a", began, replicas.MoveBalanced, a, b)
			}

			began = time.Now()
			cause(a)
			time.Sleep(25 * time.Second)
			f.wantMovesFrom("a", began, reason, b, c)
			time.Sleep(time.Minute)
			if reason != replicas.MoveReleased && f.shards == 1 {
				f.wantMovesFrom("a", began, reason, a)
			}
		})
	}
}
