package election

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http/httptrace"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/internal/client/neterr"
	"github.com/gocampus/hark/internal/support/opaque"
)

// This file lets a leader leave an API server that has lost etcd. Such a server
// still answers pings, so neither HTTP/2 nor a load balancer ends its
// connections. A leader on client-go exits when it loses its Lease, and so gets
// new connections to a healthy server. Hark does not exit. If the requests for
// the lost Lease time out, it takes three steps instead:
//
//  1. It waits, so that a standby on a healthy server takes the Lease first. That
//     is the better leader, because this process may have other clients whose
//     connections it cannot close.
//  2. It reconnects, by closing the connection of the next request that is slow or
//     times out. While the Lease is lost, each further timeout repeats that.
//  3. Once it has found a healthy server, it moves its lists and watches, by
//     closing their connections. After a GOAWAY, these are older than the
//     connection of the Lease, so step 2 does not reach them.
//
// Closing a connection cuts all requests on it. So it happens only in a process
// that would have exited on client-go.

// These times count in Lease durations, from the loss of the Lease.
const (
	// reconnectFrom is the end of the wait.
	reconnectFrom = 1

	// reconnectUntil is the end of the reconnecting. One attempt is not enough,
	// because the load balancer may not have noticed the fault yet. But without a
	// limit, no slow request could ever finish on a server that stays slow.
	reconnectUntil = 4
)

// reconnectState is shared by all shards, as the connections are. Elector.mu
// guards it.
type reconnectState struct {
	// pendingSince is when the Lease was lost. A timeout sets it, and step 2 clears
	// it, so each closed connection needs a timeout of its own. It counts only as
	// long as it isRecent.
	//
	// It stays set if the process renews the Lease or sees a successor during the
	// wait. Neither shows that its server is healthy, and it would never leave a
	// server that answers now and then.
	pendingSince time.Time

	// mustMoveWatches is set by each timeout for a lost Lease, and cleared by step 3.
	mustMoveWatches bool

	// closedAt is when step 2 or 3 last began to close connections, or zero.
	closedAt time.Time

	// isReported is set once step 2 is in the log, and cleared when a term ends.
	isReported bool

	reconnects int // see Status.Reconnects
	watchMoves int // see Status.WatchMoves
}

// This warning is logged when an election starts with a connection pool.
const (
	poolMessage = "client-go's connection pool is on, so a leader may stop working " +
		"for as long as one API server is faulty"
	poolHint = "turn the pool off: remove MinConnectionPoolSize from the rest.Config, " +
		"or min-connection-pool-size from the kubeconfig"
)

// HasConnectionPool reports whether the client's configuration spreads requests
// over several connections. The three steps do not reach all of those, and do not
// even begin while the Lease is renewed on a healthy one.
func (e *Elector) HasConnectionPool() bool {
	// The field is new in client-go 0.38, and Hark also builds with older versions.
	config := reflect.ValueOf(opaque.Unwrap(e.leases.client).Config).Elem()
	size := config.FieldByName("MinConnectionPoolSize")
	return size.CanInt() && size.Int() > 1
}

// traceConnection returns a context for one request. used then holds the
// connection of that request, or nil if it has not got one.
func traceConnection(ctx context.Context) (traced context.Context, used *atomic.Pointer[net.Conn]) {
	// A transport may call GotConn even after the request has timed out.
	used = new(atomic.Pointer[net.Conn])
	trace := &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { used.Store(&info.Conn) },
	}
	return httptrace.WithClientTrace(ctx, trace), used
}

// isTimeout reports whether the client or the server has given up waiting for a
// request. With a long RenewDeadline, the server is the first to do so.
func isTimeout(err error) bool { return neterr.IsTimeout(err) || apierrors.IsTimeout(err) }

// recordTimeout begins the three steps, if a request has timed out for a Lease that
// is lost. The caller does not hold mu.
func (s *shard) recordTimeout() {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()
	if !s.hasJustLostLastLease(now) {
		return
	}

	// If the Lease has come back and was lost again, the wait does not start over.
	if !s.isRecent(s.reconnect.pendingSince, now) {
		s.reconnect.pendingSince = s.machine.HoldsUntil()
	}

	// Step 3 is needed even if step 2 never comes. During the wait, a GOAWAY may
	// take the requests for the Lease to a healthy server, and leave the watches.
	s.reconnect.mustMoveWatches = true
}

