package telemetry

import (
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/kube"
)

// This file has what all observers need to tell clusters and informers apart. A
// program that runs informers for several clusters is said to have a fleet.

// HostOf returns the Status.Host of a client's cluster: its server's address and path.
func HostOf(client *kube.Client) string { return opaque.Unwrap(client).Host() }

// Hosts is a set of values of Status.Host.
type Hosts map[string]bool

// Add adds a host, unless it is "".
func (h Hosts) Add(host string) {
	if host != "" {
		h[host] = true
	}
}

// IsFleet reports whether there are several hosts.
func (h Hosts) IsFleet() bool { return len(h) > 1 }

// InformerKey is equal for the statuses of one informer, which each controller that
// shares it reports.
type InformerKey struct {
	serial informer.Serial

	// A kind that has no informer yet has no serial either, so these identify it.
	host, name string
}

// Key returns the key of an informer of a cluster. name is what the observer calls it.
func (i *Informer) Key(host, name string) InformerKey {
	if i.Serial != 0 {
		return InformerKey{serial: i.Serial}
	}
	return InformerKey{host: host, name: name}
}

// SelectsAll reports whether an informer caches all objects of its kind.
func (i *Informer) SelectsAll() bool {
	hasAllNamespaces := !i.Kind.Namespaced || (i.Options.Namespace == "" && i.Scope == "")
	return hasAllNamespaces && i.Options.LabelSelector == "" && i.Options.FieldSelector == ""
}
