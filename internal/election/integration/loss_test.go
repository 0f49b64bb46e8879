package integration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// patience is how long a leader that is not ready refuses a hand-over that ends it.
const patience = time.Minute

// leasesFail makes all requests for Leases fail at once.
var leasesFail = harktest.Fault{Resource: "leases", Code: http.StatusServiceUnavailable}

// wantEnded checks that Run has returned by itself, for a reason.
func (f *fleet) wantEnded(r *replica, reason string) {
	f.t.Helper()
	synctest.Wait()
	if !r.ended.Load() {
		f.t.Fatalf("%s goes on: %+v", r.name, r.Status())
	}
	if err := r.stop(); !errors.Is(err, election.ErrLeaseLost) || !strings.Contains(err.Error(), reason) {
		f.t.Errorf("Run = %v; want ErrLeaseLost, and %q", err, reason)
	}
}

func (f *fleet) wantRunning(r *replica) {
	f.t.Helper()
	synctest.Wait()
	if r.ended.Load() {
		f.t.Fatalf("%s has ended: %v", r.name, r.stop())
	}
}

func TestRun_failsForGoodAfterTheLastLeaseIsLost(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		a := f.add("a", nil) // its last renewal is a second old
		lift := f.server.Inject(leasesFail)
		time.Sleep(10 * time.Second)
		f.wantRunning(a)
		time.Sleep(2 * time.Second)
		f.wantEnded(a, "not renewed in time")

		lift()
		renewed := f.lease().Spec.RenewTime
		if err := a.Elector.Run(t.Context()); !errors.Is(err, election.ErrLeaseLost) {
			t.Errorf("a later Run = %v; want ErrLeaseLost", err)
		}
		time.Sleep(time.Minute)
		f.wantTerms("a", f.shards)
		if spec := f.lease().Spec; !spec.RenewTime.Equal(renewed) {
			t.Errorf("the Lease was written again: %v", spec)
		}
	})
}

func TestRun_failsIfAnotherClientTakesTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		a := f.add("a", nil)
		f.setHolder("b", new(metav1.NowMicro()))
		f.wantEnded(a, `holder to "b"`)
	})
}

func TestRun_failsIfTheLeaseIsLostDuringAShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		a := f.start("a", time.Hour, flaky.Options{})
		f.linger = time.Minute
		time.Sleep(time.Second)

		f.server.Inject(leasesFail)
		began := time.Now()
		if err := a.stop(); !errors.Is(err, election.ErrLeaseLost) || time.Since(began) > 12*time.Second {
			t.Errorf("Run = %v after %v; want ErrLeaseLost", err, time.Since(began))
		}
		time.Sleep(f.linger)
	})
}

// A credential plugin that hangs has this effect.
func TestRun_failsInTimeIfItsRequestsIgnoreTheirContexts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hangsFrom := time.Now().Add(time.Second)
		w := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			if time.Now().After(hangsFrom) {
				<-t.Context().Done()
			}
			return next.RoundTrip(r)
		})
		e := must.Get(election.New(w.Client, election.Options{Namespace: "default", Name: "x", Logger: rig.Quiet}))

		began := time.Now()
		err := e.Lead(t.Context(), func(context.Context, int) { <-t.Context().Done() })
		if took := time.Since(began); !errors.Is(err, election.ErrLeaseLost) || took > 13*time.Second {
			t.Errorf("Lead = %v after %v; want ErrLeaseLost after 13 s", err, took)
		}
	})
}

func TestRun_goesOnIfTheProcessHasNotWorked(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		// This member is still bringing its caches up to date when its terms end.
		a := f.add("a", errNoCache)
		a.Join(func(ctx context.Context, term membership.Term) {
			select {
			case <-ctx.Done():
			case <-term.Ending():
			}
		}).SetReady(nil)
		time.Sleep(10 * time.Second)
		f.wantShare(a, f.shards)

		lift := f.server.Inject(leasesFail)
		time.Sleep(time.Minute)
		f.wantShare(a, 0)
		lift()
		time.Sleep(10 * time.Second)
		f.wantShare(a, f.shards)

		// It also hands over without a delay.
		b := f.add("b", nil)
		time.Sleep(5 * time.Second)
		f.wantShare(b, f.shards)
		f.wantRunning(a)
	})
}

// A process that has not worked hands its Lease over and goes on. If it could still
// begin to work, it would later lead again with what it remembers from that work.
func TestBeginWork_isRefusedOnceAHandOverHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		a := f.add("a", errNoCache)
		began := make(chan bool, 1)
		a.Join(func(_ context.Context, term membership.Term) {
			<-term.Ending()
			began <- term.BeginWork()
		}).SetReady(nil)
		time.Sleep(10 * time.Second)

		b := f.add("b", nil)
		if <-began {
			t.Error("work begins during the hand-over")
		}
		time.Sleep(5 * time.Second)
		f.wantShare(b, 1)
		f.wantRunning(a)
	})
}

func TestRun_goesOnWhileItHasAnotherShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.shards = 2
		a := f.add("a", nil)

		lift := f.server.Inject(harktest.Fault{Resource: "leases", Name: "x-1", Code: 503})
		time.Sleep(time.Minute)
		f.wantShare(a, 1)
		lift()
		time.Sleep(5 * time.Second)
		f.wantShare(a, 2)
		f.wantRunning(a)
	})
}

func TestRun_goesOnAfterAllShardsHaveMovedAsPlanned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.shards = 4
		a, b := f.add("a", nil), f.add("b", nil)
		a.SetReady(errNoCache)
		time.Sleep(5 * time.Second)
		f.wantShare(b, 4)

		a.SetReady(nil)
		time.Sleep(5 * time.Second)
		f.wantShare(a, 2)
		f.wantRunning(a)
	})
}

