package programs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

// restTime is the end of a run, which shows what a program does when nothing
// happens. Each periodic step runs in it, whatever its phase.
func (d description) restTime() time.Duration {
	rest := 30 * time.Second
	for _, s := range d.steps {
		rest = max(rest, s.period+6*time.Second)
	}
	return rest
}

// settleTime is the time that a program gets between its last event and the rest.
// On the peer, each of its steps may have to wait for the watch.
func (d description) settleTime() time.Duration {
	var lag time.Duration
	for _, l := range d.lags {
		lag = max(lag, l)
	}
	return 45*time.Second + 8*lag + 4*d.listDelay
}

// trial is one run of a description.
type trial struct {
	description
	side side
	// attempt seeds small changes of the timing, which are the same on all sides.
	attempt uint64
	// budget ends the run when there have been this many reconciles or writes.
	budget int
	// trace gets all that happens. It may be nil.
	trace io.Writer
}

// counts are what a program has done in a run.
type counts struct {
	reconciles, writes int
	needlessWrites     int // those that have succeeded without changing anything

	// The others explain a failure, or size an allowance.
	refusedReads int // reconciles that ended with hark.ErrNotSynced
	evictions    int
	// waitsForOthers is the time for which the library has held responses back that
	// showed another writer's change.
	waitsForOthers time.Duration
	// outdatedApplies are the conflicts of hark.Apply for children that somebody else
	// has changed, and lagOfOutdated is the longest lag of their kinds.
	outdatedApplies int
	lagOfOutdated   time.Duration
	// slowListsOfWrites is the time that slow or throttled lists have cost hark.Apply
	// and hark.Prune.
	slowListsOfWrites time.Duration
}

// outcome is the result of a trial.
type outcome struct {
	counts
	writesAtRest int
	// longestWrong is the longest time for which a Task was not right.
	longestWrong time.Duration
	// longestIdle is the longest time between two polls or heartbeats of a Task.
	longestIdle time.Duration

	// overBudget says that the run was cut short, and so has no end state.
	overBudget bool
	// defects are those of the end state.
	defects map[string]string
}

// world is the cluster of one trial, with the replicas of the program.
type world struct {
	trial
	t        *testing.T
	began    time.Time
	server   *harktest.Server
	cloud    *cloud
	observer *observer
	network  *network

	// running has all goroutines of the world.
	running sync.WaitGroup
	// abort ends the trial early.
	abort context.CancelFunc
	// unexpected reports only the first error that no condition explains.
	unexpected sync.Once

	mu       sync.Mutex
	counts   counts
	replicas []*replica
	// passwords has the password that each Secret must keep.
	passwords map[types.UID]string
}

// run plays the trial in virtual time.
func (tr trial) run(t *testing.T) (result outcome) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		w := newWorld(t, tr, stop)
		result = w.play(ctx)

		stop()
		w.running.Wait()
		// client-go does not wait for all its goroutines, and the clock stops when this
		// function returns.
		time.Sleep(time.Minute)
	})
	return result
}

func newWorld(t *testing.T, tr trial, abort context.CancelFunc) *world {
	w := &world{trial: tr, t: t, began: time.Now(), abort: abort, passwords: map[types.UID]string{}}
	w.observer = newObserver(w.readState)
	w.cloud = newCloud(w.observer.noteChange)
	w.network = newNetwork(w)

	w.server = testbed.StartServer(t, harktest.Options{
		NoStreamingLists:   w.has(oldServer),
		TrackManagedFields: w.has(managedFields),
	})
	for r, lag := range w.lags {
		if lag > 0 {
			w.delayWatch(r, lag)
		}
	}

	utilruntime.Must(w.server.Create(t.Context(), &corev1.Secret{
		ObjectMeta: labelled(sharedName, sharedName),
		Data:       map[string][]byte{valueKey: []byte("first")},
	}))
	for number := range w.tasks {
		utilruntime.Must(w.server.Create(t.Context(), newTask(taskName(number))))
	}
	return w
}

func newTask(name string) *Task {
	return &Task{ObjectMeta: labelled(name, "user"), Spec: testbed.TaskState{Value: "first"}}
}

// play starts the program and the events, and waits for the end state.
func (w *world) play(ctx context.Context) outcome {
	w.running.Go(func() { w.observer.run(ctx) })
	var lastEnd time.Duration
	for _, e := range w.events {
		lastEnd = max(lastEnd, e.at+e.lasts)
		w.running.Go(func() { w.playEvent(ctx, e) })
	}

	// The events at time 0 come before the first request.
	synctest.Wait()
	w.launch(ctx)

	pause(ctx, lastEnd+w.settleTime())
	writesBeforeRest := w.count(func(*counts) {}).writes

	// A heartbeat can meet a conflict and report it at any time, so a Task counts as
	// wrong only if it is never right during the rest.
	defects := w.observer.observe()
	for range w.restTime() / (3 * time.Second) {
		pause(ctx, 3*time.Second)
		if len(defects) > 0 {
			present := w.observer.observe()
			maps.DeleteFunc(defects, func(task, _ string) bool { return present[task] == "" })
		}
	}
	w.observer.observe()

	o := outcome{counts: w.count(func(*counts) {}), defects: defects, overBudget: ctx.Err() != nil}
	o.writesAtRest = o.writes - writesBeforeRest
	o.longestWrong, o.longestIdle = w.observer.longest()
	return o
}

// pause sleeps, and returns false if ctx has ended.
func pause(ctx context.Context, d time.Duration) bool { return sleep.For(ctx, d) == nil }

// jitter returns a time below limit that depends only on the attempt and the salt,
// so that shrinking leaves the timing of the remaining events alone.
func (tr trial) jitter(salt, limit time.Duration) time.Duration {
	return time.Duration(rand.New(rand.NewPCG(tr.attempt, uint64(salt))).Int64N(int64(limit)))
}

// count changes the counts, and returns a copy. It ends a trial that has used up
// its budget.
func (w *world) count(change func(*counts)) counts {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.counts)
	if max(w.counts.reconciles, w.counts.writes) > w.budget {
		w.abort()
	}
	return w.counts
}

// admitReconcile counts a reconcile, and returns false if the budget is used up.
func (w *world) admitReconcile() bool {
	return w.count(func(c *counts) { c.reconciles++ }).reconciles <= w.budget
}

// noteResult takes the error of a reconcile. It fails the test for an error that
// no condition explains, because a program that fails on all sides would pass.
func (w *world) noteResult(ctx context.Context, task *Task, err error) {
	is := func(target error) bool { return errors.Is(err, target) }
	switch {
	case is(hark.ErrNotSynced):
		w.count(func(c *counts) { c.refusedReads++ })
	case apierrors.IsConflict(err):
		w.observer.noteConflict(task.Name)
	case err == nil, apierrors.IsNotFound(err), apierrors.IsAlreadyExists(err):
	case is(errBroken), is(errUnavailable), is(syscall.ECONNREFUSED), ctx.Err() != nil:
	case apierrors.IsInternalError(err) && w.meets(failWrite):
	default:
		w.unexpected.Do(func() { w.t.Errorf("unexpected error on %s: %v\n%s", w.side, err, w.description) })
	}
}

func (w *world) tracef(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%8.3f %s\n", time.Since(w.began).Seconds(), fmt.Sprintf(format, args...))
	}
}

// logger returns the logger of a replica.
func (w *world) logger() *slog.Logger {
	if w.trace == nil {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(w.trace, nil))
}
