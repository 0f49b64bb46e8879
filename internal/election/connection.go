package election

import (
	"context"
	"errors"
	"net/http/httptrace"
	"time"
)

// Over HTTP/2, all requests for Leases share one connection. Over HTTP/1.1, attempts that
// overlap need one each, and a timeout closes it. This file keeps that from costing a Lease
// which client-go, whose attempts follow each other on one connection, would have kept.

// slowConnect is the time for a new connection from which the old ones are worth keeping.
const slowConnect = time.Second

// errNoConnection is the cause for which a backup request is dropped.
var errNoConnection = errors.New("no connection is free")

// withTimeout limits the wait for a connection, and then the wait for the response. If
// they shared one limit, a slow network would make each request on a new connection time
// out, and the next one would need a new connection again. After a timeout, the cause of
// the context is context.DeadlineExceeded.
//
// A backup (see lease.Machine.IsBackup) hardly waits for a connection. It would otherwise
// get that of the write which it backs up, and hold it when the next renewal needs it.
// The connection that it has begun to open still serves a later request.
func (c *leaseClient) withTimeout(
	ctx context.Context, timeout time.Duration, isBackup bool,
) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })

	// This timer runs only from GetConn until GotConn.
	connecting := time.AfterFunc(timeout, func() {
		c.connectsSlowly.Store(true)
		if isBackup {
			cancel(errNoConnection)
		}
	})
	connecting.Stop()
	patience := slowConnect
	if isBackup && c.connectsSlowly.Load() {
		patience /= 10
	}

	trace := &httptrace.ClientTrace{
		GetConn: func(string) { connecting.Reset(patience) },
		GotConn: func(conn httptrace.GotConnInfo) {
			timer.Reset(timeout)

			// Getting an old connection quickly says nothing about the time for a new one.
			if isQuick := connecting.Stop(); isQuick && !conn.Reused {
				c.connectsSlowly.Store(false)
			}
		},
	}
	return httptrace.WithClientTrace(ctx, trace), func() {
		timer.Stop()
		connecting.Stop()
		cancel(nil)
	}
}

// preferNewConnection makes the next request open a connection, unless that is slow. The
// idle ones may all lead to a server that has become too slow.
func (c *leaseClient) preferNewConnection() {
	if !c.connectsSlowly.Load() {
		c.client.CloseIdle()
	}
}
