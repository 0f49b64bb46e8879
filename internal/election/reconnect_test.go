package election_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

// These are the default times of a Lease. Counted from the last renewal before a
// fault, they lead to this sequence:
//
//	 2 s  The next renewal gets no answer. Another request follows every 2 s.
//	10 s  The Lease is lost.
//	12 s  The first request times out.
//	15 s  A standby may take the Lease.
//	25 s  The former leader's wait ends. The next timeout closes its connection.
//	70 s  The reconnecting ends.
const (
	leaseDuration = 15 * time.Second
	renewDeadline = 10 * time.Second
	retryPeriod   = 2 * time.Second

	firstTimeout     = retryPeriod + renewDeadline
	waitEnds         = renewDeadline + leaseDuration
	reconnectingEnds = renewDeadline + 4*leaseDuration

	// resumeTime is what a process needs on a healthy server to retry its watches
	// and catch up.
	resumeTime = 3 * time.Second

	// recoveryTime adds a retry period for the next timeout, and another one for
	// the request after it.
	recoveryTime = 2*retryPeriod + resumeTime

	// longAfter is when all that a fault could cause has happened. A test that
	// expects nothing to be closed must not end during the wait.
	longAfter = 2 * reconnectingEnds
)

// balancedProcess is a process that reaches the server through a balancer.
type balancedProcess struct {
	rig.Rig
	*balancer
	t   *testing.T
	log logtest.Buffer
}

func newBalancedProcess(t *testing.T) *balancedProcess { return newProcessOn(t, rig.New(t)) }

// newProcessOn returns a process with its own connections to the server of r.
func newProcessOn(t *testing.T, r rig.Rig) *balancedProcess {
	p := &balancedProcess{Rig: r, balancer: newBalancer(t, r.Config()), t: t}
	p.Client = rig.Connect(t, p.config())
	return p
}

// reconnects counts the connections that a process has closed, and its two kinds
// of warnings about that.
type reconnects struct {
	Closed, LoggedReconnects, LoggedMoves int
}

func (p *balancedProcess) reconnects() reconnects {
	return reconnects{
		Closed:           p.closedConnections(),
		LoggedReconnects: strings.Count(p.log.String(), "reconnecting to the API server"),
		LoggedMoves:      strings.Count(p.log.String(), "moving lists and watches"),
	}
}

// leaveWatchesBehind sends a GOAWAY, and waits for the next renewal. The watches
// then have an older connection than the requests for the Lease.
func (p *balancedProcess) leaveWatchesBehind() {
	p.goAway()
	rig.Settle(retryPeriod)
}

// runningManager records the ConfigMaps that the two controllers of a Manager
// have reconciled.
type runningManager struct {
	*hark.Manager
	asLeader, inEveryReplica rig.Lines
	stop                     func() error
}

func succeed(context.Context, *hark.Cache, hark.Key) error { return nil }

// startTime is enough for a new process to get its share of the Leases.
const startTime = 2 * leaseDuration

// startManager runs a Manager, and lets startTime pass.
func (p *balancedProcess) startManager(o replicas.Options) *runningManager {
	o.Namespace = "default"
	elector := must.Get(replicas.New(p.Client, o))
	m := &runningManager{
		Manager: p.ManagerWith(hark.ManagerOptions{Replicas: elector, Logger: p.log.Logger()}),
	}

	hark.New(m.Manager, rig.Calling(&m.asLeader, succeed))
	everywhere := rig.Calling(&m.inEveryReplica, succeed)
	everywhere.Name = "everywhere"
	everywhere.EveryReplica = true
	hark.New(m.Manager, everywhere)

	m.stop = rig.Start(p.t, m)
	rig.Settle(startTime)
	return m
}

// withAndWithoutShards runs a test in virtual time, for one Lease and for several.
func withAndWithoutShards(t *testing.T, test func(*testing.T, replicas.Options)) {
	for _, shards := range []int{1, 4} {
		t.Run(fmt.Sprint("shards=", shards), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, replicas.Options{Name: "x", Shards: shards}) })
		})
	}
}

// wantReconciled checks that both controllers have just reconciled an object.
func (m *runningManager) wantReconciled(t *testing.T, name string) {
	t.Helper()
	m.asLeader.WantLast(t, name)
	m.inEveryReplica.WantLast(t, name)
}

