package record

import (
	"context"
	"sync"
	"time"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
)

// drainTimeout limits how long the end of a controller waits for the events of a Recorder.
const drainTimeout = 30 * time.Second

// Attach implements observe.Observer. It records all informers of a controller, and shared ones once.
// Run the Recorder until the controllers have returned. They wait up to 30 s for its last events.
// If events are lost, the recording ends with a *WriteError.
func (r *Recorder) Attach(observe.Controller) observe.Hooks {
	var handlers sync.Map // the set of this controller's *informer.Registration
	fail := func(err error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.flush()
		r.fail(err)
	}
	return observe.Hooks{
		Informer: func(s *kube.Source, i *informer.Informer) {
			add, _ := r.observed.LoadOrStore(i, sync.OnceValues(func() (*informer.Registration, error) {
				return r.AddInformer(i, s.Kind(), s.Options())
			}))
			if h, err := add.(func() (*informer.Registration, error))(); err != nil {
				fail(err)
			} else {
				handlers.Store(h, nil)
			}
		},
		Run: func(ctx context.Context) {
			<-ctx.Done()
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
			defer cancel()
			for h := range handlers.Range {
				if err := h.(*informer.Registration).Flush(ctx); err != nil {
					fail(err)
				}
			}
		},
	}
}
