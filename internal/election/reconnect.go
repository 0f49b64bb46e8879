package election

import (
	"context"
	"log/slog"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/internal/client/neterr"
)

// This file lets a leader leave an API server that has lost etcd. Such a server
// still answers pings, so neither HTTP/2 nor a load balancer ends its
// connections. A leader on client-go exits when it loses its Lease, and so gets a
// new connection to a healthy server. Hark does not exit, so it closes the
// connection instead.
//
// That also cuts all other requests on the connection. So it happens only in a
// process that would have exited on client-go.

// reconnectDurations is for how many Lease durations a process closes connections
// after it has lost its Lease. One attempt is not enough, because the load balancer
// may not have noticed the fault yet. But without a limit, no slow request could
// ever finish on a server that stays slow.
const reconnectDurations = 4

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

// reconnectIfLost closes the connection on which a request for the Lease has timed
// out, if this process has just lost its last Lease. The caller does not hold mu.
func (s *shard) reconnectIfLost(conn net.Conn) {
	s.mu.Lock()
	now := time.Now()
	isLost := s.hasJustLostLastLease(now)
	if isLost {
		s.recordReconnect(now)
	}
	s.mu.Unlock()

	// Closing a TLS connection can block for seconds, so the lock is not held.
	if isLost {
		_ = conn.Close() // another request may have closed it already
	}
}

// hasJustLostLastLease reports whether this process has recently failed to renew
// the Lease, and holds no other. The caller holds mu.
func (s *shard) hasJustLostLastLease(now time.Time) bool {
	for _, other := range s.shards {
		if other.machine.HoldsLease(now) {
			return false
		}
	}

	// A process that has seen another holder is an ordinary standby.
	isRecent := now.Sub(s.machine.HoldsUntil()) < reconnectDurations*s.times.Duration
	return s.machine.IsRecordedHolder() && isRecent
}

// recordReconnect notes that a connection is being closed. It reports that once
// for each interruption of the work. The caller holds mu.
func (s *shard) recordReconnect(now time.Time) {
	isReported := !s.reconnectedAt.IsZero()
	s.reconnectedAt = now
	if isReported {
		return
	}

	s.reconnects++
	s.notifyStatusChanged()
	s.log(slog.LevelWarn, "lease requests time out, reconnecting to the API server",
		"limit", reconnectDurations*s.times.Duration,
		"hint", "this also interrupts other requests; check that each API server can reach etcd, "+
			"or raise RenewDeadline and LeaseDuration if the server is only slow")
}

// mayBeCutByReconnect reports whether a request may have failed only because this
// process has just closed its connection. It goes by the time, because HTTP/2
// has no particular error for that. The caller holds mu.
func (s *shard) mayBeCutByReconnect(err error) bool {
	return !isTimeout(err) && time.Since(s.reconnectedAt) < s.times.Retry
}
