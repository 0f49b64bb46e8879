package neterr

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
)

// verdict holds the results of the three functions for one error.
type verdict struct{ refused, reset, timeout bool }

func check(t *testing.T, err error, want verdict) {
	t.Helper()
	if got := (verdict{IsRefused(err), IsReset(err), IsTimeout(err)}); got != want {
		t.Errorf("%v: %+v; want %+v", err, got, want)
	}
}

func TestErrors_areRecognizedForAllSystems(t *testing.T) {
	for cause, want := range map[error]verdict{
		syscall.ECONNREFUSED:             {refused: true},
		wsaConnRefused:                   {refused: true},
		syscall.ECONNRESET:               {reset: true},
		wsaConnReset:                     {reset: true},
		wsaConnAborted:                   {reset: true},
		syscall.ETIMEDOUT:                {timeout: true},
		wsaTimedOut:                      {timeout: true},
		os.ErrDeadlineExceeded:           {timeout: true},
		errors.New("connection refused"): {},
	} {
		check(t, cause, want)
		check(t, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", cause)}, want)
	}
	check(t, nil, verdict{})
}

func TestErrors_areRecognizedOnRealSockets(t *testing.T) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := listener.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}

	// With a linger time of zero, Close resets the connection.
	if err := errors.Join(server.SetLinger(0), server.Close(), listener.Close()); err != nil {
		t.Fatal(err)
	}

	t.Run("refused", func(t *testing.T) {
		_, err := net.Dial("tcp", listener.Addr().String())
		check(t, err, verdict{refused: true})
	})
	t.Run("reset", func(t *testing.T) {
		_, err := client.Read(make([]byte, 1))
		if err == io.EOF {
			t.Skip("needs SO_LINGER to reset a connection, but the system closed it normally")
		}
		check(t, err, verdict{reset: true})
	})
}
