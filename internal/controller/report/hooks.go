package report

import (
	"context"
	"sync"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
)

// hookList holds the hooks of the dashboard, metrics and traces. While it holds
// mu, it takes no other lock and calls no hook.
type hookList struct {
	goroutines sync.WaitGroup

	mu     sync.Mutex
	hooks  []telemetry.Hooks           // only appended to
	launch func(func(context.Context)) // starts a Hooks.Run; nil before Start and after Wait
}

// Observe adds the hooks of an observer, before or after Start.
func (r *Reporter) Observe(hooks telemetry.Hooks) {
	l := &r.hooks
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hooks = append(l.hooks, hooks)
	if hooks.Run != nil && l.launch != nil {
		l.launch(hooks.Run)
	}
}

// Start runs the goroutines of present and later observers until ctx ends.
func (r *Reporter) Start(ctx context.Context) {
	l := &r.hooks
	l.mu.Lock()
	defer l.mu.Unlock()
	l.launch = func(run func(context.Context)) { l.goroutines.Go(func() { run(ctx) }) }
	for _, hooks := range l.hooks {
		if hooks.Run != nil {
			l.launch(hooks.Run)
		}
	}
}

// Wait waits for the goroutines of the observers. An observer that is added
// later gets none.
func (r *Reporter) Wait() {
	l := &r.hooks
	l.mu.Lock()
	l.launch = nil
	l.mu.Unlock()
	l.goroutines.Wait()
}

func (l *hookList) all() []telemetry.Hooks {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hooks
}

// Connected calls the observers' Connected hooks.
func (r *Reporter) Connected(client *kube.Client) {
	for _, hooks := range r.hooks.all() {
		if hooks.Connected != nil {
			hooks.Connected(client)
		}
	}
}

// Changed calls the observers' Changed hooks if the cause is a change.
func (r *Reporter) Changed(cause telemetry.Cause) {
	if !cause.IsChange() {
		return
	}
	for _, hooks := range r.hooks.all() {
		if hooks.Changed != nil {
			hooks.Changed(cause)
		}
	}
}

// Filtered calls the observers' Filtered hooks.
func (r *Reporter) Filtered(cause telemetry.Cause) {
	for _, hooks := range r.hooks.all() {
		if hooks.Filtered != nil {
			hooks.Filtered(cause)
		}
	}
}
