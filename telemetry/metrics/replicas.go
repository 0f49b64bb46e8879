package metrics

import (
	"path"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gocampus/hark/kube"
)

// Replicas returns a collector for the Leases of r: which process holds each of them, since
// when, and why none works.
func Replicas(r *kube.Replicas) prometheus.Collector { return replicas{r} }

type replicas struct{ *kube.Replicas }

var (
	master   = gauge("leader_election_master_status", "Whether this process works with the Lease", "name")
	holder   = gauge("hark_lease_holder_info", "The process that the Lease names", "name", "holder")
	acquired = gauge("hark_lease_acquired_timestamp_seconds", "When the holder took the Lease", "name")
	reason   = gauge("hark_lease_status_reason", "Why no process works with the Lease, or why this one is about to stop", "name", "reason")

	ofReplicas = []metric{master, holder, acquired, reason}
)

// Describe implements prometheus.Collector.
func (replicas) Describe(descriptions chan<- *prometheus.Desc) { describe(descriptions, ofReplicas) }

// Collect implements prometheus.Collector.
func (r replicas) Collect(out chan<- prometheus.Metric) {
	for _, lease := range r.Status().Leases {
		name := path.Base(lease.Lease) // without the namespace, as in controller-runtime
		working := 0.0
		if lease.Working {
			working = 1
		}
		send(out, master, working, name)
		if lease.Holder != "" {
			send(out, holder, 1, name, strings.ToValidUTF8(lease.Holder, "\uFFFD")) // Prometheus refuses others
			send(out, acquired, seconds(lease.Since), name)
		}
		if lease.Reason != "" {
			send(out, reason, 1, name, lease.Reason)
		}
	}
}
