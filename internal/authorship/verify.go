package authorship

import (
	"context"
	"io"
	"strconv"
	"time"

	"github.com/gocampus/hark/internal/listwatch"
	"github.com/gocampus/hark/internal/protocol"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// doubt is an event with the version of a write that may have changed nothing. The event lacks the states that show it.
type doubt struct {
	write write
	event event
}

// hidesStates reports whether an event lacks a whole state from before or after its change. Under selectors, an
// object that comes or goes may only have changed.
func (e event) hidesStates() bool {
	if e.Type == watch.EventModified {
		return e.source.LacksFields()
	}
	return e.source.SelectsByContent()
}

// verifyTimeout limits the requests for the doubts of one reconcile.
const verifyTimeout = 10 * time.Second

// verify wakes a key unless the server confirms that its writes have made their events.
func (t *Tracker) verify(r *reconcile, doubts []doubt) {
	ctx, cancel := context.WithTimeout(context.Background(), verifyTimeout)
	defer cancel()
	for _, d := range doubts {
		if !d.isConfirmed(ctx) {
			t.wake(r.key)
			return
		}
	}
}

// isConfirmed reads the object as it was before and after the event. It reports false if that fails.
func (d doubt) isConfirmed(ctx context.Context) bool {
	before, err := d.event.stateAt(ctx, d.write.version-1)
	if err != nil {
		return false
	}
	if before == nil { // it is a creation
		return true
	}
	after, err := d.event.stateAt(ctx, d.write.version)
	if err != nil || after == nil {
		return false
	}
	return d.write.changedItsFields(d.event.kind, before, after)
}

// stateAt returns the whole object of the event at a resourceVersion, or nil. It needs only the right to list.
func (e event) stateAt(ctx context.Context, version uint64) (*watch.Object, error) {
	o := listwatch.Narrow(kube.SourceOptions{JSON: true, MaxObject: e.source.Options().MaxObject}, e.Key, "")
	exact := protocol.ListOptions{ResourceVersion: strconv.FormatUint(version, 10), Exact: true}
	list, err := listwatch.New(e.source.Client(), *e.kind, o).List(ctx, exact)
	if err != nil {
		return nil, err
	}
	defer list.Close()
	object, err := list.Next()
	if err == io.EOF {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return protocol.Clone(object), nil
}
