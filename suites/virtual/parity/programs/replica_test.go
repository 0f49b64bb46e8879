package programs

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/replicas"
)

const (
	// standbyLead is how long before a failover the standby starts. A standby that
	// ran all the time would only add requests for the Lease.
	standbyLead = 15 * time.Second
	// restartPause is the time that a new process needs to start.
	restartPause = 2 * time.Second
)

// replica is a process of the program.
type replica struct {
	stop context.CancelFunc
	// exited is closed when the process has ended.
	exited chan struct{}
	// hasCrashed cuts the process off, so that it cannot release its Lease.
	hasCrashed atomic.Bool
}

// launch starts a replica, and does not wait for it.
func (w *world) launch(ctx context.Context) {
	processCtx, stop := context.WithCancel(ctx)
	r := &replica{stop: stop, exited: make(chan struct{})}
	w.mu.Lock()
	w.replicas = append(w.replicas, r)
	w.mu.Unlock()

	config := w.server.Config()
	flaky.Install(config, flaky.Intercept(
		func(next http.RoundTripper, request *http.Request) (*http.Response, error) {
			if r.hasCrashed.Load() {
				return nil, syscall.ECONNREFUSED
			}
			return w.network.intercept(next, request)
		}))
	config.Wrap(flaky.Intercept(w.network.measureWait))
	run := must.Get(w.newProcess(config))

	w.running.Go(func() {
		err := run(processCtx)
		close(r.exited)
		w.tracef("a process has ended: %v", err)

		switch {
		case processCtx.Err() != nil:
		case !errors.Is(err, replicas.ErrLeaseLost):
			w.t.Errorf("the program has ended on %s: %v\n%s", w.side, err, w.description)
		case pause(ctx, restartPause):
			// A leader whose lists fail hands its Lease over and exits. The judge sees what
			// that costs.
			w.launch(ctx)
		}
	})
}

// replaceLeader plays a restart, a failover or a crash.
func (w *world) replaceLeader(ctx context.Context, how happening) {
	w.mu.Lock()
	first := w.replicas[0]
	w.mu.Unlock()

	first.hasCrashed.Store(how == crash)
	first.stop()
	<-first.exited
	if how == restart && pause(ctx, restartPause) {
		w.launch(ctx)
	}
}
