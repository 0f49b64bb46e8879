package main

import (
	"context"
	"fmt"
	"strings"
	"syscall"

	"github.com/gocampus/hark/suites/bench/internal/process"
)

// This file measures how evenly replicas divide their cache. It first measures
// the cache of a single process, and then compares the largest cache in each
// group of replicas with an even share of that.

// cacheSize is the size of a replica's cache. heap is in bytes, and excludes
// what the same process needs on a server without pods.
type cacheSize struct{ heap, pods float64 }

// largestCache returns the largest heap and the largest number of pods among
// the replicas, which need not be those of the same replica. It subtracts
// emptyHeap, the result of measureEmptyHeap, from the heap.
func largestCache(g *group, emptyHeap float64) (cacheSize, error) {
	states, err := g.ask(question{WithHeap: true})
	if err != nil {
		return cacheSize{}, err
	}

	var largest cacheSize
	for _, s := range states {
		largest.heap = max(largest.heap, s.Heap-emptyHeap)
		largest.pods = max(largest.pods, float64(s.Pods))
	}
	return largest, nil
}

// measureEmptyHeap returns the heap that a replica needs apart from its cache.
// That is the smallest heap among n replicas on a server without pods.
func (b *bench) measureEmptyHeap(ctx context.Context, n int, j job) (heap float64, err error) {
	c, err := newCluster(0)
	if err != nil {
		return 0, err
	}
	defer c.Close()

	err = b.withGroup(ctx, c, n, j, func(g *group) error {
		states, err := g.ask(question{WithHeap: true})
		for i, s := range states {
			if i == 0 || s.Heap < heap {
				heap = s.Heap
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

// measureOneProcess runs a single replica, and returns the size of its cache,
// which holds all pods. It adds rows with that size, and with the costs of a
// list and of a watch event.
func (b *bench) measureOneProcess(ctx context.Context, c *cluster) (whole cacheSize, err error) {
	j := job{Shards: 1, Divide: true}
	emptyHeap, err := b.measureEmptyHeap(ctx, 1, j)
	if err != nil {
		return cacheSize{}, err
	}

	c.ForgetRequests()
	cpuBefore := process.CPUTime() // the server runs in this process
	err = b.withGroup(ctx, c, 1, j, func(g *group) error {
		serverCPU := process.CPUTime() - cpuBefore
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

// measureEvent changes the pods of c.sample, and returns the mean number of
// bytes that a replica receives for one change. g must have a single replica.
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

// measureShares adds a row that compares the largest cache among n replicas
// with an even share of whole. It measures three times: after the start, after
// one replica was killed, and after a new one has joined. For two replicas, it
// also adds a row with how long reconciles pause when a replica leaves.
func (b *bench) measureShares(ctx context.Context, c *cluster, n int, whole cacheSize) error {
	j := job{Shards: n * shardsPerReplica, Divide: true}
	emptyHeap, err := b.measureEmptyHeap(ctx, n, j)
	if err != nil {
		return err
	}

	return b.withGroup(ctx, c, n, j, func(g *group) error {
		var heaps, pods []string
		recordShare := func() error {
			largest, err := largestCache(g, emptyHeap)
			share := relativeShare(len(g.processes), largest, whole)
			heaps = append(heaps, fmt.Sprintf("%.2f", share.heap))
			pods = append(pods, fmt.Sprintf("%.2f", share.pods))
			return err
		}

		if err := recordShare(); err != nil {
			return err
		}

		pauseAfterKill, err := g.leave(ctx, syscall.SIGKILL)
		if err != nil {
			return err
		}
		if err := recordShare(); err != nil {
			return err
		}

		if err := g.join(ctx, 1); err != nil {
			return err
		}
		if err := recordShare(); err != nil {
			return err
		}
		b.addRow(fmt.Sprintf("the largest of %d replicas with %d shards", n, j.Shards),
			"heap %s; pods %s", strings.Join(heaps, ", "), strings.Join(pods, ", "))

		// Report pauses only for two replicas. With more, their lists would
		// compete for the cores of one machine.
		if n > 2 {
			return nil
		}
		pauseAfterStop, err := g.leave(ctx, syscall.SIGTERM)
		b.addRow("longest pause of a key, with 2 replicas",
			"%s after a clean stop; %s after a kill, with Leases of %v",
			formatTime(pauseAfterStop), formatTime(pauseAfterKill), b.leaseDuration)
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
