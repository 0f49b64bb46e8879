// Package probes serves the liveness and readiness probes of a pod, for both
// hark.Manager and the command-line tool in cmd/hark.
package probes

import (
	"fmt"
	"net/http"
)

// Handler returns a handler for /healthz and /readyz. /healthz always answers
// 200. /readyz calls unready, and answers 503 with the reason that it returns,
// or 200 if that is "". unready must be safe for concurrent use.
func Handler(unready func() (reason string)) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "ok")
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if reason := unready(); reason != "" {
			http.Error(w, reason, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	return mux
}
