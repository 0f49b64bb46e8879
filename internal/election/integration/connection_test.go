package integration

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// faultBegins is the age of a test at which its network becomes slow.
const faultBegins = 11 * time.Second

// slowNetwork describes a fault of HTTP/1.1 connections. Its times count from faultBegins.
type slowNetwork struct {
	// latency returns how late the bytes of a connection arrive, given when that was opened.
	latency func(opened, now time.Duration) time.Duration
	// connect is the time that a new connection takes.
	connect time.Duration
	// refuses makes new connections fail instead.
	refuses bool

	logger *slog.Logger // may be nil
}

// lateConn delays what it receives.
type lateConn struct {
	net.Conn
	wait func()
}

func (c lateConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == nil {
		c.wait()
	}
	return n, err
}

// lead holds a Lease for three minutes, and returns the number of connections that were
// opened in the last one. It fails the test if the Lease is lost.
func (n slowNetwork) lead(t *testing.T) (recentDials int32) {
	t.Helper()
	zero := time.Now().Add(faultBegins)
	var dials atomic.Int32

	// An event would otherwise arrive at the same virtual time as the response, in either order.
	r := rig.New(t)
	r.Inject(harktest.Fault{Verb: "watch", EventDelay: 10 * time.Millisecond})

	config := r.Config()
	dial := config.Dial
	config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		dials.Add(1)
		opened := time.Since(zero)
		if opened > 0 && n.refuses {
			return nil, syscall.ECONNREFUSED
		}
		if opened > 0 {
			_ = sleep.For(t.Context(), n.connect)
		}
		conn, err := dial(ctx, network, address)
		return lateConn{Conn: conn, wait: func() {
			if now := time.Since(zero); now > 0 {
				_ = sleep.For(t.Context(), n.latency(opened, now))
			}
		}}, err
	}

	options := election.Options{Namespace: "default", Name: "x", Logger: cmp.Or(n.logger, rig.Quiet)}
	e := must.Get(election.New(rig.Connect(t, config), options))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	time.AfterFunc(2*time.Minute, func() { dials.Store(0) })
	rig.Must(t, e.Lead(ctx, func(context.Context, int) {}))
	return dials.Load()
}

func TestLead_leavesAServerThatGetsTooSlowOverHTTP1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The first attempts fill the pool with connections to the slow server. Then the
		// load balancer notices the fault.
		slowNetwork{latency: func(opened, now time.Duration) time.Duration {
			switch {
			case opened > 10*time.Second:
				return 0
			case now < time.Minute:
				return 4500 * time.Millisecond
			}
			return 7 * time.Second
		}}.lead(t)
	})
}

// Up to a latency of 5 s, client-go keeps its Lease on the one connection that it has.
func TestLead_keepsItsHTTP1ConnectionsIfAllServersAreSlow(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct{ latency, connect time.Duration }{
		{2200 * ms, 5000 * ms},
		{2500 * ms, 20000 * ms},
		{2900 * ms, 7000 * ms},
		{3300 * ms, 3300 * ms},
		{4300 * ms, 4300 * ms},
		{4100 * ms, 2500 * ms},
		{4800 * ms, 0},
		{5300 * ms, 1200 * ms}, // late enough for a last repetition of each renewal
	} {
		t.Run(c.latency.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				latency := func(_, _ time.Duration) time.Duration { return c.latency }
				dials := slowNetwork{latency: latency, connect: c.connect}.lead(t)

				// The pool may still grow. A connection for each renewal would make ten or more.
				if dials > 5 {
					t.Errorf("%d new connections in the last minute; want hardly any", dials)
				}
			})
		})
	}
}

func TestLead_keepsItsHTTP1ConnectionIfNewOnesAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// The extra attempts fail, but each renewal succeeds.
		var warnings rig.Lines
		latency := func(_, _ time.Duration) time.Duration { return 3 * time.Second }
		slowNetwork{latency: latency, refuses: true, logger: rig.LogWarningsTo(&warnings)}.lead(t)
		warnings.Want(t, "")
	})
}
