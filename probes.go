package hark

import (
	"net/http"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/probes"
)

// Probes returns a handler for the probes of a Pod. /healthz always answers 200. /readyz
// answers 503 until the controllers have the first list of each kind, and says what is
// missing and why. It also answers 503 while all watches of a kind are stale, unless Options.AllowStale is set,
// and after a controller has stopped.
func Probes(controllers ...Runnable) http.Handler {
	return probes.Handler(func() string {
		for _, c := range controllers {
			if chans.IsClosed(c.untyped().cache.stopped) {
				return c.Name() + ": the controller has stopped"
			}
			if status := c.Status(); status.Waiting != "" {
				return c.Name() + ": " + status.Waiting
			}
		}
		return ""
	})
}
