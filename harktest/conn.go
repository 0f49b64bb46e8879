package harktest

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"net/http"
	"sync"
)

// errBroken is the cause of contexts that end because the server broke the
// connection.
var errBroken = errors.New("harktest: the server broke the connection")

// connections tracks the open connections of a Server, so that Close, Restart
// and GoDown can break them. The zero value is ready to use.
//
// Each connection has a context, which is the parent of its requests' contexts.
// Closing the connection would not be enough: net/http notices a broken
// HTTP/1.1 connection only after the request's body has been read, and a
// request that a fault holds up must end before that.
type connections struct {
	served sync.WaitGroup // the connections that net/http still uses

	mu   sync.Mutex // guards open
	open map[net.Conn]context.CancelCauseFunc
}

// add tracks a new connection, and returns its context. It is the hook
// http.Server.ConnContext.
func (c *connections) add(ctx context.Context, conn net.Conn) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = map[net.Conn]context.CancelCauseFunc{}
	}
	c.open[conn] = cancel
	c.served.Add(1)
	return ctx
}

// trackState forgets a connection once net/http is done with it. It is the hook
// http.Server.ConnState.
func (c *connections) trackState(conn net.Conn, state http.ConnState) {
	if state != http.StateClosed && state != http.StateHijacked {
		return
	}

	c.mu.Lock()
	cancel, found := c.open[conn]
	delete(c.open, conn)
	c.mu.Unlock()

	if found {
		cancel(net.ErrClosed)
		c.served.Done()
	}
}

// closeAll resets every open connection, as the end of a process does, and
// cancels its requests. The connections stay in c.open until net/http reports
// them to trackState.
func (c *connections) closeAll() {
	c.mu.Lock()
	broken := maps.Clone(c.open)
	c.mu.Unlock()

	for conn, cancel := range broken {
		cancel(errBroken)
		reset(conn)
	}
}

// reset closes a connection abruptly: it skips the TLS close message, and makes
// TCP send a reset. It ignores errors, because net/http may have closed the
// connection already.
func reset(conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = conn.Close()
}
