package election_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

// balancedProcess is a process that reaches the server through a load balancer.
// It uses HTTP/2, so its requests share a connection that outlasts their timeouts.
type balancedProcess struct {
	rig.Rig
	t   *testing.T
	log logtest.Buffer

	mu     sync.Mutex
	onDial func() // may be nil
	closed int    // the connections that the process has closed
}

// countedConn counts itself in balancedProcess.closed.
type countedConn struct {
	net.Conn
	count func()
}

func (c countedConn) Close() error {
	c.count()
	return c.Conn.Close()
}

func newBalancedProcess(t *testing.T) *balancedProcess {
	p := &balancedProcess{Rig: rig.New(t), t: t}
	config := p.Config()

	transport := &http.Transport{Protocols: new(http.Protocols), MaxConnsPerHost: 1}
	transport.Protocols.SetUnencryptedHTTP2(true)
	transport.DialContext = p.dial
	config.Transport = transport

	p.Client = rig.Connect(t, config)
	return p
}

func (p *balancedProcess) dial(ctx context.Context, network, address string) (net.Conn, error) {
	p.mu.Lock()
	if p.onDial != nil {
		p.onDial()
	}
	p.mu.Unlock()

	conn, err := p.Config().Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return countedConn{Conn: conn, count: sync.OnceFunc(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.closed++
	})}, nil
}

func (p *balancedProcess) closedConnections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

func (p *balancedProcess) loggedReconnects() int {
	return strings.Count(p.log.String(), "reconnecting to the API server")
}

// loseEtcd stops the events of all watches, and applies a fault to all requests.
// The balancer needs some time to notice that. The first connection that is made
// afterwards reaches a healthy server.
func (p *balancedProcess) loseEtcd(fault harktest.Fault, noticedAfter time.Duration) {
	began := time.Now()
	healRequests := p.Inject(fault)
	healWatches := p.Inject(harktest.Fault{EventDelay: time.Hour})

	p.mu.Lock()
	defer p.mu.Unlock()
	p.onDial = func() {
		if time.Since(began) >= noticedAfter {
			healRequests()
			healWatches()
		}
	}
}

// runningManager records the ConfigMaps that the two controllers of a Manager
// have reconciled.
type runningManager struct {
	*hark.Manager
	asLeader, inEveryReplica rig.Lines
}

// startManager runs a Manager, and gives it half a minute to become the leader.
func (p *balancedProcess) startManager(o replicas.Options) *runningManager {
	o.Namespace = "default"
	elector := must.Get(replicas.New(p.Client, o))
	m := &runningManager{
		Manager: p.ManagerWith(hark.ManagerOptions{Replicas: elector, Logger: p.log.Logger()}),
	}

	succeed := func(context.Context, *hark.Cache, hark.Key) error { return nil }
	hark.New(m.Manager, rig.Calling(&m.asLeader, succeed))
	everywhere := rig.Calling(&m.inEveryReplica, succeed)
	everywhere.Name = "everywhere"
	everywhere.EveryReplica = true
	hark.New(m.Manager, everywhere)

	rig.Start(p.t, m)
	rig.Settle(30 * time.Second)
	return m
}

func TestReconnect_leavesAServerThatHasLostEtcd(t *testing.T) {
	silence := harktest.Fault{Silent: true}
	for name, test := range map[string]struct {
		options                  replicas.Options
		fault                    harktest.Fault
		noticedAfter, worksAfter time.Duration
		closed                   int
	}{
		"one Lease": {fault: silence, worksAfter: 17 * time.Second, closed: 1},
		"shards": {
			options: replicas.Options{Shards: 8},
			fault:   silence, worksAfter: 17 * time.Second, closed: 1,
		},
		"slow balancer": {
			fault: silence, noticedAfter: 40 * time.Second, worksAfter: time.Minute, closed: 4,
		},
		"the server's timeout comes before RenewDeadline": {
			options: replicas.Options{
				LeaseDuration: 137 * time.Second, RenewDeadline: 107 * time.Second, RetryPeriod: 26 * time.Second,
			},
			fault:      harktest.Fault{Delay: time.Minute, Code: http.StatusGatewayTimeout},
			worksAfter: 3 * time.Minute, closed: 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newBalancedProcess(t)
				test.options.Name = "x"
				m := p.startManager(test.options)

				// The second fault shows that the time limit and the warning start over.
				for i, object := range []string{"first", "second"} {
					p.loseEtcd(test.fault, test.noticedAfter)
					rig.Must(t, p.Put(rig.ConfigMap(object)))
					rig.Settle(test.worksAfter)
					m.asLeader.WantLast(t, object)
					m.inEveryReplica.WantLast(t, object)

					rig.Settle(2 * time.Minute)
					rig.WantEqual(t, p.closedConnections(), (i+1)*test.closed)
					rig.WantEqual(t, p.loggedReconnects(), i+1)
				}
			})
		})
	}
}