func TestRun_failsAfterAHandOverOfTheOnlyLease(t *testing.T) {
	randtest.SkipInRepetition(t)
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		a := f.add("a", nil)

		// Time without a request does not count.
		a.SetReady(errNoCache)
		time.Sleep(time.Hour)
		b := f.add("b", nil)
		time.Sleep(patience - 5*time.Second)
		f.wantShare(a, 1)

		// Becoming ready resets the clock.
		a.SetReady(nil)
		time.Sleep(5 * time.Second)
		a.SetReady(errNoCache)
		time.Sleep(patience / 2)

		// A pause in the requests does not.
		b.SetReady(errNoCache)
		time.Sleep(patience/2 - 10*time.Second)
		b.SetReady(nil)
		time.Sleep(5 * time.Second)
		f.wantShare(a, 1)

		time.Sleep(8 * time.Second)
		f.wantShare(b, 1)
		f.wantEnded(a, "handed over")
		if move := b.lastMove(); move.Reason != membership.MoveNotReady {
			t.Errorf("b has seen %+v", move)
		}
	})
}

// A process that has stopped all its controllers has nothing left to distrust.
func TestRun_goesOnAfterAHandOverWithoutMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		a, b := f.add("a", nil), f.add("b", nil)
		a.Leave()
		time.Sleep(5 * time.Second)
		f.wantShare(b, 1)
		f.wantRunning(a)
	})
}

func TestRun_createsADeletedLeaseAgain(t *testing.T) {
	withShards(t, "", func(t *testing.T, f *fleet) {
		a, b := f.add("a", nil), f.add("b", nil)
		terms := len(f.termsOf("a")) + len(f.termsOf("b"))
		for shard := range f.shards {
			name := strings.TrimSuffix(fmt.Sprint("x-", shard), "-0")
			l := &coordinationv1.Lease{Namespace: "default", Name: name}
			rig.Must(t, f.server.Delete(t.Context(), l))
		}

		time.Sleep(time.Minute)
		f.wantRunning(a)
		f.wantTerms("a", terms-len(f.termsOf("b")))
		f.wantShare(a, f.shards-shares(b)[0])
	})
}

// Each outage begins at several points between two renewals. With shards, the second
// replica needs the first Lease too, which it only reads.
func TestRun_survivesEachOutageThatClientGoSurvives(t *testing.T) {
	randtest.SkipInRepetition(t)
	step := 1500 * time.Millisecond
	if testing.Short() {
		step *= 3
	}

	for name, fault := range map[string]harktest.Fault{
		"errors":       leasesFail,
		"write errors": {Resource: "leases", Verb: "update", Code: http.StatusInternalServerError},
		"silence":      {Resource: "leases", Silent: true},
		"4 s":          {Resource: "leases", Delay: 4 * time.Second},
		"7 s":          {Resource: "leases", Delay: 7 * time.Second},
	} {
		for lasts := 5 * time.Second; lasts < 12*time.Second; lasts += step {
			for _, phase := range []time.Duration{100, 1000, 1900} {
				phase *= time.Millisecond
				withShards(t, fmt.Sprint(name, " for ", lasts, " from ", phase), func(_ *testing.T, f *fleet) {
					peerLeads := f.elect("peer", 5*time.Second)
					a := f.add("a", nil)
					time.Sleep(time.Second) // so that all renew at the same moments
					b := f.add("b", nil)
					time.Sleep(time.Second + phase)

					lift := f.server.Inject(fault)
					time.Sleep(lasts)
					lift()
					time.Sleep(20 * time.Second)
					if peerLeads.Load() {
						f.wantRunning(a)
						f.wantRunning(b)
					}
				})
			}
		}
	}
}

func TestRun_takesNoLeaseOnAServerThatIsTooSlowForClientGo(t *testing.T) {
	for _, latency := range []time.Duration{5500 * time.Millisecond, 7 * time.Second} {
		withShards(t, latency.String(), func(_ *testing.T, f *fleet) {
			f.server.Inject(harktest.Fault{Resource: "leases", Delay: latency})
			a := f.add("a", nil)
			time.Sleep(5 * time.Minute)
			f.wantTerms("a", 0)
			f.wantRunning(a)
		})
	}
}

// The better periods are long enough to take a Lease, and the worse ones to lose it.
func TestRun_takesNoLeaseWhileSomeRequestsTimeOut(t *testing.T) {
	const troubleLasts = 4 * time.Minute
	for name, c := range map[string]struct{ laterLatency, leadsWithin time.Duration }{
		"then quick": {laterLatency: time.Millisecond, leadsWithin: 4 * time.Second},
		"then slow":  {laterLatency: 4500 * time.Millisecond, leadsWithin: 22 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				latency := func() time.Duration {
					switch age := time.Since(began); {
					case age >= troubleLasts:
						return c.laterLatency
					case age%(25*time.Second) > 19*time.Second:
						return 3 * time.Second
					}
					return 7 * time.Second
				}
				w := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
					if err := sleep.For(r.Context(), latency()); err != nil {
						return nil, err
					}
					return next.RoundTrip(r)
				})
				e := must.Get(election.New(w.Client, election.Options{Namespace: "default", Name: "x", Logger: rig.Quiet}))

				ctx, cancel := context.WithTimeout(t.Context(), troubleLasts+time.Minute)
				defer cancel()
				leads := make(chan time.Duration, 1)
				rig.Must(t, e.Lead(ctx, func(context.Context, int) { leads <- time.Since(began) - troubleLasts }))
				close(leads)
				if after, ok := <-leads; !ok || after < 0 || after > c.leadsWithin {
					t.Errorf("leads: %t, %v after the last trouble; want at most %v", ok, after, c.leadsWithin)
				}
			})
		})
	}
}