// The watches share the connection of the Lease here, so none is left to move.
func TestReconnect_leavesAServerThatHasLostEtcd(t *testing.T) {
	withAndWithoutShards(t, func(t *testing.T, options replicas.Options) {
		p := newBalancedProcess(t)
		m := p.startManager(options)

		// The second fault shows that the wait, the limit and the warning start over.
		for i, object := range []string{"first", "second"} {
			p.loseEtcd(0)
			rig.Must(t, p.Put(rig.ConfigMap(object)))

			// The last renewal was up to a retry period before the fault.
			rig.Settle(waitEnds - retryPeriod)
			rig.WantEqual(t, p.reconnects(), reconnects{Closed: i, LoggedReconnects: i})

			rig.Settle(retryPeriod + recoveryTime)
			m.wantReconciled(t, object)

			rig.Settle(longAfter)
			rig.WantEqual(t, p.reconnects(), reconnects{Closed: i + 1, LoggedReconnects: i + 1})
		}
	})
}

func TestReconnect_letsAHealthyStandbyGoFirst(t *testing.T) {
	withAndWithoutShards(t, func(t *testing.T, options replicas.Options) {
		p := newBalancedProcess(t)
		former := p.startManager(options)
		healthy := newProcessOn(t, p.Rig)
		standby := healthy.startManager(options)
		p.leaveWatchesBehind()

		const objects = 40 // enough for each shard to have some
		p.loseEtcd(0)
		rig.CreateMany(t, p.Rig, "default", "a", objects)
		rig.Settle(leaseDuration + retryPeriod + resumeTime)
		rig.WantEqual(t, len(standby.asLeader.All()), objects)
		rig.WantEqual(t, len(former.asLeader.All()), 0)

		// The former leader must be able to take over again.
		rig.Settle(recoveryTime + renewDeadline)
		rig.Must(t, standby.stop())
		rig.Settle(recoveryTime)
		rig.Must(t, p.Put(rig.ConfigMap("b")))
		synctest.Wait()
		former.wantReconciled(t, "b")
		rig.WantEqual(t, p.reconnects(), reconnects{Closed: 2, LoggedReconnects: 1, LoggedMoves: 1})
	})
}

// The watch of the Lease is on a healthy server here, and shows the successor during
// the wait. If that cancelled the reconnect, all later requests would time out.
func TestReconnect_isNotCancelledByATakeoverDuringTheWait(t *testing.T) {
	withAndWithoutShards(t, func(t *testing.T, options replicas.Options) {
		p := newBalancedProcess(t)
		former := p.startManager(options)
		standby := newProcessOn(t, p.Rig).startManager(options)
		p.leaveWatchesBehind()

		p.loseEtcdOnNewest()
		rig.Settle(leaseDuration - retryPeriod)
		rig.WantEqual(t, p.reconnects(), reconnects{})
		rig.Settle(longAfter)
		rig.WantEqual(t, p.reconnects().LoggedReconnects, 1)

		rig.Must(t, standby.stop())
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		rig.Settle(recoveryTime)
		former.wantReconciled(t, "a")
	})
}

// interruptLease lets the requests for the Lease hang until one has timed out, and
// then lets the leader renew it. That takes 16 s, so it ends during the wait.
func (p *balancedProcess) interruptLease() {
	heal := p.Inject(harktest.Fault{Resource: "leases", Silent: true})
	rig.Settle(firstTimeout + time.Second)
	heal()
	rig.Settle(retryPeriod + time.Second)
}

// A server that answers now and then keeps a standby from taking the Lease. If each
// renewal started the wait again, the leader would never leave that server.
func TestReconnect_isNotCancelledByARenewalDuringTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		p.startManager(replicas.Options{Name: "x"})

		p.interruptLease()
		rig.WantEqual(t, p.reconnects(), reconnects{})
		p.interruptLease()
		rig.WantEqual(t, p.reconnects(), reconnects{Closed: 1, LoggedReconnects: 1})
	})
}

// A server can be slow enough to interrupt the work all the time, and yet seldom let
// a request time out.
func TestReconnect_needsNoSecondTimeoutIfTheServerStaysSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		p.startManager(replicas.Options{Name: "x"})
		p.interruptLease()

		// The first slow answer comes during the wait.
		const latency = renewDeadline/2 + time.Second
		p.Inject(harktest.Fault{Resource: "leases", Delay: latency})
		rig.Settle(retryPeriod + latency)
		rig.WantEqual(t, p.reconnects(), reconnects{})

		rig.Settle(longAfter)
		rig.WantEqual(t, p.reconnects(), reconnects{Closed: 1, LoggedReconnects: 1})
	})
}

