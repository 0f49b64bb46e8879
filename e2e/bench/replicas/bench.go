package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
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
	runs     int // reconciles of probes
	overlaps int // those that overlapped with one in another process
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
