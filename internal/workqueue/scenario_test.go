package workqueue_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"
	"golang.org/x/time/rate"
	clientgo "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/internal/workqueue"
)

var rewrite = flag.Bool("rewrite", false, "update the output in testdata")

// A scenario file has commands after "> ", each followed by its output. Lines
// that begin with # are comments. The methods do and doOurs list the commands.

func TestQueue_behavesAsRecorded(t *testing.T) {
	for _, path := range scenarioFiles(t, "testdata/*.txt") {
		t.Run(filepath.Base(path), func(t *testing.T) {
			compareScenario(t, path, runScenario(t, path, nil), *rewrite)
		})
	}
}

// TestQueue_behavesAsClientGo runs the same scenarios on both queues.
func TestQueue_behavesAsClientGo(t *testing.T) {
	for _, path := range scenarioFiles(t, "testdata/parity/*.txt") {
		t.Run(filepath.Base(path), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := clientgo.NewTypedRateLimitingQueue(
					clientgo.NewTypedItemExponentialFailureRateLimiter[string](
						10*time.Millisecond, 1000*time.Second))
				defer q.ShutDown()
				compareScenario(t, path, runScenario(t, path, q), *rewrite)
			})

			// Only client-go's output may rewrite the file, because it is the
			// reference.
			compareScenario(t, path, runScenario(t, path, nil), false)
		})
	}
}

func scenarioFiles(t *testing.T, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("Glob(%s) = %v, %v", pattern, paths, err)
	}
	return paths
}

// compareScenario compares got with the file, or overwrites the file if write
// is set.
func compareScenario(t *testing.T, path, got string, write bool) {
	t.Helper()
	if write {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}

	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := gocmp.Diff(strings.Split(got, "\n"), strings.Split(string(want), "\n")); diff != "" {
		t.Errorf("%s (-got +want; update with -rewrite):\n%s", path, diff)
	}
}

// scenario is a queue that runs commands.
type scenario struct {
	queue clientgo.TypedRateLimitingInterface[string]
	ours  *workqueue.Queue[string] // nil for client-go's queue
	start time.Time

	// mu guards the output of goroutines.
	mu    sync.Mutex
	later []string
}

// runScenario returns the file with the output of q. If q is nil, it uses a new queue of this
// package.
func runScenario(t *testing.T, path string, q clientgo.TypedRateLimitingInterface[string]) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	var out strings.Builder
	play := func(t *testing.T) {
		s := &scenario{queue: q, start: time.Now()}
		if q == nil {
			s.make(nil)
		}
		s.play(string(data), &out)
		s.queue.ShutDown()
		synctest.Wait()
	}

	if q != nil {
		play(t) // already in the synctest bubble of q
	} else {
		synctest.Test(t, play)
	}
	return out.String()
}

// play copies a scenario to out, with fresh output in place of the recorded
// one.
func (s *scenario) play(file string, out *strings.Builder) {
	for line := range strings.Lines(file) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "#"):
			fmt.Fprintln(out, line)
		case strings.HasPrefix(line, "> "):
			fmt.Fprintf(out, "%s\n", line)
			for _, answer := range s.command(strings.Fields(line[2:])) {
				fmt.Fprintf(out, "  %s\n", answer)
			}
		case line == "":
			fmt.Fprintln(out)
		}
	}
}

// command runs a command and returns its output.
func (s *scenario) command(words []string) []string {
	answers := s.do(words[0], words[1:])
	synctest.Wait()

	s.mu.Lock()
	defer s.mu.Unlock()
	slices.Sort(s.later) // goroutines add lines in any order
	answers = append(answers, s.later...)
	s.later = nil
	return answers
}

// do runs one command. It handles those that both queues support.
func (s *scenario) do(verb string, args []string) []string {
	switch verb {
	case "add":
		for _, item := range args {
			s.queue.Add(item)
		}
	case "after":
		s.queue.AddAfter(args[0], duration(args[1]))
	case "retry":
		s.queue.AddRateLimited(args[0])
	case "get":
		return s.get()
	case "done":
		s.queue.Done(args[0])
	case "forget":
		s.queue.Forget(args[0])
	case "requeues":
		return []string{strconv.Itoa(s.queue.NumRequeues(args[0]))}
	case "len":
		return []string{strconv.Itoa(s.queue.Len())}
	case "wait":
		time.Sleep(duration(args[0]))
	case "shutdown":
		s.queue.ShutDown()
	case "drain":
		go func() {
			s.queue.ShutDownWithDrain()
			s.report("drained")
		}()
	case "shutting":
		return []string{strconv.FormatBool(s.queue.ShuttingDown())}
	default:
		return s.doOurs(verb, args)
	}
	return nil
}

