package tour

import (
	"cmp"
	"context"
	"sync"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
)

// taskGroup runs goroutines beside the parts. The first error ends the demo.
type taskGroup struct {
	running sync.WaitGroup
	cancel  context.CancelCauseFunc

	mu  sync.Mutex
	err error
}

// start runs a task until ctx ends.
func (tasks *taskGroup) start(ctx context.Context, run func(context.Context) error) {
	tasks.running.Go(func() {
		err := run(ctx)
		if cmdutil.IgnoreEnd(ctx, err) == nil {
			return
		}

		tasks.mu.Lock()
		tasks.err = cmp.Or(tasks.err, err)
		tasks.mu.Unlock()
		tasks.cancel(err)
	})
}

func (tasks *taskGroup) firstError() error {
	tasks.mu.Lock()
	defer tasks.mu.Unlock()
	return tasks.err
}
