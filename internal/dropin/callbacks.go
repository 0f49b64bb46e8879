package dropin

import "sync/atomic"

// callbackLock serializes the calls of a user's callback, which both the watch
// and ownWrites make. An informer has one for its transform and one for its
// index functions, so these two do not exclude each other, as in client-go.
//
// The lock also counts the calls, so that a waiting reader can tell a blocked
// callback from a busy one: see ownWrites.awaitWrite.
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

// call calls f, and counts its start and its end. The caller holds l.
func call[R any](l *callbackLock, f func(any) (R, error), value any) (R, error) {
	l.steps.Add(1)
	defer l.steps.Add(1)
	return f(value)
}

// isStillIn reports whether a call is running, and no call has returned since
// l.steps had the value step.
func (l *callbackLock) isStillIn(step uint64) bool {
	now := l.steps.Load()
	isRunning := now%2 == 1

	// With no step in between, the same call is still running. A single step can
	// only be the start of this call. Any more would include the end of one.
	return isRunning && now-step <= 1
}
