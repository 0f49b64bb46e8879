// Package chans has the operations on signal channels that never block.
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

// TrySignal sends a value, unless the channel is full.
func TrySignal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
