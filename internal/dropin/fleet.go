package dropin

import (
	"context"
	"fmt"
	"sync"

	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer/reflector"
)

// Fleet knows the clusters whose informers write to one log. While there are several,
// each line names its cluster, and an outage gets two lines for the whole cluster
// instead of two for each informer.
//
// The zero value is ready to use, and is safe for concurrent use.
type Fleet struct {
	mu     sync.Mutex // also guards the variable fields of each Cluster
	byHost map[string]*Cluster
}

// Cluster is a member of a Fleet. The nil *Cluster is the only one of its program.
type Cluster struct {
	fleet *Fleet
	host  string

	caches int // the calls of Join that have not left

	// behind holds the informers that are stale or wait for a stalled list, and have
	// left it to the cluster to log that.
	behind map[*SharedIndexInformer]bool
}

// Join adds a cache of a cluster to the fleet, until leave is called.
func (f *Fleet) Join(host string) (c *Cluster, leave func()) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.byHost == nil {
		f.byHost = map[string]*Cluster{}
	}
	if f.byHost[host] == nil {
		f.byHost[host] = &Cluster{fleet: f, host: host, behind: map[*SharedIndexInformer]bool{}}
	}
	c = f.byHost[host]
	c.caches++

	return c, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		c.caches--
		if c.caches == 0 {
			delete(f.byHost, host)
		}
	}
}

// SetCluster says to which cluster the informer belongs. It must be called before Run.
func (i *SharedIndexInformer) SetCluster(c *Cluster) { i.cluster.Store(c) }

// isOneOfSeveral reports whether the fleet has other clusters.
func (c *Cluster) isOneOfSeveral() bool {
	if c == nil {
		return false
	}
	c.fleet.mu.Lock()
	defer c.fleet.mu.Unlock()
	return len(c.fleet.byHost) > 1
}

// nameIn returns a context whose logger names the cluster, if there are several.
func (c *Cluster) nameIn(ctx context.Context) context.Context {
	if !c.isOneOfSeveral() {
		return ctx
	}
	return klog.NewContext(ctx, klog.FromContext(ctx).WithValues("host", c.host))
}

// clusterChange is what the status of an informer means for the log of its cluster.
type clusterChange uint8

const (
	leftToInformer clusterChange = iota // the informer logs for itself
	unchanged
	fellBehind // the informer is the first that is behind
	caughtUp   // it was the last
)

// update records the status of an informer.
func (c *Cluster) update(i *SharedIndexInformer, status reflector.Status) clusterChange {
	if c == nil {
		return leftToInformer
	}
	c.fleet.mu.Lock()
	defer c.fleet.mu.Unlock()

	// A missing permission or kind may last for ever, and would hide the cluster's outages.
	if reason := status.Reason; reason != nil && (reason.Type == watcherr.Forbidden || reason.Type == watcherr.NotFound) {
		delete(c.behind, i)
		return leftToInformer
	}

	// An outage that the cluster has logged also ends with a line of the cluster, even
	// if all others have left meanwhile.
	wasBehind := len(c.behind) > 0
	if len(c.fleet.byHost) <= 1 && !wasBehind {
		return leftToInformer
	}

	// An informer without a first list is never stale, so only that list ends its wait.
	if status.Stale || status.Reason == reflector.ErrListStalled {
		c.behind[i] = true
	} else if status.Synced {
		delete(c.behind, i)
	}

	switch isBehind := len(c.behind) > 0; {
	case isBehind == wasBehind:
		return unchanged
	case isBehind:
		return fellBehind
	}
	return caughtUp
}

// forget removes an informer that has stopped, which is no recovery.
func (c *Cluster) forget(i *SharedIndexInformer) {
	if c == nil {
		return
	}
	c.fleet.mu.Lock()
	defer c.fleet.mu.Unlock()
	delete(c.behind, i)
}

// logClusterChange logs what the informer's status has changed for its cluster.
func (i *SharedIndexInformer) logClusterChange(change clusterChange, status reflector.Status) {
	switch {
	case change == caughtUp:
		i.logger().Info("The watches of the cluster work again, so its cache is current")
	case change == fellBehind && status.Stale:
		i.logger().Error(nil, "The cache of the cluster is stale; reads return the last known state",
			"reason", fmt.Sprint(status.Reason), "hint", status.StaleHint())
	case change == fellBehind:
		i.logger().Error(status.Reason, "The cache of the cluster is waiting for a list",
			"hint", stalledListHint(status.Phase))
	}
}
