package dropin

import "sync/atomic"

// callbackLock serializes the calls of a user's callback. client-go never calls
// a transform or an index function concurrently with itself, but here two
// goroutines need them: the one that reads the watch, and the one of ownWrites.
// An informer has one lock for its transform and another for its index
// functions, because in client-go these may run at the same time too.
//
// The lock also counts the calls, so that a waiting reader can tell a blocked
// callback from a busy one: see ownWrites.awaitWrite.
type callbackLock struct {
	// held contains a value while the lock is held. It is not a sync.Mutex
	// because waiting for a mutex keeps the clock of testing/synctest from
	// advancing, so a test whose callback sleeps would hang.
	held chan struct{}

	// steps counts the starts and the ends of calls, so it is odd during a call.
	steps atomic.Uint64
}

func newCallbackLock() *callbackLock { return &callbackLock{held: make(chan struct{}, 1)} }

func (l *callbackLock) lock()   { l.held <- struct{}{} }
func (l *callbackLock) unlock() { <-l.held }

// call calls f, and counts its start and its end. The caller holds l.
func (l *callbackLock) call[R any](f func(any) (R, error), value any) (R, error) {
	l.steps.Add(1)
	defer l.steps.Add(1)
	return f(value)
}

// hasNotReturnedSince reports whether a call is running now, and no call has
// returned since l.steps had the value step.
func (l *callbackLock) hasNotReturnedSince(step uint64) bool {
	now := l.steps.Load()
	isRunning := now%2 == 1

	// With no step in between, the same call is still running. A single step can
	// only be the start of this call. Any more would include the end of one.
	return isRunning && now-step <= 1
}
