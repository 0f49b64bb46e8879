// Command replicas measures how several processes share the work of one controller: see
// docs/scale.md. The processes are real. The API server is harktest, or another one that
// nobody else uses.
//
// It runs from the directory of its module.
package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/test/bench/internal/report"
)

const (
	objects = 800
	workers = 10                    // of each process
	wait    = 50 * time.Millisecond // how long a run takes
	steady  = 10 * time.Second      // how long runs are counted
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if len(os.Args) > 1 && os.Args[1] == "work" {
		exit(runControllerProcess(ctx, os.Args[2:]))
	}
	doc := flag.String("doc", "", "write the table into this document")
	stops := flag.Int("stops", 100, "clean stops to measure")
	kills := flag.Int("kills", 5, "killed processes to measure")
	kubeconfig := flag.String("kubeconfig", "", "use this API server instead of harktest")
	flag.Parse()
	exit(measure(ctx, *kubeconfig, *doc, *stops, *kills))
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "replicas:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func measure(ctx context.Context, kubeconfig, doc string, stops, kills int) error {
	if doc != "" {
		if err := report.CheckFile(doc); err != nil {
			return err
		}
	}
	b := &bench{ctx: ctx}
	if kubeconfig != "" {
		raw, err := os.ReadFile(kubeconfig)
		if err != nil {
			return err
		}
		b.kubeconfig = raw
	} else {
		server, err := harktest.New(harktest.Options{TLS: true})
		if err != nil {
			return err
		}
		defer server.Close()
		b.kubeconfig = server.Kubeconfig()
	}
	if err := b.createObjects(); err != nil {
		return err
	}
	table := "| what | measured |\n|---|---|\n"
	row := func(what, format string, values ...any) {
		line := fmt.Sprintf("| %s | %s |\n", what, fmt.Sprintf(format, values...))
		fmt.Print(line)
		table += line
	}
	one := 0.0
	for _, n := range []int{1, 2, 4, 8} {
		rate, err := b.measureThroughput(n)
		if err != nil {
			return err
		}
		one = cmp.Or(one, rate)
		row(fmt.Sprintf("runs per second, %d %s", n, plural(n, "process", "processes")), "%.0f (%.2f of linear)", rate, rate/one/float64(n))
	}
	for _, m := range []struct {
		what  string
		times int
		how   syscall.Signal
	}{{"clean stop", stops, syscall.SIGTERM}, {"kill", kills, syscall.SIGKILL}} {
		pauses, err := b.measureFailoverPauses(m.times, m.how)
		if err != nil {
			return err
		}
		p := func(part float64) string { return report.Format(report.Quantile(pauses, part), report.Seconds) }
		row(fmt.Sprintf("pause after a %s, %d times: median, p99, longest", m.what, m.times), "%s, %s, %s", p(0.5), p(0.99), p(1))
	}
	runs, doubled := b.countOverlappingRuns()
	row("runs of one key at the same time in two processes", "%d of %d", doubled, runs)
	if doc != "" {
		if err := report.ReplaceFile(doc, table); err != nil {
			return err
		}
	}
	if doubled > 0 {
		return errors.New("two processes ran the same key at the same time")
	}
	return nil
}

func plural(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// run is one run of a key, as reported by a process.
type run struct {
	process    int
	key        string
	start, end time.Time
}

// bench collects the runs of all processes.
type bench struct {
	ctx        context.Context
	kubeconfig []byte

	mu        sync.Mutex
	processes int
	runs      []run
}

// process is a running worker.
type process struct {
	number int
	cmd    *exec.Cmd
	ended  chan struct{}
	err    error // when it has ended
}

func (b *bench) createObjects() error {
	config, err := clientcmd.RESTConfigFromKubeConfig(b.kubeconfig)
	if err != nil {
		return err
	}
	config.QPS = -1
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	for i := range objects {
		m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "m" + strconv.Itoa(i)}}
		if _, err := client.CoreV1().ConfigMaps("default").Create(b.ctx, m, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
			return err
		}
	}
	return nil
}

// start starts a process. Its runs belong to the Lease with this name.
func (b *bench) start(lease string, shards int) (*process, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	b.processes++
	p := &process{number: b.processes, ended: make(chan struct{})}
	b.mu.Unlock()
	p.cmd = exec.CommandContext(b.ctx, program, "work", lease, strconv.Itoa(shards))
	p.cmd.Stdin, p.cmd.Stderr = bytes.NewReader(b.kubeconfig), os.Stderr
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		b.read(p.number, out)
		p.err = p.cmd.Wait()
		close(p.ended)
	}()
	return p, nil
}

