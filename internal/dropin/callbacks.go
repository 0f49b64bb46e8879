package dropin

import "sync/atomic"

// callbackLock makes the calls of the user's functions take turns, because the
// watch and the writes of the process both need them. As in client-go, a call of
// the transform excludes only other such calls, and so do the index functions.
type callbackLock struct {
	// held has a value while the lock is held. A mutex would stop the clock of
	// testing/synctest while a callback sleeps.
	held chan struct{}

	// steps counts the starts and the ends of calls, so it is odd during a call.
	steps atomic.Uint64
}

func newCallbackLock() *callbackLock { return &callbackLock{held: make(chan struct{}, 1)} }

func (l *callbackLock) lock()   { l.held <- struct{}{} }
func (l *callbackLock) unlock() { <-l.held }

// call calls a function of the user. The caller holds the lock.
func call[R any](l *callbackLock, f func(any) (R, error), value any) (R, error) {
	l.steps.Add(1)
	defer l.steps.Add(1)
	return f(value)
}

// isStillIn reports whether a call is running, and none has returned since an
// earlier value of steps.
func (l *callbackLock) isStillIn(step uint64) bool {
	now := l.steps.Load()
	return now%2 == 1 && now-step <= 1
}
