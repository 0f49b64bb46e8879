package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/bench/internal/input"
	"github.com/gocampus/hark/suites/bench/internal/report"
)

// bench runs the measurements, each on a new group of replicas, and collects
// their results in a Markdown table.
type bench struct {
	out           io.Writer // gets each row when it is measured
	leaseDuration time.Duration

	groups int // counts the groups, so that each gets its own Leases

	// The results so far.
	table    string
	runs     int // reconciles of the probe pods; see probeRun
	overlaps int // those that overlapped with one of the same pod in another process
}

// printf appends text to the table, and prints it.
func (b *bench) printf(format string, values ...any) {
	text := fmt.Sprintf(format, values...)
	b.table += text
	fmt.Fprint(b.out, text)
}

// addRow appends a row to the table, and prints it. what is the first column,
// and the other arguments are formatted into the second.
func (b *bench) addRow(what, format string, values ...any) {
	b.printf("| %s | %s |\n", what, fmt.Sprintf(format, values...))
}

func formatBytes(n float64) string { return report.Format(n, report.Bytes) }

func formatTime(d time.Duration) string { return report.Format(d.Seconds(), report.Seconds) }

// cluster is a harktest server with generated pods. The server runs in this
// process, which does little else, so the CPU time of the process is about that
// of the server.
type cluster struct {
	*harktest.Server
	pods    int                 // how many the server holds
	sample  []metav1.ObjectMeta // the names of the first pods, at most maxEvents
	changes int                 // counts the changes, so that each has its own seed
}

// maxEvents is the number of pods that are changed to measure the size of a
// watch event. It is small, because a changed pod takes more memory in the
// later measurements.
const maxEvents = 200

// newCluster starts a server, and spreads the pods evenly over its namespaces.
func newCluster(pods int) (*cluster, error) {
	// The server must remember all requests, because countLists searches them.
	server, err := harktest.New(harktest.Options{TLS: true, RequestLimit: 1_000_000})
	if err != nil {
		return nil, err
	}

	c := &cluster{Server: server}
	for pod := range must.Get(input.Set{Kind: input.Pods, Count: pods}.Objects()) {
		pod.SetNamespace(fmt.Sprintf("team-%04d", c.pods*namespaces/pods))

		// Mark a few pods as probes, which the replicas reconcile continuously.
		// The remainder wraps around once in every pods/probes pods, so the
		// probes are evenly spaced.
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

// withGroup starts n replicas on c, and calls use when they have settled (see
// group.settle). Afterwards it kills them, and adds their reconciles to b.runs
// and b.overlaps. Of j, the caller sets only Shards and Divide.
func (b *bench) withGroup(
	ctx context.Context, c *cluster, n int, j job, use func(*group) error,
) error {
	return b.withGroupAt(ctx, c.Kubeconfig(), c.pods, n, j, use)
}

// withGroupAt is like withGroup for the server of any kubeconfig. pods is the
// number of pods on that server.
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
