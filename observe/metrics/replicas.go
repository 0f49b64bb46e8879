package metrics

import (
	"maps"
	"path"
	"slices"

	"github.com/gocampus/hark/internal/election/membership"
)

// The metrics of leader election and shards, for each Lease. The first has the
// name that controller-runtime uses.
var (
	master = newGauge("leader_election_master_status",
		"Whether this process works with the Lease", "name")
	holder = newGauge("hark_lease_holder_info",
		"The process that the Lease names", "name", "holder")
	acquired = newGauge("hark_lease_acquired_timestamp_seconds",
		"When the holder took the Lease", "name")
	reason = newGauge("hark_lease_status_reason",
		"Why no process works with the Lease, or why this one is about to stop",
		"name", "reason")
)

// collectLeases reports the metrics of Leases. Like controller-runtime, it
// labels a Lease without its namespace, unless another one has taken that name.
func collectLeases(out sink, leases map[string]membership.LeaseStatus) {
	taken := map[string]bool{}

	// Sort the Leases, so that the same one gets the short name in every scrape.
	for _, name := range slices.Sorted(maps.Keys(leases)) {
		lease := leases[name]
		if short := path.Base(name); !taken[short] {
			name = short
			taken[short] = true
		}

		out.send(master, boolToFloat(lease.Working), name)
		if lease.Holder != "" {
			out.send(holder, 1, name, sanitizeLabel(lease.Holder))
			out.send(acquired, unixSeconds(lease.Since), name)
		}
		if lease.Reason != "" {
			out.send(reason, 1, name, lease.Reason)
		}
	}
}
