package report

import (
	"context"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
)

// Observe adds the hooks of an observer, before or after Start.
func (r *Reporter) Observe(hooks telemetry.Hooks) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hooks = append(r.hooks, hooks)
	if hooks.Run != nil && r.launch != nil {
		r.launch(hooks.Run)
	}
}

// Start runs the goroutines of present and later observers until ctx ends.
func (r *Reporter) Start(ctx context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.launch = func(run func(context.Context)) { r.goroutines.Go(func() { run(ctx) }) }
	for _, hooks := range r.hooks {
		if hooks.Run != nil {
			r.launch(hooks.Run)
		}
	}
}

// Wait waits for the goroutines of the observers. An observer that is added
// later gets none.
func (r *Reporter) Wait() {
	r.mu.Lock()
	r.launch = nil
	r.mu.Unlock()
	r.goroutines.Wait()
}

func (r *Reporter) allHooks() []telemetry.Hooks {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hooks
}

// Connected calls the observers' Connected hooks.
func (r *Reporter) Connected(client *kube.Client) {
	for _, hooks := range r.allHooks() {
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
	for _, hooks := range r.allHooks() {
		if hooks.Changed != nil {
			hooks.Changed(cause)
		}
	}
}

// Filtered calls the observers' Filtered hooks.
func (r *Reporter) Filtered(cause telemetry.Cause) {
	for _, hooks := range r.allHooks() {
		if hooks.Filtered != nil {
			hooks.Filtered(cause)
		}
	}
}
