package connection

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
)

// namedConn is a connection that can only be compared and printed.
type namedConn struct {
	net.Conn
	name string
}

var older, newer net.Conn = namedConn{name: "older"}, namedConn{name: "newer"}

// startRequest records a request that has got the connections one after another.
func startRequest(t *testing.T, u *InUse, conns ...net.Conn) (end func()) {
	ctx, cancel := context.WithCancel(t.Context())
	for _, conn := range conns {
		u.Record(ctx, conn)
	}
	return cancel
}

func wantConns(t *testing.T, got []net.Conn, want ...net.Conn) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got the connections %v; want %v", got, want)
	}
}

func TestInUse_keepsAConnectionUntilItsLastRequestEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u InUse
		endFirst := startRequest(t, &u, older)
		endSecond := startRequest(t, &u, older)
		startRequest(t, &u, newer)

		endFirst()
		synctest.Wait()
		wantConns(t, u.Except(newer), older)

		endSecond()
		synctest.Wait()
		wantConns(t, u.Except(newer))
		wantConns(t, u.Except(older), newer)
	})
}

func TestInUse_followsARequestThatIsRepeated(t *testing.T) {
	var u InUse
	startRequest(t, &u, older, newer)
	wantConns(t, u.Except(newer))
}

// A transport may report a connection after its request was canceled.
func TestInUse_forgetsARequestThatHasAlreadyEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()

		var u InUse
		u.Record(ctx, older)
		synctest.Wait()
		wantConns(t, u.Except(newer))
	})
}

func TestInUse_acceptsConnectionsOfAnIncomparableType(t *testing.T) {
	type bufferedConn struct {
		net.Conn
		_ []byte
	}

	// The type of the second is comparable, but what it wraps is not.
	for _, conn := range []net.Conn{bufferedConn{}, namedConn{Conn: bufferedConn{}}} {
		var u InUse
		startRequest(t, &u, conn)
		for _, spared := range []net.Conn{conn, newer} {
			if got := u.Except(spared); len(got) != 1 {
				t.Errorf("Except(%v) = %v; want %v", spared, got, conn)
			}
		}
	}
}