func TestReconnect_followsARenewalOnlyOnceAndWithinItsLimit(t *testing.T) {
	for pause, want := range map[time.Duration]int{0: 1, reconnectingEnds: 0} {
		synctest.Test(t, func(t *testing.T) {
			p := newBalancedProcess(t)
			p.startManager(replicas.Options{Name: "x"})
			p.interruptLease()
			rig.Settle(pause)

			// Single renewals time out, which does not cost the Lease.
			for range 2 {
				p.Inject(harktest.Fault{Verb: "update", Silent: true, Times: 1})
				rig.Settle(firstTimeout + retryPeriod)
			}
			rig.WantEqual(t, p.reconnects(), reconnects{Closed: want, LoggedReconnects: want})

			// The next loss has its own warning.
			p.loseEtcd(0)
			rig.Settle(waitEnds + recoveryTime)
			rig.WantEqual(t, p.reconnects(), reconnects{Closed: want + 1, LoggedReconnects: want + 1})
		})
	}
}

func TestReconnect_movesWatchesFromAnOlderConnection(t *testing.T) {
	withAndWithoutShards(t, func(t *testing.T, options replicas.Options) {
		p := newBalancedProcess(t)
		m := p.startManager(options)
		p.leaveWatchesBehind()

		for faults := 1; faults <= 2; faults++ {
			object := fmt.Sprint("a", faults)
			p.loseEtcd(0)
			rig.Must(t, p.Put(rig.ConfigMap(object)))
			rig.Settle(waitEnds + recoveryTime)
			m.wantReconciled(t, object)

			// The watches move once for each fault, so now they may stay behind.
			p.leaveWatchesBehind()
			rig.Settle(leaseDuration)
			want := reconnects{Closed: 2 * faults, LoggedReconnects: faults, LoggedMoves: faults}
			rig.WantEqual(t, p.reconnects(), want)
		}
	})
}

// The GOAWAY lets the Lease come back before any connection has been closed.
func TestReconnect_movesWatchesAfterAGoAwayDuringTheWait(t *testing.T) {
	withAndWithoutShards(t, func(t *testing.T, options replicas.Options) {
		p := newBalancedProcess(t)
		m := p.startManager(options)

		p.loseEtcd(0)
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		rig.Settle(firstTimeout + retryPeriod)
		p.goAway()
		rig.Settle(retryPeriod + resumeTime)
		m.wantReconciled(t, "a")

		rig.Settle(longAfter)
		rig.WantEqual(t, p.reconnects(), reconnects{Closed: 1, LoggedMoves: 1})
	})
}

// A watch notices the end of its connection only when it is read.
func TestReconnect_logsNoMoveForAConnectionThatIsClosedAlready(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		p.startManager(replicas.Options{Name: "x"})

		pods := listwatch.New(p.Client, must.Get(p.Client.Resolve(t.Context(), "pods")), listwatch.Options{})
		unread := must.Get(pods.Watch(t.Context(), protocol.WatchOptions{}))
		defer unread.Close()

		p.loseEtcd(0)
		rig.Settle(longAfter)
		rig.WantEqual(t, p.reconnects(), reconnects{Closed: 1, LoggedReconnects: 1})
	})
}

// A list that waits for its response has a connection too.
func TestReconnect_movesUnansweredListsFromEveryConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		m := p.startManager(replicas.Options{Name: "x"})
		p.leaveWatchesBehind()

		p.loseEtcd(0)
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		listed := p.startAnotherList()
		rig.Settle(firstTimeout)
		p.goAway()

		rig.Settle(retryPeriod + resumeTime)
		m.wantReconciled(t, "a")
		listed.WantLast(t, "a")
		rig.WantEqual(t, p.reconnects(), reconnects{Closed: 2, LoggedMoves: 1})
	})
}

// startAnotherList starts a controller with its own informer and no election. It
// returns the names that the controller reconciles once its list is complete.
func (p *balancedProcess) startAnotherList() *rig.Lines {
	listed := new(rig.Lines)
	rig.Start(p.t, hark.New(p.Manager(), rig.Calling(listed, succeed)))
	synctest.Wait()
	return listed
}

