// Package neterr recognizes network errors on all operating systems.
//
// On Windows, constants such as syscall.ECONNREFUSED exist, but no socket
// returns them. So a comparison with them compiles, passes all tests with a fake
// network, and is false on a real one. The same goes for apimachinery's
// IsConnectionRefused and IsConnectionReset.
package neterr

import (
	"errors"
	"syscall"
)

// These are the errors of Windows Sockets. No other system has such high error
// numbers, so they need no build constraint. See
// https://learn.microsoft.com/windows/win32/winsock/windows-sockets-error-codes-2.
const (
	wsaConnAborted syscall.Errno = 10053
	wsaConnReset   syscall.Errno = 10054
	wsaTimedOut    syscall.Errno = 10060
	wsaConnRefused syscall.Errno = 10061
)

// IsRefused reports whether err, or an error that it wraps, says that a
// connection was refused.
func IsRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, wsaConnRefused)
}

// IsReset reports whether err, or an error that it wraps, says that an
// established connection was reset.
func IsReset(err error) bool {
	// Windows calls a connection aborted if the reset is the answer to a write.
	return errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, wsaConnReset) ||
		errors.Is(err, wsaConnAborted)
}

// IsTimeout reports whether err, or an error that it wraps, says that the
// operating system or a client gave up waiting.
func IsTimeout(err error) bool {
	// The Timeout method of syscall.Errno does not know this number.
	if errors.Is(err, wsaTimedOut) {
		return true
	}

	var cause interface{ Timeout() bool }
	return errors.As(err, &cause) && cause.Timeout()
}
