package metrics

import (
	"maps"
	"path"
	"slices"

	"github.com/gocampus/hark/internal/election/membership"
)

// The metrics of leader election. Each has a series for each Lease, of which
// there are several if the objects are divided into shards. The first metric
// has the name that controller-runtime uses.
var (
	leaderStatus = newGauge("leader_election_master_status",
		"Gauge of if the reporting system is master of the relevant lease, 0 indicates backup, "+
			"1 indicates master. 'name' is the string used to identify the lease. "+
			"Please make sure to group by name.",
		"name")
	leaseHolder = newGauge("hark_lease_holder_info",
		"The process that the Lease names", "name", "holder")
	leaseAcquired = newGauge("hark_lease_acquired_timestamp_seconds",
		"When the holder took the Lease", "name")
	leaseReason = newGauge("hark_lease_status_reason",
		"Why no process works with the Lease, or why this one is about to stop",
		"name", "reason")
)

// collectLeases reports the metrics of Leases. The keys of leases have the form
// "namespace/name".
//
// As in controller-runtime, the label of a Lease is its name alone. If Leases
// in several namespaces share a name, all but the first keep their namespace,
// because Prometheus rejects duplicate series.
func collectLeases(out sink, leases map[string]membership.LeaseStatus) {
	taken := map[string]bool{}

	// Sort the Leases, so that the same one gets the short name in every scrape.
	for _, name := range slices.Sorted(maps.Keys(leases)) {
		lease := leases[name]
		if short := path.Base(name); !taken[short] {
			name = short
			taken[short] = true
		}

		out.send(leaderStatus, boolToFloat(lease.Working), name)
		if lease.Holder != "" {
			out.send(leaseHolder, 1, name, sanitizeLabel(lease.Holder))
			out.send(leaseAcquired, unixSeconds(lease.Since), name)
		}
		if lease.Reason != "" {
			out.send(leaseReason, 1, name, lease.Reason)
		}
	}
}
