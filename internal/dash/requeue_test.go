package dash

import (
	"testing"

	"github.com/gocampus/hark/watch"
)

// unsynced is a controller that refuses to requeue, although it is the leader.
type unsynced struct{ *many }

func (unsynced) Requeue(watch.Key) error { return watch.ErrNotSynced }

func TestRequeueKey_reportsTheErrorOfTheController(t *testing.T) {
	d := New(Options{})
	d.addController("a", unsynced{newMany(1)})
	if got, want := d.requeueKey("a/ns-0/object-0"), watch.ErrNotSynced.Error(); got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}