// hasJustLostLastLease reports whether this process has recently failed to renew
// the Lease, has seen no successor, and holds no other Lease. The caller holds mu.
func (s *shard) hasJustLostLastLease(now time.Time) bool {
	for _, other := range s.shards {
		if other.machine.HoldsLease(now) {
			return false
		}
	}
	return s.machine.IsRecordedHolder() && s.isRecent(s.machine.HoldsUntil(), now)
}

// isRecent reports whether the loss of a Lease is still a reason to reconnect. That
// is false for the zero time.
func (s *shard) isRecent(loss, now time.Time) bool {
	return now.Sub(loss) < reconnectUntil*s.times.Duration
}

// waitsForStandby reports whether step 1 goes on. It ends early once others have
// taken all Leases, because a standby may send no further request that could lead to
// step 2. The caller holds mu.
func (s *shard) waitsForStandby(now time.Time) bool {
	isEarly := now.Sub(s.reconnect.pendingSince) < reconnectFrom*s.times.Duration
	return isEarly && s.isRecordedInAnyLease()
}

// reconnectIfDue takes step 2, after a request for the Lease has timed out or was
// slow on conn. The caller does not hold mu.
func (s *shard) reconnectIfDue(conn net.Conn) {
	s.mu.Lock()
	now := time.Now()
	isDue := s.isRecent(s.reconnect.pendingSince, now) && !s.waitsForStandby(now)
	if isDue {
		s.reconnect.pendingSince = time.Time{}
		s.reconnect.closedAt = now
		s.reportReconnect()
	}
	s.mu.Unlock()

	// Closing a TLS connection can block for seconds, so the lock is not held.
	if isDue {
		_ = conn.Close() // another request may have closed it already
	}
}

// reportReconnect puts step 2 into the status and the log, once for each
// interruption of the work. The caller holds mu.
func (s *shard) reportReconnect() {
	if s.reconnect.isReported {
		return
	}

	s.reconnect.isReported = true
	s.reconnect.reconnects++
	s.notifyStatusChanged()
	s.log(slog.LevelWarn, "lease requests time out, reconnecting to the API server",
		"limit", reconnectUntil*s.times.Duration, "hint", reconnectHint)
}

const reconnectHint = "this also interrupts other requests; check that each API server can " +
	"reach etcd, or raise RenewDeadline and LeaseDuration if the server is only slow"

// moveWatchesIfDue takes step 3, after a request for the Lease has succeeded quickly
// on conn. The informers resume their watches as after any lost connection. The
// caller does not hold mu.
func (s *shard) moveWatchesIfDue(conn net.Conn) {
	s.mu.Lock()
	others := s.recordQuickAnswer(time.Now(), conn)
	s.mu.Unlock()

	// A watch may not have noticed yet that step 2 has closed its connection. That
	// is no move to report.
	hasMoved := false
	for _, other := range others {
		if err := other.Close(); !errors.Is(err, net.ErrClosed) {
			hasMoved = true
		}
	}
	if hasMoved {
		s.reportMovedWatches()
	}
}

// recordQuickAnswer notes that a connection is healthy, and returns the others
// that the caller must close. The caller holds mu.
func (s *shard) recordQuickAnswer(now time.Time, healthy net.Conn) (mustClose []net.Conn) {
	if !s.reconnect.mustMoveWatches {
		return nil
	}

	// Wait until no shard can repeat step 2. Otherwise, if only some requests
	// time out, each of them would lead to another move, and no list could finish.
	mayReconnect := func(other *shard) bool { return other.hasJustLostLastLease(now) }
	if slices.ContainsFunc(s.shards, mayReconnect) {
		return nil
	}

	s.reconnect.mustMoveWatches = false
	s.reconnect.closedAt = now
	return opaque.Unwrap(s.leases.client).InUse.Except(healthy)
}

// reportMovedWatches puts step 3 into the status and the log. The caller does not
// hold mu.
func (s *shard) reportMovedWatches() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.reconnect.watchMoves++
	s.notifyStatusChanged()
	s.log(slog.LevelWarn,
		"lease requests succeed again, moving lists and watches off their old connections",
		"hint", reconnectHint)
}

// mayBeCutByReconnect reports whether a request may have failed only because this
// process has just closed its connection. It goes by the time, because HTTP/2
// has no particular error for that. The caller holds mu.
func (s *shard) mayBeCutByReconnect(err error) bool {
	return !isTimeout(err) && time.Since(s.reconnect.closedAt) < s.times.Retry
}
