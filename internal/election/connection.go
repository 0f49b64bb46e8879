package election

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"time"
)

// Over HTTP/2, all requests for Leases share one connection. Over HTTP/1.1, attempts that
// overlap need one each, and a timeout closes it. This file keeps that from costing a Lease
// which client-go, whose attempts follow each other on one connection, would have kept.

// slowConnect is the time for a new connection from which the old ones are worth keeping.
const slowConnect = time.Second

var (
	// errTimeout is the error of a request that has timed out.
	errTimeout = fmt.Errorf("a request has timed out: %w", context.DeadlineExceeded)

	// errDropped is the error of a backup request that has got no connection.
	errDropped = errors.New("no connection is free")
)

// limit calls send with a context that ends after a timeout. It returns errTimeout,
// errDropped, or the result of send.
//
// A backup (see lease.Machine.IsBackup) hardly waits for a connection. It would otherwise
// get that of the write which it backs up, and hold it when the next renewal needs it.
// The connection that it has begun to open still serves a later request.
func (c *leaseClient) limit(
	ctx context.Context, timeout time.Duration, isBackup bool, send func(context.Context) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ctx, stop := context.WithTimeoutCause(ctx, timeout, errTimeout)
	defer stop()

	noteNoConnection := func() {
		c.connectsSlowly.Store(true)
		if isBackup {
			cancel(errDropped)
		}
	}
	patience := slowConnect
	if isBackup && c.connectsSlowly.Load() {
		patience /= 10
	}

	// This timer runs only from GetConn until GotConn.
	connecting := time.AfterFunc(patience, noteNoConnection)
	connecting.Stop()
	err := send(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { connecting.Reset(patience) },
		GotConn: func(conn httptrace.GotConnInfo) {
			// Getting an old connection quickly says nothing about the time for a new one.
			if isQuick := connecting.Stop(); isQuick && !conn.Reused {
				c.connectsSlowly.Store(false)
			}
		},
	}))
	if hasFailedToConnect := connecting.Stop(); hasFailedToConnect {
		noteNoConnection()
	}

	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx) // the transport may only say that the request was cancelled
	}
	return err
}

// preferNewConnection makes the next request open a connection, unless that is slow. The
// idle ones may all lead to a server that has become too slow.
func (c *leaseClient) preferNewConnection() {
	if !c.connectsSlowly.Load() {
		c.client.CloseIdle()
	}
}
