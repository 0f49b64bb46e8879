package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/report"
	"github.com/gocampus/hark/harktest"
)

// bench runs the measurements, each on a new group of replicas, and collects
// their results in a Markdown table.
type bench struct {
	out           io.Writer // gets each row when it is measured
	leaseDuration time.Duration

	groups int // counts the groups, so that each gets its own Leases

	// The results so far.
	table    string
	missed   []string // a line for each missed goal
	runs     int      // reconciles of probes
	overlaps int      // those that overlapped with one in another process
}

// printf appends text to the table, and prints it.
func (b *bench) printf(format string, values ...any) {
	text := fmt.Sprintf(format, values...)
	b.table += text
	fmt.Fprint(b.out, text)
}

func (b *bench) addRow(what, format string, values ...any) {
	b.printf("| %s | %s |\n", what, fmt.Sprintf(format, values...))
}

func (b *bench) recordMiss(format string, values ...any) {
	b.missed = append(b.missed, fmt.Sprintf(format, values...))
}

func formatBytes(n float64) string { return report.Format(n, report.Bytes) }

func formatTime(d time.Duration) string { return report.Format(d.Seconds(), report.Seconds) }

// cluster is a server with pods. The server runs in this process, which does
// little else.
type cluster struct {
	*harktest.Server
	pods    int
	sample  []metav1.ObjectMeta // the names of the first pods, at most maxEvents
	changes int                 // counts the changes, so that each has its own seed
}

// maxEvents is the number of pods that are changed to measure an event. It is
// small, because a changed pod takes more memory in the later measurements.
const maxEvents = 200

// newCluster starts a server, and spreads the pods evenly over its namespaces.
func newCluster(pods int) (*cluster, error) {
	server, err := harktest.New(harktest.Options{TLS: true, RequestLimit: 1_000_000})
	if err != nil {
		return nil, err
	}

	c := &cluster{Server: server}
	for pod := range input.Must(input.Set{Kind: input.Pods, Count: pods}.Objects()) {
		pod.SetNamespace(fmt.Sprintf("team-%04d", c.pods*namespaces/pods))

		// Choose the probes at even distances among the pods.
		if isProbe := c.pods*probes%pods < probes; isProbe {
			pod.SetAnnotations(map[string]string{probeAnnotation: "true"})
		}
		if len(c.sample) < maxEvents {
			name := metav1.ObjectMeta{Namespace: pod.GetNamespace(), Name: pod.GetName()}
			c.sample = append(c.sample, name)
		}
		if err := server.Preload(pod); err != nil {
			server.Close()
			return nil, err
		}
		c.pods++
	}
	return c, nil
}

// withGroup starts n replicas, calls use when they have settled, and kills them
// afterwards.
func (b *bench) withGroup(
	ctx context.Context, c *cluster, n int, j job, use func(*group) error,
) error {
	return b.withGroupAt(ctx, c.Kubeconfig(), c.pods, n, j, use)
}

// withGroupAt is like withGroup for any server.
func (b *bench) withGroupAt(
	ctx context.Context, kubeconfig []byte, pods, n int, j job, use func(*group) error,
) error {
	b.groups++
	j.Kubeconfig = kubeconfig
	j.Lease = "group" + strconv.Itoa(b.groups)
	j.LeaseDuration = b.leaseDuration

	g := &group{job: j, pods: pods}
	defer func() {
		g.killAll()
		runs := g.sortedRuns()
		b.runs += len(runs)
		b.overlaps += countOverlaps(runs)
	}()

	if err := g.join(ctx, n); err != nil {
		return err
	}
	return use(g)
}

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

// changeSample changes the status of each pod in c.sample once.
func (c *cluster) changeSample(ctx context.Context) error {
	for _, name := range c.sample {
		c.changes++
		pod := &corev1.Pod{ObjectMeta: name}
		if err := c.ChangeStatus(ctx, pod, func() { input.Change(pod, c.changes) }); err != nil {
			return err
		}
	}
	return nil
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
		measure := func(when string) error {
			largest, err := largestCache(g, emptyHeap)
			what := fmt.Sprintf("%d replicas %s", n, when)
			share := b.checkShare(what, len(g.processes), largest, whole)
			heaps = append(heaps, fmt.Sprintf("%.2f", share.heap))
			pods = append(pods, fmt.Sprintf("%.2f", share.pods))
			return err
		}

		if err := measure("at the start"); err != nil {
			return err
		}

		afterKill, err := g.leave(ctx, syscall.SIGKILL)
		if err != nil {
			return err
		}
		if err := measure("after a kill"); err != nil {
			return err
		}

		if err := g.join(ctx, 1); err != nil {
			return err
		}
		if err := measure("after a join"); err != nil {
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

// checkShare returns the largest cache of n replicas as a multiple of an even
// share. It records a missed goal if that exceeds maxShare.
func (b *bench) checkShare(what string, n int, largest, whole cacheSize) cacheSize {
	share := cacheSize{
		heap: largest.heap / whole.heap * float64(n),
		pods: largest.pods / whole.pods * float64(n),
	}
	if max(share.heap, share.pods) > maxShare {
		b.recordMiss("%s: one has %.2f/N of the heap and %.2f/N of the pods, want at most %v/N",
			what, share.heap, share.pods, maxShare)
	}
	return share
}

// measureRollouts counts the lists of a rollout for each number of shards, with
// and without DivideCache.
func (b *bench) measureRollouts(ctx context.Context, pods int, shards ...int) error {
	c, err := newCluster(pods)
	if err != nil {
		return err
	}
	defer c.Close()

	for _, divide := range []bool{true, false} {
		mode := "without `DivideCache`"
		limit := maxLists
		if divide {
			mode = "with `DivideCache`"
			limit = maxDividedLists
		}

		var results []string
		for _, n := range shards {
			lists, err := b.rollOut(ctx, c, job{Shards: n, Divide: divide})
			if err != nil {
				return err
			}

			// Only pods count. The other kind is so small that listing it is
			// quicker than proving that its cache is current.
			full := lists.full["pods"]
			if full > limit {
				b.recordMiss("a rollout with %d shards %s has made %d lists of pods, want at most %d",
					n, mode, full, limit)
			}
			results = append(results, fmt.Sprintf("%d: %d (%d)", n, full, lists.small["pods"]))
		}
		b.addRow("lists of a rollout "+mode+", by shards", "%s", strings.Join(results, "; "))
	}
	return nil
}

// rollOut replaces three replicas as a Deployment does: it starts one, and then
// stops one. The group settles after each step, so no two steps share a list.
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
// list asks for one object at most.
type listCounts struct{ full, small map[string]int }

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
