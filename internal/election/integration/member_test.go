package integration

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/testing/rig"
)

// guest is a further member of a replica.
type guest struct {
	*election.Member
	name string
}

// join adds a member to a replica. The member is not ready at first, and each
// of its runs lasts for the given time.
func (f *fleet) join(r *replica, run time.Duration) guest {
	as := &replica{Elector: r.Elector, name: r.name}
	g := guest{name: r.name + "'s guest"}
	g.Member = r.Elector.Join(func(ctx context.Context, term membership.Term) {
		f.mu.Lock()
		f.terms[g.name] = append(f.terms[g.name], term)
		f.mu.Unlock()
		f.work(ctx, term, as, run)
	})
	return g
}

func (f *fleet) wantTerms(name string, n int) {
	f.t.Helper()
	if got := len(f.termsOf(name)); got != n {
		f.t.Fatalf("%s had %d terms; want %d", name, got, n)
	}
}

// use calls Run once more.
func (f *fleet) use(r *replica) (stop func() error) {
	stop = rig.Start(f.t, r)
	synctest.Wait()
	return stop
}

func TestJoin_getsTheRunningTermsWhenReadyAndDisturbsNothing(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		a := f.add("a", nil)
		f.add("b", nil)
		held, before := shares(a)[0], len(f.termsOf("a"))
		g := f.join(a, time.Second)
		g.SetReady(errNoCache)
		time.Sleep(time.Minute)
		f.wantShare(a, held)
		f.wantTerms(g.name, 0)

		g.SetReady(nil)
		synctest.Wait()
		f.wantTerms(g.name, held)
		f.wantTerms("a", before)

		// Once the guest has been ready, its problems count for the whole process.
		g.SetReady(errNoCache)
		time.Sleep(patience + 10*time.Second)
		f.wantShare(a, 0)
	})
}

func TestReplicas_takeAFreeLeaseLateIfOnlySomeMembersAreReady(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		b := f.add("b", errNoCache)
		g := f.join(b, time.Second)
		a := f.add("a", nil)
		b.SetReady(nil)
		time.Sleep(time.Minute)
		f.wantShare(b, 0)

		// b's guest is not ready, so b leaves the free Leases to others for
		// unreadyDelay, which is 5 s.
		if err := a.stop(); err != nil {
			t.Error(err)
		}
		time.Sleep(4 * time.Second)
		f.wantShare(b, 0)
		time.Sleep(2 * time.Second)
		f.wantShare(b, f.shards)
		f.wantTerms(g.name, 0)

		// c is only partly ready too, so b keeps its Leases.
		c := f.add("c", errNoCache)
		other := f.join(c, time.Second)
		other.SetReady(nil)
		time.Sleep(time.Minute)
		f.wantTerms("b", f.shards)
		f.wantShare(b, f.shards)

		c.SetReady(nil)
		time.Sleep(patience + 10*time.Second)
		f.wantShare(c, f.shards)
	})
}

func TestLeave_waitsForItsOwnRunsOnly(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		a := f.add("a", nil)
		g := f.join(a, 3*time.Second)
		g.SetReady(nil)
		time.Sleep(time.Second)

		began := time.Now()
		g.Leave()
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("Leave took %v; want the 2 s that its runs had left", took)
		}

		// Calls of a member that has left have no effect.
		g.SetReady(errNoCache)
		g.Leave()
		runs := f.begun("a")
		time.Sleep(time.Minute)
		f.wantTerms("a", f.shards)
		f.wantTerms(g.name, f.shards)
		if f.begun("a") == runs || a.Status().Leases[0].Reason != "" {
			t.Errorf("the other member does not work: %+v", a.Status())
		}
	})
}

func TestReplicas_giveUpLeasesWithoutAMember(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		a := f.add("a", nil)
		a.Leave()
		b := f.add("b", nil)
		time.Sleep(10 * time.Second)
		f.wantShare(b, f.shards)

		if err := b.stop(); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if l := a.Status().Leases[0]; l.Holder != "" || l.Reason != "NotStarted" {
			t.Errorf("a says %+v", l)
		}
	})
}

func TestRun_lastsUntilItsLastCallAndStartsAgain(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		a := f.add("a", nil)
		stopSecond := f.use(a)
		if err := a.stop(); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		f.wantShare(a, f.shards)
		f.wantTerms("a", f.shards)

		if err := stopSecond(); err != nil || *f.lease().Spec.HolderIdentity != "" {
			t.Errorf("the last Run returned %v, and left %v", err, f.lease().Spec)
		}

		f.use(a)
		time.Sleep(time.Second)
		f.wantShare(a, f.shards)
		f.wantTerms("a", 2*f.shards)
	})
}

func TestRun_waitsForAHandOverThatHasBegun(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		a := f.add("a", nil)
		f.join(a, 10*time.Second).SetReady(nil)
		time.Sleep(time.Second)
		go func() { _ = a.stop() }()
		time.Sleep(time.Second)

		// This call of Run is canceled while it waits for the hand-over.
		if err := f.use(a)(); err != nil {
			t.Error(err)
		}

		// The guest's runs have 8 s left, and new terms begin only after them.
		f.use(a)
		time.Sleep(7 * time.Second)
		f.wantTerms("a", f.shards)
		time.Sleep(2 * time.Second)
		f.wantTerms("a", 2*f.shards)
	})
}

func TestLetExpire_outlastsItsMember(t *testing.T) {
	for _, finishes := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			a := f.add("a", nil)
			var finished func()
			m := a.Elector.Join(func(_ context.Context, term membership.Term) {
				<-term.Ending()
				finished = term.LetExpire()
			})

			m.SetReady(nil)
			m.Leave()
			time.Sleep(time.Minute)
			f.wantShare(a, 1)

			if finishes {
				finished()
			}
			err := a.stop()
			expires := err != nil && strings.Contains(err.Error(), "not released")
			released := *f.lease().Spec.HolderIdentity == ""
			if expires == finishes || released != finishes {
				t.Errorf("finished: %t; Run returned %v, and left %v", finishes, err, f.lease().Spec)
			}

			f.use(a)
			// This is long enough for a Lease that was not released to expire.
			time.Sleep(16 * time.Second)
			f.wantTerms("a", 2)
		})
	}
}
