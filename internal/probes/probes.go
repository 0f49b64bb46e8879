// Package probes answers the probes of a Pod.
package probes

import (
	"fmt"
	"net/http"
)

// Handler always answers /healthz with 200. It answers /readyz with 503 and a
// reason whenever unready returns one.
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