func TestReconnect_sparesTheSlowFirstListOfAStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		rig.Must(t, p.Put(rig.ConfigMap("a"), leaseOfAnotherReplica()))
		p.Inject(harktest.Fault{Resource: "configmaps", Delay: 50 * time.Second})
		p.Inject(harktest.Fault{Resource: "leases", Verb: "get", Silent: true})

		m := p.startManager(replicas.Options{Name: "x"})
		rig.Settle(21 * time.Second)
		m.inEveryReplica.WantLast(t, "a")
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
	rig.WantEqual(p.t, p.closedConnections(), 0)
	rig.WantEqual(p.t, p.loggedReconnects(), 0)
}

// The watch that reports the new leader shows that the server still has etcd.
func TestReconnect_sparesAFormerLeaderThatHasSeenItsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		p.startManager(replicas.Options{Name: "x"})

		p.Inject(harktest.Fault{Resource: "leases", Silent: true})
		rig.Settle(11 * time.Second)
		rig.Must(t, p.Put(leaseOfAnotherReplica()))
		rig.Settle(2 * time.Minute)
		p.wantTimeoutsWithoutReconnect()
	})
}

func TestReconnect_sparesAProcessThatHoldsAnotherShard(t *testing.T) {
	for _, lost := range []string{"x", "x-1"} {
		synctest.Test(t, func(t *testing.T) {
			p := newBalancedProcess(t)
			p.startManager(replicas.Options{Name: "x", Shards: 2})

			p.Inject(harktest.Fault{Resource: "leases", Name: lost, Silent: true})
			rig.Settle(2 * time.Minute)
			p.wantTimeoutsWithoutReconnect()
		})
	}
}

func TestReconnect_needsBothATimeoutAndALostLease(t *testing.T) {
	for name, fault := range map[string]harktest.Fault{
		"one renewal times out": {Verb: "update", Silent: true, Times: 1},
		"renewals are late":     {Delay: 8 * time.Second},
		"forbidden":             {Code: http.StatusForbidden},
		"overloaded":            {Code: http.StatusTooManyRequests},
		"a webhook fails":       {Code: http.StatusInternalServerError},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newBalancedProcess(t)
				p.startManager(replicas.Options{Name: "x"})

				p.Inject(fault)
				rig.Settle(2 * time.Minute)
				rig.WantEqual(t, p.FaultsMet() > 0, true)
				rig.WantEqual(t, p.closedConnections(), 0)
			})
		})
	}
}

func TestReconnect_endsIfTheServerStaysSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBalancedProcess(t)
		m := p.startManager(replicas.Options{Name: "x"})

		// The Lease is lost after 10 s, and four Lease durations are 60 s.
		const latency = 15 * time.Second
		heal := p.Inject(harktest.Fault{Delay: latency})
		rig.Settle(70 * time.Second)
		closed := p.closedConnections()
		if closed < 2 || closed > 6 {
			t.Errorf("%d connections were closed; want one for each RenewDeadline", closed)
		}

		// From now on, slow requests can finish.
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		rig.Settle(3 * latency)
		m.inEveryReplica.WantLast(t, "a")

		rig.Settle(10 * time.Minute)
		rig.WantEqual(t, p.closedConnections(), closed)
		rig.WantEqual(t, p.loggedReconnects(), 1)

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
		p.loseEtcd(harktest.Fault{Silent: true}, time.Hour)
		rig.Settle(2 * time.Minute)

		for line := range strings.Lines(p.log.String()) {
			isTimeout := strings.Contains(line, context.DeadlineExceeded.Error())
			if strings.Contains(line, "lease cannot be used") && !isTimeout {
				t.Errorf("logged: %s", line)
			}
		}

		// Later failures count again.
		p.GoDown()
		rig.Settle(10 * time.Second)
		if !regexp.MustCompile("lease cannot be used.*refused").MatchString(p.log.String()) {
			t.Errorf("the refused connection is not in the log:\n%s", p.log.String())
		}
	})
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
		rig.Settle(30 * time.Second)
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		rig.Settle(time.Second)
		other.asLeader.WantLast(t, "a")

		rig.Settle(2 * time.Minute)
		rig.WantEqual(t, p.loggedReconnects(), 1)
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

		// The server stores the Secret, but neither a response nor an event says so.
		p.Inject(harktest.Fault{Resource: "secrets", EventDelay: time.Minute})
		p.Inject(harktest.Fault{Resource: "secrets", Verb: "create", Silent: true, Times: 1})
		rig.Must(t, p.Put(rig.ConfigMap("a")))
		synctest.Wait()
		rig.Must(t, p.Put(rig.Secret("default", "child-1", "web")))

		p.loseEtcd(harktest.Fault{Silent: true}, 0)
		rig.Settle(2 * time.Minute)

		rig.WantEqual(t, p.closedConnections(), 1)
		rig.WantEqual(t, creations.All(), []string{"failed: true"})
		done.WantLast(t, "a")
	})
}
