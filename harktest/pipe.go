package harktest

import (
	"context"
	"net"
	"sync"
	"syscall"
)

// pipeHost is the host name of an in-memory server.
const pipeHost = "harktest.local"

// pipeListener is the net.Listener of a server with Options.InMemory. Its
// connections are pipes within the process. Unlike waiting for a socket, waiting
// for a pipe lets the clock of a testing/synctest bubble advance.
type pipeListener struct {
	conns chan net.Conn // unbuffered; passes the server's ends from dial to Accept
	done  chan struct{} // closed when the listener is
	close func()        // closes done, and may be called more than once
}

func newPipeListener() *pipeListener {
	l := &pipeListener{conns: make(chan net.Conn), done: make(chan struct{})}
	l.close = sync.OnceFunc(func() { close(l.done) })
	return l
}

// Accept implements net.Listener.
func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *pipeListener) Close() error {
	l.close()
	return nil
}

// Addr implements net.Listener.
func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Net: "pipe", Name: pipeHost} }

// dial returns the client's end of a new connection, once the listener accepts
// it. A closed listener refuses the connection, as a closed port does.
func (l *pipeListener) dial(ctx context.Context) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.done:
		return nil, &net.OpError{Op: "dial", Net: "pipe", Err: syscall.ECONNREFUSED}
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