func TestReconnect_triesAgainUntilTheBalancerNoticesTheFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		m := p.startManager(replicas.Options{Name: "x"})
		p.leaveWatchesBehind()

		// Each attempt takes until a request times out, so only the third comes
		// late enough. The fourth connection to be closed is that of the watches.
		const noticedAfter = waitEnds + 2*renewDeadline
		p.loseEtcd(noticedAfter)
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		rig.Settle(noticedAfter + renewDeadline + recoveryTime)
		m.wantReconciled(t, "a")
		rig.WantEqual(t, p.reconnects(), reconnects{Closed: 4, LoggedReconnects: 1, LoggedMoves: 1})
	})
}

// With OpenShift's times, serverTimeout ends a request before RenewDeadline does.
func TestReconnect_followsLongLeaseTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := replicas.Options{
			Name:          "x",
			LeaseDuration: 137 * time.Second,
			RenewDeadline: 107 * time.Second,
			RetryPeriod:   26 * time.Second,
		}
		p := newBalancedProcess(t)
		m := p.startManager(o)

		p.loseEtcd(0)
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		rig.Settle(o.RenewDeadline + o.LeaseDuration - o.RetryPeriod)
		rig.WantEqual(t, p.reconnects(), reconnects{})

		// The rest of the wait, the next timeout and the request after it each take
		// up to a retry period.
		rig.Settle(3*o.RetryPeriod + resumeTime)
		m.wantReconciled(t, "a")
		rig.WantEqual(t, p.reconnects(), reconnects{Closed: 1, LoggedReconnects: 1})
	})
}

// All servers are slow here, so a list gains nothing by starting again.
func TestReconnect_cutsALongListOnAnotherConnectionAtMostOnce(t *testing.T) {
	const tooSlow = renewDeadline + time.Second
	for name, test := range map[string]struct {
		reads, writes time.Duration // how long the requests for the Lease take
		list          time.Duration
		cuts          int
	}{
		"all requests time out": {reads: tooSlow, writes: tooSlow, list: reconnectingEnds + renewDeadline},
		"reads succeed slowly":  {reads: 2 * retryPeriod, writes: tooSlow, list: reconnectingEnds + renewDeadline},

		// Reads are quick in these cases, so the end of the reconnecting decides.
		"the list ends first":         {writes: tooSlow, list: reconnectingEnds - renewDeadline},
		"the reconnecting ends first": {writes: tooSlow, list: reconnectingEnds + renewDeadline, cuts: 1},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutShards(t, func(t *testing.T, options replicas.Options) {
				p := newBalancedProcess(t)
				p.startManager(options)
				rig.Must(t, p.Put(rig.ConfigMap("a")))

				p.Inject(harktest.Fault{Resource: "configmaps", Delay: test.list})
				listed := p.startAnotherList()
				p.leaveWatchesBehind()
				p.Inject(harktest.Fault{Resource: "leases", Verb: "get", Delay: test.reads})
				p.Inject(harktest.Fault{Resource: "leases", Verb: "update", Delay: test.writes})
				rig.Settle(test.list)

				// After a cut, the new list is left behind too, and must be spared.
				for range test.cuts {
					listed.Want(t, "")
					p.leaveWatchesBehind()
					rig.Settle(test.list)
				}
				listed.Want(t, "a")
				rig.WantEqual(t, p.reconnects().LoggedReconnects, 1)
				rig.WantEqual(t, p.reconnects().LoggedMoves, test.cuts)
			})
		})
	}
}

// A quick error is no sign of a healthy server, and must not use up the one move.
func TestReconnect_movesWatchesOnlyAfterASuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		m := p.startManager(replicas.Options{Name: "x"})
		p.leaveWatchesBehind()

		p.loseEtcd(0)
		heal := p.Inject(harktest.Fault{Code: http.StatusServiceUnavailable})
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		rig.Settle(reconnectingEnds + recoveryTime)
		rig.WantEqual(t, p.reconnects(), reconnects{Closed: 1, LoggedReconnects: 1})

		heal()
		rig.Settle(recoveryTime)
		m.wantReconciled(t, "a")
	})
}

// The process has lost both shards. Quick answers for the one that has a new
// leader do not end the reconnecting for the other.
func TestReconnect_movesNoWatchWhileAnotherShardReconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		p.startManager(replicas.Options{Name: "x", Shards: 2})
		p.leaveWatchesBehind()

		p.Inject(harktest.Fault{Resource: "leases", Name: "x-1", Silent: true})
		taken := leaseOfAnotherReplica()
		taken.Annotations = map[string]string{"hark.gocampus.github.io/shards": "2"}
		rig.Must(t, p.Put(taken))
		rig.Settle(reconnectingEnds - renewDeadline)
		rig.WantEqual(t, p.reconnects().LoggedMoves, 0)

		rig.Settle(2 * renewDeadline)
		rig.WantEqual(t, p.reconnects().LoggedMoves, 1)
	})
}

