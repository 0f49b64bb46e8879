package cluster

import (
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"
)

// port reserves a loopback port. A socket is bound to it and never listens, so no
// other program gets the port, and connections are refused while the API server is
// down. The API server can still listen on it, because both use SO_REUSEPORT.
type port struct {
	number int
	fd     int
}

// reservePort reserves a free port until release.
func reservePort() (*port, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("cluster: port: %w", err)
	}
	number, err := bindLoopback(fd)
	if err != nil {
		_ = unix.Close(fd) // the error before says more
		return nil, fmt.Errorf("cluster: port: %w", err)
	}
	return &port{number: number, fd: fd}, nil
}

func bindLoopback(fd int) (int, error) {
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1); err != nil {
		return 0, err
	}
	if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return 0, err
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		return 0, err
	}
	inet, ok := name.(*unix.SockaddrInet4)
	if !ok {
		return 0, syscall.EAFNOSUPPORT
	}
	return inet.Port, nil
}

// release gives the port back.
func (p *port) release() { _ = unix.Close(p.fd) } // nothing to do about an error
