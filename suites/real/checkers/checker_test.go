//go:build unix

package checkers

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/suites/real/cluster"
)

var (
	durationFlag = flag.Duration("duration", time.Minute,
		"how long each checker makes changes and injects faults")
	serversFlag = flag.String("servers", "",
		"a directory with kube-apiserver and etcd; the default is those of suites/real/cluster")
)

const (
	// patience limits each wait for a state that must come. It is above Hark's
	// longest pause after a failure.
	patience = 2 * time.Minute

	// maxExamples is the number of violations of one rule that are printed.
	maxExamples = 3

	// faultPrefix begins the name of each counter of faults.
	faultPrefix = "fault: "
)

func TestMain(m *testing.M) {
	klog.SetSlogLogger(slog.New(slog.DiscardHandler))
	if settings := os.Getenv(replicaVariable); settings != "" {
		os.Exit(replicaMain(settings))
	}
	os.Exit(m.Run())
}

// checker has what all checkers need: a server of their own, a seed, and the
// results.
type checker struct {
	t       *testing.T
	seed    uint64
	cluster *cluster.Cluster
	admin   *api   // reaches the server without faults; Hark does not see its requests
	dir     string // for logs; it is kept after a failure
	logger  *slog.Logger

	amounts    counters
	violations counters // by rule
}

// newChecker starts a server with the custom resource Widget. It ends with the
// test.
func newChecker(t *testing.T) *checker {
	c := &checker{t: t, seed: randtest.Seed(t)}
	c.openLog()
	c.cluster = cluster.Start(t, cluster.Options{Servers: *serversFlag})
	c.admin = newAPI(c.config())

	version, err := c.admin.typed.Discovery().ServerVersion()
	c.must(err)
	t.Logf("kube-apiserver %s", version)

	c.defineWidgets()
	return c
}

func (c *checker) openLog() {
	dir, err := os.MkdirTemp("", "hark-checker-")
	c.must(err)
	file, err := os.Create(filepath.Join(dir, "hark.log"))
	c.must(err)
	c.dir = dir
	c.logger = slog.New(slog.NewTextHandler(file, nil))

	c.t.Cleanup(func() {
		file.Close()
		if c.t.Failed() {
			c.t.Logf("the logs are in %s", dir)
			return
		}
		os.RemoveAll(dir)
	})
}

// config returns a new configuration for the administrator.
func (c *checker) config() *rest.Config {
	config := c.cluster.Config()
	config.WarningHandler = rest.NoWarnings{}
	return config
}

// random returns the random numbers for one purpose.
func (c *checker) random(purpose string) *random { return newRandom(c.seed, purpose) }

// must ends the test after an error. Only the goroutine of the test may call it.
func (c *checker) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// retry repeats a request until it succeeds, because the server may be
// restarting.
func (c *checker) retry(request func(context.Context) error) {
	c.t.Helper()
	var err error
	eventually(func() bool {
		err = request(c.t.Context())
		return err == nil
	})
	if err != nil {
		c.t.Error(err)
	}
}

// runUntilCleanup runs an informer factory or a controller until the test ends.
func (c *checker) runUntilCleanup(run func(context.Context) error) {
	var running sync.WaitGroup
	c.t.Cleanup(running.Wait)
	running.Go(func() {
		if err := run(c.t.Context()); c.t.Context().Err() == nil {
			c.t.Errorf("Run has returned before the end of the test: %v", err)
		}
	})
}

func (c *checker) awaitSync(synced <-chan struct{}) {
	c.t.Helper()
	select {
	case <-synced:
	case <-time.After(patience):
		c.t.Fatal("the controller does not sync")
	}
}

func (c *checker) restartServer() {
	c.amounts.add(faultPrefix+"server restarts", 1)
	if err := c.cluster.RestartAPIServer(c.t.Context()); err != nil {
		c.t.Errorf("restarting the server: %v", err)
	}
}

// violate records that a rule is broken, and prints the first examples. The
// test fails in requireNoViolation.
func (c *checker) violate(rule, format string, args ...any) {
	c.t.Helper()
	if c.violations.add(rule, 1) <= maxExamples {
		c.t.Logf("%s: %s", rule, fmt.Sprintf(format, args...))
	}
}

// awaitNoDifference waits until compare finds nothing. Each difference that
// remains at the timeout (see patience) is a violation of the rule.
func (c *checker) awaitNoDifference(rule string, compare func() []string) {
	c.t.Helper()
	var differences []string
	eventually(func() bool {
		differences = compare()
		return len(differences) == 0
	})

	for _, difference := range differences {
		c.violate(rule, "%s", difference)
	}
}

// requireAmounts prints all amounts. It fails the test if there was no fault,
// or if one of the named amounts is 0.
func (c *checker) requireAmounts(names ...string) {
	c.t.Helper()
	c.t.Logf("amounts:\n%s", &c.amounts)
	for _, name := range append(names, faultPrefix) {
		if c.amounts.sum(name) == 0 {
			c.t.Errorf("the run shows nothing, because the amount %q is 0", name)
		}
	}
}

func (c *checker) requireNoViolation() {
	c.t.Helper()
	total := c.violations.sum("")
	c.t.Logf("seed %d: %d faults, %d violations", c.seed, c.amounts.sum(faultPrefix), total)
	if total > 0 {
		c.t.Errorf("violations:\n%s", &c.violations)
	}
}

// eventually calls done until it returns true, or the patience ends.
func eventually(done func() bool) {
	deadline := time.Now().Add(patience)
	for !done() && time.Now().Before(deadline) {
		time.Sleep(500 * time.Millisecond)
	}
}

// repeat calls step until ctx ends. Before each call it pauses for a random
// time up to maxPause.
func repeat(ctx context.Context, r *random, maxPause time.Duration, step func(*random)) {
	for sleep.For(ctx, r.duration(maxPause)) == nil {
		step(r)
	}
}

// counters are numbers by name. They are safe for concurrent use.
type counters struct {
	mu     sync.Mutex
	values map[string]int
}

// add returns the new value.
func (c *counters) add(name string, n int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.values == nil {
		c.values = map[string]int{}
	}
	c.values[name] += n
	return c.values[name]
}

func (c *counters) increment(name string) { c.add(name, 1) }

// sum adds up the counters whose names begin with prefix.
func (c *counters) sum(prefix string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	sum := 0
	for name, value := range c.values {
		if strings.HasPrefix(name, prefix) {
			sum += value
		}
	}
	return sum
}

func (c *counters) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(c.values)) {
		lines = append(lines, fmt.Sprintf("%8d  %s", c.values[name], name))
	}
	return strings.Join(lines, "\n")
}