func (b *bench) read(process int, out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		r := run{process: process}
		var start, end int64
		if _, err := fmt.Sscan(lines.Text(), &r.key, &start, &end); err != nil {
			continue // the last line of a killed process
		}
		r.start, r.end = time.Unix(0, start), time.Unix(0, end)
		b.mu.Lock()
		b.runs = append(b.runs, r)
		b.mu.Unlock()
	}
}

// await waits until ok returns true for the runs from index since on.
func (b *bench) await(what string, since int, ok func([]run) bool) error {
	for range 6000 {
		b.mu.Lock()
		done := ok(b.runs[since:])
		b.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-b.ctx.Done():
			return b.ctx.Err()
		}
	}
	return fmt.Errorf("waited a minute for %s", what)
}

// runCount returns the number of runs so far.
func (b *bench) runCount() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.runs)
}

// stop ends processes and waits for them.
func stop(how syscall.Signal, processes ...*process) error {
	var errs []error
	for _, p := range processes {
		_ = p.cmd.Process.Signal(how) // it may have ended
	}
	for _, p := range processes {
		if <-p.ended; how != syscall.SIGKILL {
			errs = append(errs, p.err)
		}
	}
	return errors.Join(errs...)
}

// measureThroughput returns the total number of runs per second of n processes.
func (b *bench) measureThroughput(n int) (float64, error) {
	var processes []*process
	defer func() { _ = stop(syscall.SIGKILL, processes...) }()
	begin := b.runCount()
	for range n {
		p, err := b.start("rate-"+strconv.Itoa(n), 2*n)
		if err != nil {
			return 0, err
		}
		processes = append(processes, p)
	}
	for _, p := range processes {
		if err := b.await("all processes to work", begin, func(runs []run) bool {
			return slices.ContainsFunc(runs, func(r run) bool { return r.process == p.number })
		}); err != nil {
			return 0, err
		}
	}
	time.Sleep(2 * time.Second) // until each process has its share of the shards
	from := time.Now()
	time.Sleep(steady)
	to := time.Now()
	if err := stop(syscall.SIGTERM, processes...); err != nil {
		return 0, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	count := 0
	for _, r := range b.runs {
		if r.end.After(from) && r.end.Before(to) {
			count++
		}
	}
	return float64(count) / to.Sub(from).Seconds(), nil
}

// measureFailoverPauses runs three processes and repeatedly ends the one that works. It
// returns the seconds from the end of its last run to the start of the next
// process's first one.
func (b *bench) measureFailoverPauses(times int, how syscall.Signal) (pauses []float64, err error) {
	processes := map[int]*process{}
	defer func() { _ = stop(syscall.SIGKILL, slices.Collect(maps.Values(processes))...) }()
	begin := b.runCount()
	for range times {
		for len(processes) < 3 {
			p, err := b.start("hand-over-"+strconv.Itoa(int(how)), 1)
			if err != nil {
				return nil, err
			}
			processes[p.number] = p
		}
		time.Sleep(time.Second) // until the new process has filled its caches
		var last run
		if err := b.await("a process to work", begin, func(runs []run) bool {
			if len(runs) > 0 {
				last = runs[len(runs)-1]
			}
			return processes[last.process] != nil
		}); err != nil {
			return nil, err
		}
		working := processes[last.process]
		delete(processes, last.process)
		begin = b.runCount()
		ended := time.Now() // a killed process ends with its runs
		if err := stop(how, working); err != nil {
			return nil, err
		}
		var next run
		if err := b.await("another process to work", begin, func(runs []run) bool {
			for _, r := range runs {
				if r.process == working.number && r.end.After(ended) {
					ended = r.end
				}
			}
			i := slices.IndexFunc(runs, func(r run) bool { return r.process != working.number })
			if i >= 0 {
				next = runs[i]
			}
			return i >= 0
		}); err != nil {
			return nil, err
		}
		pauses = append(pauses, next.start.Sub(ended).Seconds())
	}
	return pauses, nil
}

// countOverlappingRuns counts overlapping runs: one process began a run of a key before another
// process had ended its run of that key.
func (b *bench) countOverlappingRuns() (runs, doubled int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	slices.SortFunc(b.runs, func(a, b run) int { return a.start.Compare(b.start) })
	last := map[string]run{}
	for _, r := range b.runs {
		before := last[r.key]
		if before.process != r.process && r.start.Before(before.end) {
			doubled++
		}
		if r.end.After(before.end) {
			last[r.key] = r
		}
	}
	return len(b.runs), doubled
}
