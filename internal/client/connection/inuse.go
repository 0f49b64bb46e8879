package connection

import (
	"context"
	"net"
	"reflect"
	"sync"
)

// InUse records which network connection each running list or watch uses, so that
// package election can move them away from a faulty server. The zero value is
// ready to use. It is safe for concurrent use.
type InUse struct {
	mu sync.Mutex

	// conns has an entry for each running request, under the Done channel of its
	// context. With HTTP/2, many entries have the same connection.
	conns map[<-chan struct{}]net.Conn
}

// Record notes that a request uses conn, until ctx ends. ctx must belong to that
// request alone, and must be canceled when it is over. If the transport repeats
// the request on another connection, a second call replaces the first.
func (u *InUse) Record(ctx context.Context, conn net.Conn) {
	request := ctx.Done()

	u.mu.Lock()
	if u.conns == nil {
		u.conns = map[<-chan struct{}]net.Conn{}
	}
	u.conns[request] = conn
	u.mu.Unlock()

	context.AfterFunc(ctx, func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		delete(u.conns, request)
	})
}

// Except returns the connection of each running request that does not use spared.
// A connection that several requests share appears once for each.
func (u *InUse) Except(spared net.Conn) []net.Conn {
	// Without TLS, a connection has whatever type a custom Dial returns, and ==
	// panics for some types. Such a connection cannot be recognized, and so is not
	// spared.
	canCompare := reflect.ValueOf(spared).Comparable()

	u.mu.Lock()
	defer u.mu.Unlock()

	var others []net.Conn
	for _, conn := range u.conns {
		if !canCompare || conn != spared {
			others = append(others, conn)
		}
	}
	return others
}
