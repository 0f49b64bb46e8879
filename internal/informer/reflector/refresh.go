package reflector

import "context"

// waiters tracks the waiting calls of Refresh, or those of CatchUp. Both bring
// the sink, which holds the reflector's copy of the objects, up to date on
// demand: Refresh by a list, and CatchUp preferably by a proof that nothing is
// missing (see proof.go).
//
// A list or proof that began before a call may lack changes that the caller
// knows of. So each call waits for the next one to begin, and then for it to
// end. In between, the call is said to be served.
//
// Reflector.mu guards all fields.
type waiters struct {
	// next is shared by the calls whose list or proof has not begun. It is nil if
	// there are none.
	next chan struct{}
	// served holds the channels of the calls whose list or proof has begun.
	served []chan struct{}
}

// join registers a call, and returns a channel that is closed when it may return.
func (w *waiters) join() <-chan struct{} {
	if w.next == nil {
		w.next = make(chan struct{})
	}
	return w.next
}

// serve records that a list or proof begins for all calls so far.
func (w *waiters) serve() {
	if w.next != nil {
		w.served = append(w.served, w.next)
		w.next = nil
	}
}

// release lets the served calls return.
func (w *waiters) release() {
	for _, done := range w.served {
		close(done)
	}
	w.served = nil
}

func (w *waiters) isEmpty() bool { return w.next == nil && len(w.served) == 0 }

// Refresh causes a consistent list that begins after the call, and waits for
// its end. It interrupts the running request or pause for that. But if a list
// for earlier calls is running, that list goes on, and all calls that arrive
// meanwhile share the next one.
//
// A list that finds an optional kind unavailable counts too. The error wraps
// the cause of ctx, or is ErrStopped.
func (r *Reflector) Refresh(ctx context.Context) error {
	// The first list does not count, because it may come from the server's cache.
	// After the sync, r.interrupt is also certain to be set.
	if err := r.WaitSync(ctx); err != nil {
		return err
	}

	// Let a list for earlier calls finish, or frequent calls would keep it from
	// ever ending. A pause between its tries may be cut short.
	r.mu.Lock()
	listed := r.refreshes.join()
	isPausing := !r.status.Retry.IsZero()
	if len(r.refreshes.served) == 0 || isPausing {
		r.interrupt()
	}
	r.mu.Unlock()

	return r.await(ctx, listed)
}

// CatchUp waits until the sink is at least as new as the server was at the
// call. It proves that without a list if it can: see the package comment. Any
// consistent list that begins after the call is enough too.
//
// CatchUp interrupts a watch or a pause, but no list or proof. Calls that
// arrive during a proof share the next one. Errors and unavailable kinds are as
// for Refresh.
func (r *Reflector) CatchUp(ctx context.Context) error {
	// Join before waiting for the sync, so that the first list can serve this call.
	r.mu.Lock()
	done := r.catchUps.join()
	if r.isInterruptible {
		r.interrupt()
	}
	r.mu.Unlock()

	if err := r.WaitSync(ctx); err != nil {
		return err
	}
	return r.await(ctx, done)
}

// await waits until done is closed, Run has ended, or ctx ends.
func (r *Reflector) await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-r.stopped:
		return ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// serveWaiters is called by Run at its start and after each interruption. It
// marks all waiting calls as served, and returns the input that makes the
// machine begin their list or proof. The returned context ends at the next
// interruption.
func (r *Reflector) serveWaiters(ctx context.Context) (context.Context, input) {
	r.mu.Lock()
	defer r.mu.Unlock()

	// Refresh takes precedence, because its list serves the calls of CatchUp too.
	in := input{kind: catchUpCalled}
	switch {
	case r.interrupt == nil:
		// This is the first call, at the start of Run.
		in.kind = started
	case !r.refreshes.isEmpty():
		in.kind = refreshed
	}

	r.refreshes.serve()
	r.catchUps.serve()
	r.isInterruptible = false
	ctx, r.interrupt = context.WithCancel(ctx)
	return ctx, in
}

// noteListBegins keeps CatchUp from interrupting the list that now begins. A
// consistent list shows the server's newest state, so it also serves the calls
// of CatchUp so far.
func (r *Reflector) noteListBegins(isConsistent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isInterruptible = false
	if isConsistent {
		r.catchUps.serve()
	}
}

// notePause lets CatchUp interrupt the pause that now begins. Before the first
// sync it may not, because there is nothing to catch up from.
func (r *Reflector) notePause(isSynced bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isInterruptible = isSynced
}

// freshness says whether a list or proof left the sink as new as the server was
// at its beginning.
type freshness uint8

const (
	sinkMayBeBehind freshness = iota
	sinkIsCurrent
)

func currentIf(isProven bool) freshness {
	if isProven {
		return sinkIsCurrent
	}
	return sinkMayBeBehind
}

// releaseWaiters is called at the end of a list or proof, and lets the calls
// return that it has served. If other calls are waiting, it interrupts Run for
// them. A list with an unreadable object counts, as it does for WaitSync,
// because that object may stay unreadable forever.
//
// result matters only for the calls of CatchUp. While a call of Refresh is
// served, the only thing that can end is the consistent list for that call.
func (r *Reflector) releaseWaiters(result freshness) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.refreshes.release()
	if result == sinkIsCurrent {
		r.catchUps.release()
	}

	// The calls that are left need another list or proof.
	r.isInterruptible = true
	if !r.refreshes.isEmpty() || !r.catchUps.isEmpty() {
		r.interrupt()
	}
}