// doOurs runs a command that only this package's queue supports.
func (s *scenario) doOurs(verb string, args []string) []string {
	switch verb {
	case "new":
		s.make(args)
	case "with":
		s.ours.AddWith(args[0], addOptions(args[1:]))
	case "work":
		return s.work(number(args[0]), args[1:])
	case "drainfor":
		ctx, cancel := context.WithTimeout(context.Background(), duration(args[0]))
		go func() {
			defer cancel()
			left, err := s.ours.Drain(ctx)
			s.report(fmt.Sprintf("left %v: %v", left, err))
		}()
	case "show":
		return s.show()
	case "stats":
		return []string{
			strings.Trim(strings.Split(fmt.Sprintf("%+v", s.ours.Stats()), " OldestQueued")[0], "{}"),
		}
	default:
		panic("unknown command " + verb)
	}
	return nil
}

// make replaces the queue by a new one, with options such as "debounce=1s".
func (s *scenario) make(args []string) {
	if s.ours != nil {
		s.ours.ShutDown()
	}

	options := workqueue.Timed(workqueue.Options[string]{})
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		switch name {
		case "lanes":
			options.Lane = func(item string) string { lane, _, _ := strings.Cut(item, "/"); return lane }
		case "debounce":
			options.Debounce = duration(value)
		case "pace":
			options.Pace = workqueue.Pace{Burst: number(value), Rest: time.Second}
		case "limit":
			options.RetryLimit = rate.NewLimiter(rate.Every(duration(value)), 1)
		case "base":
			options.Backoff.Base = duration(value)
		case "max":
			options.Backoff.Max = duration(value)
		default:
			panic("unknown option " + arg)
		}
	}

	s.ours = workqueue.New(options)
	s.queue = s.ours
}

// get returns "nothing" instead of blocking.
func (s *scenario) get() []string {
	synctest.Wait()
	if s.queue.Len() == 0 && !s.queue.ShuttingDown() {
		return []string{"nothing"}
	}

	item, shutdown := s.queue.Get()
	if shutdown {
		return []string{"shutdown"}
	}
	return []string{item}
}

// work processes up to n items, one after the other. Each of the durations has
// the form PREFIX=TIME, and says how long the items with that prefix take.
// Other items take no time.
func (s *scenario) work(n int, durations []string) []string {
	var items []string
	for len(items) < n && s.queue.Len() > 0 {
		item, _ := s.queue.Get()
		for _, d := range durations {
			if prefix, takes, _ := strings.Cut(d, "="); strings.HasPrefix(item, prefix) {
				time.Sleep(duration(takes))
			}
		}
		s.queue.Done(item)
		items = append(items, item)
	}
	return []string{strings.Join(items, " ")}
}

func (s *scenario) show() []string {
	snapshot := s.ours.Snapshot()
	var lines []string
	for _, part := range []struct {
		name    string
		entries []workqueue.Entry[string]
	}{
		{"queued", snapshot.Queued}, {"delayed", snapshot.Delayed}, {"processing", snapshot.Processing},
	} {
		if part.name == "processing" {
			slices.SortFunc(part.entries, func(a, b workqueue.Entry[string]) int {
				return cmp.Compare(a.Item, b.Item)
			})
		}
		for _, e := range part.entries {
			lines = append(lines, part.name+" "+s.entry(e))
		}
	}
	return lines
}

func (s *scenario) entry(e workqueue.Entry[string]) string {
	var b strings.Builder
	b.WriteString(e.Item)
	for _, at := range []struct {
		name string
		time time.Time
	}{{"queued", e.Queued}, {"started", e.Started}, {"due", e.Due}} {
		if !at.time.IsZero() {
			fmt.Fprintf(&b, " %s=%s", at.name, s.at(at.time))
		}
	}

	if e.Again {
		b.WriteString(" again")
	}
	if e.Limited {
		b.WriteString(" limited")
	}
	if e.Class != workqueue.Change {
		fmt.Fprintf(&b, " %v", e.Class)
	}
	if e.Failures != 0 {
		fmt.Fprintf(&b, " failures=%d", e.Failures)
	}
	if e.WorkAhead >= time.Second {
		fmt.Fprintf(&b, " ahead=%v", e.WorkAhead.Round(time.Second))
	}
	if e.Loop.Rest > 0 {
		fmt.Fprintf(&b, " loop=%d", e.Loop.Runs)
	}
	return b.String()
}

// at returns the time since the start of the scenario.
func (s *scenario) at(t time.Time) string { return t.Sub(s.start).String() }

// report records the output of a goroutine. It is printed under the command
// that is running at the time.
func (s *scenario) report(answer string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.later = append(s.later, answer)
}

func addOptions(args []string) workqueue.AddOptions {
	var options workqueue.AddOptions
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		switch name {
		case "after":
			options.After = duration(value)
		case "routine":
			options.Class = workqueue.Routine
		case "urgent":
			options.Class = workqueue.Urgent
		case "own":
			options.Author = workqueue.Self
		case "perhaps-own":
			options.Author = workqueue.PerhapsSelf
		case "batch":
			options.Batch = value
		case "lane":
			options.Lane = value
		case "replace":
			options.Replace = true
		default:
			panic("unknown option " + arg)
		}
	}
	return options
}

func duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		panic(err)
	}
	return d
}

func number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		panic(err)
	}
	return n
}