func TestReconnect_sparesTheSlowFirstListOfAStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The list takes as long as a former leader would close connections.
		p := newBalancedProcess(t)
		rig.Must(t, p.Put(rig.ConfigMap("a"), leaseOfAnotherReplica()))
		p.Inject(harktest.Fault{Resource: "configmaps", Delay: reconnectingEnds})
		heal := p.Inject(harktest.Fault{Resource: "leases", Verb: "get", Silent: true})

		m := p.startManager(replicas.Options{Name: "x"})
		rig.Settle(reconnectingEnds - startTime)
		m.inEveryReplica.WantLast(t, "a")

		p.leaveWatchesBehind()
		heal()
		rig.Settle(recoveryTime)
		p.wantTimeoutsWithoutReconnect()
	})
}

// leaseOfAnotherReplica returns the Lease x, held for an hour.
func leaseOfAnotherReplica() *coordinationv1.Lease {
	return &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "x"},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: new("other"), LeaseDurationSeconds: new(int32(3600))},
	}
}

func (p *balancedProcess) wantTimeoutsWithoutReconnect() {
	p.t.Helper()
	if !strings.Contains(p.log.String(), context.DeadlineExceeded.Error()) {
		p.t.Errorf("no request has timed out:\n%s", p.log.String())
	}
	rig.WantEqual(p.t, p.reconnects(), reconnects{})
}

// The process is an ordinary standby already when its first request times out.
func TestReconnect_sparesAFormerLeaderThatHasSeenItsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		p.startManager(replicas.Options{Name: "x"})

		p.Inject(harktest.Fault{Resource: "leases", Silent: true})
		rig.Settle(firstTimeout - time.Second)
		rig.Must(t, p.Put(leaseOfAnotherReplica()))
		rig.Settle(longAfter)
		p.wantTimeoutsWithoutReconnect()
	})
}

func TestReconnect_sparesAProcessThatHoldsAnotherShard(t *testing.T) {
	for _, lost := range []string{"x", "x-1"} {
		synctest.Test(t, func(t *testing.T) {
			p := newBalancedProcess(t)
			p.startManager(replicas.Options{Name: "x", Shards: 2})
			p.leaveWatchesBehind()

			p.Inject(harktest.Fault{Resource: "leases", Name: lost, Silent: true})
			rig.Settle(longAfter)
			p.wantTimeoutsWithoutReconnect()
		})
	}
}

func TestReconnect_needsBothATimeoutAndALostLease(t *testing.T) {
	for name, fault := range map[string]harktest.Fault{
		"one renewal times out": {Verb: "update", Silent: true, Times: 1},
		"renewals are late":     {Delay: renewDeadline - retryPeriod},
		"forbidden":             {Code: http.StatusForbidden},
		"overloaded":            {Code: http.StatusTooManyRequests},
		"a webhook fails":       {Code: http.StatusInternalServerError},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newBalancedProcess(t)
				p.startManager(replicas.Options{Name: "x"})
				p.leaveWatchesBehind()

				// The watches could move only when requests succeed again.
				heal := p.Inject(fault)
				rig.Settle(reconnectingEnds)
				heal()
				rig.Settle(renewDeadline + recoveryTime)
				rig.WantEqual(t, p.FaultsMet() > 0, true)
				rig.WantEqual(t, p.reconnects(), reconnects{})
			})
		})
	}
}

func TestReconnect_endsIfTheServerStaysSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		m := p.startManager(replicas.Options{Name: "x"})

		const latency = renewDeadline + 5*time.Second
		heal := p.Inject(harktest.Fault{Delay: latency})
		rig.Settle(reconnectingEnds)

		// The 45 s after the wait have room for an attempt every 10 to 12 s.
		closed := p.closedConnections()
		if closed < 4 || closed > 5 {
			t.Errorf("%d connections were closed; want 4 or 5", closed)
		}

		// From now on, slow requests can finish. The informer needs up to three.
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		rig.Settle(3 * latency)
		m.inEveryReplica.WantLast(t, "a")

		rig.Settle(10 * time.Minute)
		rig.WantEqual(t, p.reconnects(), reconnects{Closed: closed, LoggedReconnects: 1})

		heal()
		rig.Settle(latency)
		m.asLeader.WantLast(t, "a")
	})
}

