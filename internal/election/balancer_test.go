package election_test

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// serverTimeout is how long an API server waits for etcd before it answers 504.
const serverTimeout = time.Minute

// balancer stands for a load balancer and its API servers, as one process sees
// them. It speaks HTTP/2, so requests share a connection that outlasts their
// timeouts. Healthy connections lead to the test's server.
//
// The loss of etcd belongs to a connection, and never heals. So a process
// recovers only those requests that it moves to another connection.
type balancer struct {
	transport *http.Transport // of the process
	proxy     *httputil.ReverseProxy
	listener  pipeListener

	mu          sync.Mutex
	conns       []*balancedConn
	faultyUntil time.Time // until then, new connections reach the faulty server too
}

// balancedConn is the process's end of a connection.
type balancedConn struct {
	net.Conn
	hasLostEtcd atomic.Bool
	isClosed    atomic.Bool
}

// Close fails the second time, as with TCP and TLS.
func (c *balancedConn) Close() error {
	wasClosed := c.isClosed.Swap(true)
	if wasClosed {
		return net.ErrClosed
	}
	return c.Conn.Close()
}

// serverConn is the other end. It is also the key under which the context of a
// request holds the *balancedConn.
type serverConn struct {
	net.Conn
	client *balancedConn
}

func newBalancer(t *testing.T, upstream *rest.Config) *balancer {
	b := &balancer{listener: pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}}

	b.proxy = httputil.NewSingleHostReverseProxy(must.Get(url.Parse(upstream.Host)))
	b.proxy.Transport = &http.Transport{DialContext: upstream.Dial}
	b.proxy.ErrorLog = log.New(io.Discard, "", 0)

	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	b.transport = &http.Transport{Protocols: protocols, DialContext: b.dial, MaxConnsPerHost: 1}

	server := &http.Server{Protocols: protocols, Handler: b, ErrorLog: b.proxy.ErrorLog}
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return context.WithValue(ctx, serverConn{}, c.(serverConn).client)
	}
	go server.Serve(b.listener)
	t.Cleanup(func() { rig.Must(t, server.Close()) })
	return b
}

// config returns the configuration for the process.
func (b *balancer) config() *rest.Config {
	return &rest.Config{Host: "http://balancer.test", Transport: b.transport, QPS: -1}
}

func (b *balancer) dial(context.Context, string, string) (net.Conn, error) {
	clientEnd, serverEnd := net.Pipe()
	conn := &balancedConn{Conn: clientEnd}

	b.mu.Lock()
	conn.hasLostEtcd.Store(time.Now().Before(b.faultyUntil))
	b.conns = append(b.conns, conn)
	b.mu.Unlock()

	select {
	case b.listener.conns <- serverConn{Conn: serverEnd, client: conn}:
		return conn, nil
	case <-b.listener.closed:
		return nil, net.ErrClosed
	}
}

func (b *balancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn := r.Context().Value(serverConn{}).(*balancedConn)
	switch {
	case r.URL.Path == "/goaway":
		// HTTP/2 turns this header into a GOAWAY.
		w.Header().Set("Connection", "close")
	case conn.hasLostEtcd.Load():
		select {
		case <-time.After(serverTimeout):
			w.WriteHeader(http.StatusGatewayTimeout)
		case <-r.Context().Done():
		}
	default:
		b.proxy.ServeHTTP(silencedWriter{ResponseWriter: w, conn: conn}, r)
	}
}

// loseEtcd silences the watches of all present connections, and lets their other
// requests time out. The same happens to new connections, until the balancer has
// noticed the fault.
func (b *balancer) loseEtcd(noticedAfter time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.faultyUntil = time.Now().Add(noticedAfter)
	for _, conn := range b.conns {
		conn.hasLostEtcd.Store(true)
	}
}

// loseEtcdOnNewest is like loseEtcd if older connections lead to other servers.
func (b *balancer) loseEtcdOnNewest() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.conns[len(b.conns)-1].hasLostEtcd.Store(true)
}

// goAway sends a GOAWAY, as an API server with --goaway-chance does. Running
// requests stay on their connection, and later ones get a new one.
func (b *balancer) goAway() {
	client := http.Client{Transport: b.transport}
	_ = must.Get(client.Get(b.config().Host + "/goaway")).Body.Close()
	rig.Settle(0)
}

func (b *balancer) closedConnections() (closed int) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, conn := range b.conns {
		if conn.isClosed.Load() {
			closed++
		}
	}
	return closed
}

// silencedWriter drops the rest of a response once its server has lost etcd.
type silencedWriter struct {
	http.ResponseWriter
	conn *balancedConn
}

func (w silencedWriter) Write(data []byte) (int, error) {
	if w.conn.hasLostEtcd.Load() {
		return len(data), nil
	}
	return w.ResponseWriter.Write(data)
}

// Unwrap lets the proxy flush the events of a watch.
func (w silencedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// pipeListener accepts the connections that balancer.dial makes.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l pipeListener) Close() error {
	close(l.closed)
	return nil
}

func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }
