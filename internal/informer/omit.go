package informer

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gocampus/hark/internal/informer/protocol"
	"github.com/gocampus/hark/watch"
)

const (
	// wasteLimit is the number of objects of other processes after which a new watch is cheaper than the running one.
	wasteLimit = 100
	// A watch that wastes traffic is replaced when it has this age. The second one is for a watch that omits namespaces.
	minWholeWatch    = 10 * time.Second
	minOmittingWatch = time.Minute
	// A server that cannot omit namespaces is asked again after refusalMemory, and one that has not answered after
	// failureMemory. The pause after a request that has worked only without omissions doubles from the one to the other.
	refusalMemory = time.Hour
	failureMemory = time.Minute
)

// omissions has the namespaces of other processes, which a watcher asks the server to leave out. That only saves
// traffic: the watcher drops their objects anyway. It learns the names from those objects, so a namespace that it
// does not know is always delivered.
type omissions struct {
	// scopedWatcher.mu guards these fields.
	known   []string        // at most protocol.MaxOmitted, the oldest first
	isKnown map[string]bool // the elements of known
	// running has the namespaces that the newest request may lack. None of them has a part that is or becomes readable
	// before the next request.
	running []string
	wasted  int       // objects of other processes since that request
	example watch.Key // of the newest such object
	// omitted is the number of namespaces that the newest request has omitted. mu does not guard it.
	omitted atomic.Int64

	// Only the reflector's goroutine uses these.
	isSupported  bool
	askAgain     time.Time     // while isSupported is false
	refusalPause time.Duration // after the last request that has worked only without omissions
}

// add notes a namespace. If there are too many, the oldest one goes: it may no longer exist.
func (o *omissions) add(namespace string) {
	if o.isKnown[namespace] {
		return
	}
	if o.isKnown == nil {
		o.isKnown = map[string]bool{}
	}
	if len(o.known) == protocol.MaxOmitted {
		delete(o.isKnown, o.known[0])
		o.known = slices.Delete(o.known, 0, 1)
	}
	namespace = watch.Key{Namespace: namespace}.Clone().Namespace // it may point into an object
	o.known = append(o.known, namespace)
	o.isKnown[namespace] = true
}

// isElsewhere reports whether another process has a namespace, and this one needs none of its objects.
func (s *partSet) isElsewhere(namespace string) bool {
	if s.scope.options.IsElsewhere == nil || !s.scope.options.IsElsewhere(namespace) {
		return false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.parts[s.partOf(namespace)] == nil
}

// noteDropped notes an object that the watcher does not store. The caller holds mu.
func (w *scopedWatcher) noteDropped(k watch.Key) {
	if w.namespace == "" && w.set.isElsewhere(k.Namespace) {
		w.omissions.add(k.Namespace)
		w.omissions.example = k.Clone()
		w.omissions.wasted++
	}
}

// isOmitted reports whether the running watch may lack the events of a part that is a namespace. The caller holds mu.
func (w *scopedWatcher) isOmitted(p *part) bool { return slices.Contains(w.omissions.running, p.name) }

// beginRequest returns the namespaces that the next request need not deliver.
func (w *scopedWatcher) beginRequest() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	o := &w.omissions
	o.known = slices.DeleteFunc(o.known, func(namespace string) bool {
		if w.set.isElsewhere(namespace) {
			return false
		}
		delete(o.isKnown, namespace)
		return true
	})
	o.running = nil
	if o.isSupported && w.source == w.whole {
		o.running = slices.Clone(o.known)
	}
	o.wasted = 0
	return o.running
}

// checkSupport asks the server whether it can omit namespaces, unless that is known or of no use.
func (w *scopedWatcher) checkSupport(ctx context.Context) {
	o := &w.omissions
	if o.isSupported || time.Now().Before(o.askAgain) {
		return
	}
	w.mu.Lock()
	isOfUse := len(o.known) > 0 && w.source == w.whole
	example := o.example
	w.mu.Unlock()
	if !isOfUse {
		return
	}
	isSupported, err := w.set.source.CanOmit(ctx, example)
	if ctx.Err() != nil { // a list has taken the place of the request
		return
	}
	o.isSupported = isSupported
	o.askAgain = time.Now().Add(refusalMemory)
	if err != nil {
		o.askAgain = time.Now().Add(failureMemory)
	}
}

// openOmitting opens a list or a watch. If it works only without omitted namespaces, the next requests omit none.
func openOmitting[S any](ctx context.Context, w *scopedWatcher, open func(omit []string) (S, error)) (S, error) {
	w.checkSupport(ctx)
	omit := w.beginRequest()
	o := &w.omissions
	o.omitted.Store(int64(len(omit)))
	stream, err := open(omit)
	if len(omit) == 0 || !mayComeFromLongURL(err) {
		return stream, err
	}
	o.omitted.Store(0)
	stream, err = open(nil)
	if err == nil {
		o.isSupported = false
		o.refusalPause = min(max(2*o.refusalPause, failureMemory), refusalMemory)
		o.askAgain = time.Now().Add(o.refusalPause)
	}
	return stream, err
}

// mayComeFromLongURL reports whether the failure of a request may be the answer of a proxy to its length.
func mayComeFromLongURL(err error) bool {
	failure, ok := errors.AsType[*watch.Error](err)
	if !ok || errors.Is(err, syscall.ECONNREFUSED) {
		return false
	}
	switch failure.Type {
	case watch.ErrorExpired, watch.ErrorTooLargeVersion, watch.ErrorTooManyRequests, watch.ErrorUnauthorized:
		return false
	}
	return true
}

// isWatchWasteful reports whether a new watch would be cheaper than the running one, which has an age.
func (w *scopedWatcher) isWatchWasteful(age time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	minAge := minWholeWatch
	if len(w.omissions.running) > 0 {
		minAge = minOmittingWatch
	}
	return !w.listing && w.omissions.wasted >= wasteLimit && age >= minAge
}

// endingStream is a watch that ends early, as if the server had ended it.
type endingStream struct {
	protocol.Stream
	shouldEnd func() bool
}

// Next implements protocol.Stream.
func (s endingStream) Next() (protocol.Event, error) {
	if s.shouldEnd() {
		return protocol.Event{}, io.EOF
	}
	return s.Stream.Next()
}

// endIfWasteful returns a watch that ends when the next one can omit much more.
func (w *scopedWatcher) endIfWasteful(ctx context.Context, stream protocol.Stream) protocol.Stream {
	if !w.set.informer.FollowsShards() {
		return stream
	}
	opened := time.Now()
	return endingStream{stream, func() bool {
		if !w.isWatchWasteful(time.Since(opened)) {
			return false
		}
		w.checkSupport(ctx)
		return w.omissions.isSupported
	}}
}