// The errors of the requests that are cut would hide the cause. Each also names
// another local port, so the log would not recognize them as repetitions.
func TestReconnect_reportsTheTimeoutsAndNotTheRequestsThatItCuts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		p.startManager(replicas.Options{Name: "x"})
		p.loseEtcd(time.Hour)
		rig.Settle(longAfter)
		rig.WantEqual(t, p.reconnects().LoggedReconnects, 1)
		p.wantNoFailuresButTimeouts()
	})
}

// The first shard that comes back moves the watches. That cuts the requests which
// the second has left on the old connection.
func TestReconnect_doesNotReportTheRequestsThatTheMoveCuts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		p.startManager(replicas.Options{Name: "x", Shards: 2})
		p.loseEtcd(0)
		rig.Settle(firstTimeout)

		p.Inject(harktest.Fault{Resource: "leases", Name: "x-1", Delay: retryPeriod})
		p.goAway()
		rig.Settle(recoveryTime)
		rig.WantEqual(t, p.reconnects().LoggedMoves, 1)
		p.wantNoFailuresButTimeouts()

		// Later failures count again.
		p.Inject(harktest.Fault{Code: http.StatusForbidden, Message: "refused"})
		rig.Settle(retryPeriod)
		if !regexp.MustCompile("lease cannot be used.*refused").MatchString(p.log.String()) {
			t.Errorf("the refusal is not in the log:\n%s", p.log.String())
		}
	})
}

func (p *balancedProcess) wantNoFailuresButTimeouts() {
	p.t.Helper()
	for line := range strings.Lines(p.log.String()) {
		isTimeout := strings.Contains(line, context.DeadlineExceeded.Error())
		if strings.Contains(line, "lease cannot be used") && !isTimeout {
			p.t.Errorf("logged: %s", line)
		}
	}
}

// An Elector does not know of other Electors that share its connection.
func TestReconnect_doesNotCostAnotherElectorItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		p.startManager(replicas.Options{Name: "x"})
		var warnings rig.Lines
		other := p.startManager(replicas.Options{Name: "y", Logger: rig.LogWarningsTo(&warnings)})

		p.Inject(harktest.Fault{Resource: "leases", Name: "x", Silent: true})
		p.Inject(harktest.Fault{Resource: "leases", Name: "y", Delay: time.Second})
		rig.Settle(waitEnds + recoveryTime)
		rig.WantEqual(t, p.closedConnections(), 1)
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		rig.Settle(time.Second)
		other.asLeader.WantLast(t, "a")

		rig.Settle(longAfter)
		rig.WantEqual(t, p.reconnects().LoggedReconnects, 1)
		if logged := strings.Join(warnings.All(), "\n"); strings.Contains(logged, "lease lost") {
			t.Errorf("the other Elector has logged:\n%s", logged)
		}
	})
}

// If the write counted as failed, the retry would read a cache that lacks the
// Secret, and would create a second one.
func TestReconnect_leavesTheResultOfACutWriteUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		m := p.startManager(replicas.Options{Name: "x"})

		var done, creations rig.Lines
		secrets := p.Clientset().CoreV1().Secrets("default")
		options := rig.Calling(&done, func(ctx context.Context, c *hark.Cache, _ hark.Key) error {
			existing, err := hark.List[corev1.Secret](ctx, c)
			if err != nil || len(existing) > 0 {
				return err
			}
			secret := rig.Secret("default", "", "web")
			secret.GenerateName = "child-"
			_, err = secrets.Create(ctx, secret, metav1.CreateOptions{})
			creations.Add(fmt.Sprint("failed: ", err != nil))
			return err
		}, hark.Owns[corev1.Secret]())
		options.Name = "creator"
		options.EveryReplica = true
		rig.Start(t, hark.New(m.Manager, options))
		rig.Settle(time.Second)

		// The server stores the Secret, but neither a response nor an event says so
		// until well after the connection has been closed.
		p.Inject(harktest.Fault{Resource: "secrets", EventDelay: reconnectingEnds})
		p.Inject(harktest.Fault{Resource: "secrets", Verb: "create", Silent: true, Times: 1})
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		synctest.Wait()
		rig.Must(t, p.Put(rig.Secret("default", "child-1", "web")))

		p.loseEtcd(0)
		rig.Settle(longAfter)

		rig.WantEqual(t, p.closedConnections(), 1)
		rig.WantEqual(t, creations.All(), []string{"failed: true"})
		done.WantLast(t, "a")
	})
}
