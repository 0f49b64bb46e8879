package main

import (
	"context"
	"fmt"
	"syscall"

	"github.com/gocampus/hark/harktest"
)

// This file counts how often the replicas list all pods during a rolling update
// of their own Deployment. Each step of the update moves shards, the subsets of
// the pods that have a Lease each, from one replica to another. With the option
// DivideCache a replica caches only its own shards, so it has to list when it
// gains one.

// measureRollouts adds two rows for each number of shards, one with DivideCache
// and one without. They show the full and the small lists; see listCounts.
func (b *bench) measureRollouts(ctx context.Context, pods int, shards ...int) error {
	c, err := newCluster(pods)
	if err != nil {
		return err
	}
	defer c.Close()

	for _, divide := range []bool{true, false} {
		mode := "without `DivideCache`"
		if divide {
			mode = "with `DivideCache`"
		}

		for _, n := range shards {
			lists, err := b.rollOut(ctx, c, job{Shards: n, Divide: divide})
			if err != nil {
				return err
			}

			// Only pods count. The other kind is so small that listing it is
			// quicker than proving that its cache is current.
			b.addRow(fmt.Sprintf("lists of a rollout %s, `Shards: %d`", mode, n),
				"%d full and %d small", lists.full["pods"], lists.small["pods"])
		}
	}
	return nil
}

// rollOut starts three replicas, and replaces them as a Deployment does: it
// starts a new one, and then stops an old one. It returns the lists that were
// sent during the replacement. The group settles after each step, so no list
// serves two steps.
func (b *bench) rollOut(ctx context.Context, c *cluster, j job) (lists listCounts, err error) {
	const size = 3
	err = b.withGroup(ctx, c, size, j, func(g *group) error {
		c.ForgetRequests()
		for range size {
			if err := g.join(ctx, 1); err != nil {
				return err
			}
			if _, err := g.leave(ctx, syscall.SIGTERM); err != nil {
				return err
			}
		}
		lists = countLists(c.Requests())
		return nil
	})
	return lists, err
}

// listCounts holds the number of lists, streaming or not, by resource. A small
// list asks for one object at most. Hark sends those to learn the server's
// resourceVersion or to check a permission. All other lists are full.
type listCounts struct{ full, small map[string]int }

// countLists counts the lists among requests. A list with several pages counts
// once. Lists of Leases belong to the election, and are left out.
func countLists(requests []harktest.Request) listCounts {
	counts := listCounts{full: map[string]int{}, small: map[string]int{}}
	for _, r := range requests {
		isFirstPage := r.Verb == "list" && r.Query.Get("continue") == ""
		isList := isFirstPage || r.Query.Get("sendInitialEvents") == "true"
		switch {
		case !isList, r.Resource == "leases":
			// Not counted.
		case r.Query.Get("fieldSelector") != "", r.Query.Get("limit") == "1":
			counts.small[r.Resource]++
		default:
			counts.full[r.Resource]++
		}
	}
	return counts
}
