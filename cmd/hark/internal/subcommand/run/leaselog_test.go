package run

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestLogLeases_saysOnceForEachFaultThatItReconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		elector, ended, stop := lead(t, server, "a")
		defer stop()

		var said logtest.Buffer
		source := &clusterSource{env: envFor(&said), flags: &Options{}, elector: elector}
		source.flags.Replicas.Options.Name = "x"
		go source.logLeases(t.Context(), elector.StatusChanged(), ended)
		rig.Settle(30 * time.Second)

		// The reconnecting begins 25 s into a fault. This server speaks HTTP/1.1, so the
		// watch of the Lease has a connection of its own, and must be moved.
		for i := range 2 {
			heal := server.Inject(harktest.Fault{Resource: "leases", Silent: true})
			rig.Settle(40 * time.Second)
			heal()
			rig.Settle(20 * time.Second)
			rig.WantEqual(t, strings.Count(said.String(), "reconnecting to the API server"), i+1)
			rig.WantEqual(t, strings.Count(said.String(), "moving lists and watches"), i+1)
		}
	})
}
