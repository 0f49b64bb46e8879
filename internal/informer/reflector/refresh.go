package reflector

import "context"

// refreshWaiters has the calls of Refresh that wait. Guarded by Reflector.mu.
type refreshWaiters struct {
	next      chan struct{}      // of calls whose list has not begun, or nil
	served    []chan struct{}    // of calls that the end of the next list releases
	interrupt context.CancelFunc // ends the request or pause of Run; nil before Run
}

// Refresh waits for a consistent list that begins after the call. It ends the watch or the pause for
// that. Calls during such a list share the next one. The error wraps the cause of ctx, or is ErrStopped.
func (r *Reflector) Refresh(ctx context.Context) error {
	if err := r.WaitSync(ctx); err != nil { // the first list may come from the server's cache
		return err
	}
	r.mu.Lock()
	f := &r.refresh
	if f.next == nil {
		f.next = make(chan struct{})
	}
	listed := f.next
	if len(f.served) == 0 || !r.status.Retry.IsZero() {
		f.interrupt()
	}
	r.mu.Unlock()
	select {
	case <-listed:
		return nil
	case <-r.stopped:
		return ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// cancelOnRefresh returns a context that Refresh ends. A consistent list must follow the call.
func (r *Reflector) cancelOnRefresh(ctx context.Context) context.Context {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := &r.refresh
	if f.next != nil {
		f.served = append(f.served, f.next)
		f.next = nil
	}
	ctx, f.interrupt = context.WithCancel(ctx)
	return ctx
}

// releaseRefreshWaiters is called at the end of a list. A list with an unreadable object counts,
// as it does for WaitSync: that object may stay unreadable for ever.
func (r *Reflector) releaseRefreshWaiters() {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := &r.refresh
	for _, listed := range f.served {
		close(listed)
	}
	f.served = nil
	if f.next != nil {
		f.interrupt()
	}
}
