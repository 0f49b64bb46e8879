package hark

import (
	"net/http"

	"github.com/gocampus/hark/internal/probes"
)

// Probes returns a handler for the probes of a Pod. /healthz always answers 200. /readyz
// answers 503 until the controllers have the first list of each kind, and says what is
// missing and why.
func Probes(controllers ...Runnable) http.Handler {
	return probes.Handler(func() string {
		for _, c := range controllers {
			if status := c.Status(); !status.Synced {
				return c.Name() + ": " + status.Waiting
			}
		}
		return ""
	})
}
