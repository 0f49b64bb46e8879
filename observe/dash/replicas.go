package dash

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/replicas"
)

// noWorker is the state of a controller, and the code of a problem, if no process is known to work.
const noWorker = "no-worker"

// addReplicas adds the Leases to the document of a controller. It sets the State if this process
// works with none of them.
func addReplicas(c *dashapi.Controller, s replicas.Status) {
	c.Identity = s.Identity
	working := len(s.Leases) == 0
	for _, l := range s.Leases {
		lease := dashapi.Lease{
			Lease: l.Lease, Holder: l.Holder, Since: l.Since, Working: l.Working, Reason: l.Reason, Message: l.Message,
		}
		c.Leases = append(c.Leases, lease)
		working = working || l.Working
		if !l.Working && !isVacant(lease, s.Identity) && !slices.Contains(c.Others, l.Holder) {
			c.Others = append(c.Others, l.Holder)
		}
	}
	switch {
	case working || c.State != "":
	case len(c.Others) > 0:
		c.State = "standby"
	default:
		c.State = noWorker
	}
}

// isVacant reports whether no process is known to work with a Lease.
func isVacant(l dashapi.Lease, identity string) bool {
	return !l.Working && (l.Holder == "" || l.Holder == identity || l.Reason != "")
}

// leaseProblems returns one problem for each reason that the Leases of a controller have.
func leaseProblems(c *dashapi.Controller, now time.Time) (list []dashapi.Attention) {
	for _, l := range c.Leases {
		if !isVacant(l, c.Identity) || l.Reason == "CatchingUp" && now.Sub(l.Since) < settled {
			continue
		}
		i := slices.IndexFunc(list, func(a dashapi.Attention) bool { return a.Reason == l.Reason })
		if i < 0 {
			i = len(list)
			list = append(list, dashapi.Attention{Code: noWorker, Controllers: []string{c.Name}, Reason: l.Reason, Error: l.Message})
		}
		list[i].Leases = append(list[i].Leases, l.Lease)
	}
	return list
}
