package integration

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestRun_pausesAndWarnsIfEachWriteMeetsAConflict(t *testing.T) {
	for _, verb := range []string{"create", "update"} {
		t.Run(verb, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				w.Inject(harktest.Fault{Resource: "leases", Verb: verb, Code: http.StatusConflict, Delay: time.Millisecond})
				var log rig.Starts
				e := must.Get(election.New(w.Client, election.Options{Namespace: "default", Name: "x", Logger: log.Logger()}))

				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_ = e.Lead(ctx, func(context.Context, int) {})

				requests := rig.CountRequests(w, func(r harktest.Request) bool { return r.Resource == "leases" })
				warnings := log.Logged("WARN")
				if requests > 75 || len(warnings) == 0 || len(warnings) > 3 {
					t.Errorf("%d requests, and the warnings %q; want at most 75, and a few", requests, warnings)
				}
			})
		})
	}
}
