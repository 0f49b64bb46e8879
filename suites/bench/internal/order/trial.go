package order

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/gocampus/hark/watch"
)

// trial is one run of a case, such as a restart, for one side of the
// comparison, such as client-go's queue. The case adds objects with addListed
// and addChanges, calls run, and then reads from the objects when they were
// reconciled. A trial runs in virtual time.
type trial struct {
	t      *testing.T
	start  startFunc  // starts the side
	random *rand.Rand // draws the durations of reconciles

	// The case sets these before run.
	workers      int
	tunedWorkers int       // replaces workers for "manager+tuned", unless it is 0
	listed       []*object // exist before the start, in the order of their keys
	missed       []*object // those of listed that changed while the controller was down, in order
	changes      []*object // are created after the start, in this order
	fails        bool      // each reconcile returns an error
	writesStatus bool      // each reconcile changes its object

	// run sets these before the side starts.
	byKey  map[watch.Key]*object
	began  time.Time
	length time.Duration

	mu sync.Mutex // guards object.starts of all objects
}

// object is an object that the controller of a trial reconciles. created and
// starts are measured from trial.began.
type object struct {
	key      watch.Key
	duration time.Duration // of each reconcile
	created  time.Duration // 0 for an object of the first list
	// starts holds the start time of each reconcile. While trial.run runs,
	// trial.mu guards it. Once run has returned, it has at least one element.
	starts []time.Duration
}

// firstEnd returns when the object's first reconcile ended.
func (o *object) firstEnd() time.Duration { return o.starts[0] + o.duration }

// lastEnd returns when all objects had been reconciled once.
func lastEnd(objects []*object) time.Duration {
	var last time.Duration
	for _, o := range objects {
		last = max(last, o.firstEnd())
	}
	return last
}

// newObject returns an object whose reconciles take between half and one and a
// half times the mean.
func (tr *trial) newObject(namespace string, mean time.Duration) *object {
	number := len(tr.listed) + len(tr.changes)
	return &object{
		key:      watch.Key{Namespace: namespace, Name: fmt.Sprintf("object-%05d", number)},
		duration: mean/2 + time.Duration(tr.random.Int64N(int64(mean))),
	}
}

// addListed adds count objects that exist before the controller starts, and
// returns them. mean is the mean duration of their reconciles.
func (tr *trial) addListed(namespace string, count int, mean time.Duration) []*object {
	for range count {
		tr.listed = append(tr.listed, tr.newObject(namespace, mean))
	}
	return tr.listed[len(tr.listed)-count:]
}

// schedule says when a series of objects is created. With the zero value, all
// are created right after the start.
type schedule struct {
	first    time.Duration // from the start to the first object
	interval time.Duration // between two objects
}

// addChanges is like addListed for objects that are created after the start.
// Calls must be in the order of their schedules, because run creates the
// objects in the order in which they were added.
func (tr *trial) addChanges(
	namespace string, count int, mean time.Duration, when schedule,
) []*object {
	for i := range count {
		o := tr.newObject(namespace, mean)
		o.created = when.first + time.Duration(i)*when.interval
		tr.changes = append(tr.changes, o)
	}
	return tr.changes[len(tr.changes)-count:]
}

// run starts the side, creates the objects of tr.changes when they are due, and
// stops the side after length. It fails the test if an object was not
// reconciled.
func (tr *trial) run(length time.Duration) {
	all := slices.Concat(tr.listed, tr.changes)
	tr.byKey = map[watch.Key]*object{}
	for _, o := range all {
		tr.byKey[o.key] = o
	}
	tr.began = time.Now()
	tr.length = length

	write, stop := tr.start(tr)
	for _, o := range tr.changes {
		time.Sleep(o.created - time.Since(tr.began))
		write(o.key)
	}
	time.Sleep(length - time.Since(tr.began))
	stop()

	for _, o := range all {
		if len(o.starts) == 0 {
			tr.t.Fatalf("%s was not reconciled within %v", o.key, length)
		}
	}
}

var errFailed = errors.New("the reconcile has failed")

// reconcile is the reconcile function of every side. It records the call, and
// takes as long as the object says. If tr.writesStatus is set, it then calls
// write, with which the side changes the object.
func (tr *trial) reconcile(key watch.Key, write func(watch.Key)) error {
	o := tr.byKey[key]
	now := time.Since(tr.began)
	if now >= tr.length {
		return nil // the trial is over, and the side is stopping
	}

	tr.mu.Lock()
	o.starts = append(o.starts, now)
	tr.mu.Unlock()

	time.Sleep(o.duration)
	if tr.writesStatus {
		write(key)
	}
	if tr.fails {
		return errFailed
	}
	return nil
}
