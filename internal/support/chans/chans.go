// Package chans provides non-blocking operations on channels that carry only a
// signal.
package chans

// IsClosed reports whether c is closed. It is only for channels on which nothing
// is sent, because it would consume a value. It returns false for nil.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// TrySignal sends on c, unless that would block. With a buffer of one, any
// number of calls leave a single wake-up for the receiver.
func TrySignal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
