package main

import (
	"context"
	"fmt"
	"strings"
	"syscall"
)

// This file measures how evenly replicas divide their cache. It first measures
// the cache of a single process, and then compares the largest cache in each
// group of replicas with an even share of that.

// cacheSize is the size of a replica's cache. heap is in bytes, and excludes
// what the same process needs on a server without pods.
type cacheSize struct{ heap, pods float64 }

// largestCache returns the most heap and the most pods among the replicas.
func largestCache(g *group, emptyHeap float64) (cacheSize, error) {
	states, err := g.ask(question{WithHeap: true})
	var largest cacheSize
	for _, s := range states {
		largest.heap = max(largest.heap, float64(s.Heap)-emptyHeap)
		largest.pods = max(largest.pods, float64(s.Pods))
	}
	return largest, err
}

// measureEmptyHeap returns the least heap among n replicas on a server without
// pods.
func (b *bench) measureEmptyHeap(ctx context.Context, n int, j job) (heap float64, err error) {
	c, err := newCluster(0)
	if err != nil {
		return 0, err
	}
	defer c.Close()

	err = b.withGroup(ctx, c, n, j, func(g *group) error {
		states, err := g.ask(question{WithHeap: true})
		for i, s := range states {
			if i == 0 || float64(s.Heap) < heap {
				heap = float64(s.Heap)
			}
		}
		return err
	})
	return heap, err
}

// measureMemory measures how evenly replicas divide the cache. For each of the
// sizes, it compares a group of that many replicas with a single process.
func (b *bench) measureMemory(ctx context.Context, pods int, sizes ...int) error {
	c, err := newCluster(pods)
	if err != nil {
		return err
	}
	defer c.Close()

	whole, err := b.measureOneProcess(ctx, c)
	if err != nil {
		return err
	}
	for _, n := range sizes {
		if err := b.measureShares(ctx, c, n, whole); err != nil {
			return err
		}
	}
	return nil
}

// measureOneProcess returns the size of the whole cache. It also adds rows with
// the costs of a list and of an event.
func (b *bench) measureOneProcess(ctx context.Context, c *cluster) (whole cacheSize, err error) {
	j := job{Shards: 1, Divide: true}
	emptyHeap, err := b.measureEmptyHeap(ctx, 1, j)
	if err != nil {
		return cacheSize{}, err
	}

	c.ForgetRequests()
	cpuBefore := usedCPU() // the server runs in this process
	err = b.withGroup(ctx, c, 1, j, func(g *group) error {
		serverCPU := usedCPU() - cpuBefore
		listed, err := g.ask(question{})
		if err != nil {
			return err
		}

		whole, err = largestCache(g, emptyHeap)
		if err != nil {
			return err
		}
		b.addRow(fmt.Sprintf("one process, %d pods", c.pods),
			"%s of heap, above %s when empty", formatBytes(whole.heap), formatBytes(emptyHeap))

		lists := countLists(c.Requests()).full["pods"]
		if lists != 1 {
			return fmt.Errorf("one process has started with %d lists, "+
				"so the cost of one is unknown", lists)
		}
		b.addRow("a list, not compressed",
			"%s; CPU: %s in the server, %s in the process with all reconciles",
			formatBytes(float64(listed[0].Received)), formatTime(serverCPU), formatTime(listed[0].CPU))

		eventBytes, err := measureEvent(ctx, c, g)
		b.addRow("an event", "%s", formatBytes(eventBytes))
		return err
	})
	return whole, err
}

// measureEvent changes pods, and returns the bytes that the only replica
// receives for each.
func measureEvent(ctx context.Context, c *cluster, g *group) (bytes float64, err error) {
	before, err := g.ask(question{})
	if err != nil {
		return 0, err
	}
	if err := c.changeSample(ctx); err != nil {
		return 0, err
	}

	err = g.await(ctx, "the events", func(now []state) bool {
		bytes = float64(now[0].Received-before[0].Received) / float64(len(c.sample))
		return now[0].Events-before[0].Events >= uint64(len(c.sample))
	})
	return bytes, err
}

// measureShares measures n replicas, then those that are left after a kill, and
// then n again.
func (b *bench) measureShares(ctx context.Context, c *cluster, n int, whole cacheSize) error {
	j := job{Shards: n * shardsPerReplica, Divide: true}
	emptyHeap, err := b.measureEmptyHeap(ctx, n, j)
	if err != nil {
		return err
	}

	return b.withGroup(ctx, c, n, j, func(g *group) error {
		var heaps, pods []string
		measure := func() error {
			largest, err := largestCache(g, emptyHeap)
			share := relativeShare(len(g.processes), largest, whole)
			heaps = append(heaps, fmt.Sprintf("%.2f", share.heap))
			pods = append(pods, fmt.Sprintf("%.2f", share.pods))
			return err
		}

		if err := measure(); err != nil {
			return err
		}

		afterKill, err := g.leave(ctx, syscall.SIGKILL)
		if err != nil {
			return err
		}
		if err := measure(); err != nil {
			return err
		}

		if err := g.join(ctx, 1); err != nil {
			return err
		}
		if err := measure(); err != nil {
			return err
		}
		b.addRow(fmt.Sprintf("the largest of %d replicas with %d shards", n, j.Shards),
			"heap %s; pods %s", strings.Join(heaps, ", "), strings.Join(pods, ", "))

		// Report pauses only for two replicas. With more, their lists would
		// compete for the cores of one machine.
		if n > 2 {
			return nil
		}
		afterStop, err := g.leave(ctx, syscall.SIGTERM)
		b.addRow("longest pause of a key, with 2 replicas",
			"%s after a clean stop; %s after a kill, with Leases of %v",
			formatTime(afterStop), formatTime(afterKill), b.leaseDuration)
		return err
	})
}

// relativeShare returns the largest cache of n replicas as a multiple of an even
// share.
func relativeShare(n int, largest, whole cacheSize) cacheSize {
	return cacheSize{
		heap: largest.heap / whole.heap * float64(n),
		pods: largest.pods / whole.pods * float64(n),
	}
}
