package tour

import (
	"cmp"
	"context"
	"sync"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
)

// taskGroup runs the background tasks of the demo, such as informers and
// controllers. The first task that fails ends the demo.
type taskGroup struct {
	running sync.WaitGroup          // counts the tasks that have not returned
	cancel  context.CancelCauseFunc // ends the demo

	mu  sync.Mutex
	err error // of the first task that failed
}

// start runs a task in a new goroutine. ctx may end before the demo does, if
// the task is needed only for a while. So an error that only reports the end of
// ctx is not a failure.
func (tasks *taskGroup) start(ctx context.Context, run func(context.Context) error) {
	tasks.running.Go(func() {
		err := run(ctx)
		if cmdutil.IgnoreEnd(ctx, err) == nil {
			return
		}

		// Record the error before ending the demo. Otherwise player.run could
		// find no error, and conclude that the user has ended the demo.
		tasks.mu.Lock()
		tasks.err = cmp.Or(tasks.err, err)
		tasks.mu.Unlock()
		tasks.cancel(err)
	})
}

// firstError returns the error of the first task that failed, or nil.
func (tasks *taskGroup) firstError() error {
	tasks.mu.Lock()
	defer tasks.mu.Unlock()
	return tasks.err
}
