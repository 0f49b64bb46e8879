package rows

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gocampus/hark/test/bench/internal/client"
	"github.com/gocampus/hark/test/bench/internal/input"
	"github.com/gocampus/hark/test/bench/internal/report"
)

// Runner runs jobs, each in a process of its own.
type Runner struct {
	// Program is this program's file.
	Program string
	// Sides are measured in turn.
	Sides []string
	// Profiles is the directory for CPU profiles of the first round; "" makes none.
	Profiles string
	// Log receives the progress.
	Log io.Writer
}

// samples holds the measured values by side and name, one for each round.
type samples map[string]map[string][]float64

func (s samples) median(side, name string) float64 { return report.Median(s[side][name]) }

func (s samples) add(side string, result client.Result) {
	if s[side] == nil {
		s[side] = map[string][]float64{}
	}
	for name, value := range result {
		s[side][name] = append(s[side][name], value)
	}
}

// sidesForAnyKind returns the sides that handle updates of any kind.
func (r *Runner) sidesForAnyKind() []string {
	return slices.DeleteFunc(slices.Clone(r.Sides), func(side string) bool {
		return side == compact || strings.HasPrefix(side, "floor")
	})
}

// both are the sides for groups that do not need the others.
var both = []string{"client-go", "hark"}

// measurePodInformers measures informers of pods.
func (r *Runner) measurePodInformers(ctx context.Context, s Scale) (samples, error) {
	return r.runSidesAgainstServer(ctx, r.Sides, s.Rounds, client.Job{Kind: input.Pods, Objects: s.Objects}, func(side string) []client.Run {
		switch side {
		case compact:
			return nil
		}
		return s.Runs
	})
}

// measureCustomResourceInformers measures informers of custom resources.
func (r *Runner) measureCustomResourceInformers(ctx context.Context, s Scale) (samples, error) {
	job := client.Job{Kind: input.Widgets, Objects: s.Objects / 2}
	return r.runSidesAgainstServer(ctx, r.sidesForAnyKind(), s.Rounds, job, func(side string) []client.Run {
		if strings.HasPrefix(side, "client-go") {
			return s.warmUpAndNamedRun("1000") // the others would take minutes
		}
		return s.Runs
	})
}

func (r *Runner) measureIdleInformers(ctx context.Context, s Scale) (samples, error) {
	return r.runSidesAgainstServer(ctx, both, min(s.Rounds, 2), client.Job{Kind: input.Pods, Objects: 1, Idle: 30}, func(string) []client.Run { return nil })
}

func (r *Runner) measureWorkQueues(ctx context.Context, s Scale) (samples, error) {
	return r.runAlternatingRounds(ctx, both, 2*s.Rounds, client.Job{Queue: 100_000}, nil)
}

// runSidesAgainstServer runs a job for each side against one server of objects.
func (r *Runner) runSidesAgainstServer(ctx context.Context, sides []string, rounds int, job client.Job, runs func(side string) []client.Run) (samples, error) {
	ctx, stop := context.WithCancel(ctx) // ends the server
	defer stop()
	command := exec.CommandContext(ctx, r.Program, "serve", job.Kind.GVR.Resource, strconv.Itoa(job.Objects))
	command.Stderr = os.Stderr
	if _, err := command.StdinPipe(); err != nil { // closed with this process
		return nil, err
	}
	out, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	defer func() {
		stop()
		_ = command.Wait() // it was killed
	}()
	if err := json.NewDecoder(out).Decode(&job.Server); err != nil {
		return nil, fmt.Errorf("the server did not start: %w", err)
	}
	return r.runAlternatingRounds(ctx, sides, rounds, job, runs)
}

// runAlternatingRounds runs a job for the sides in turn. Every other round has the reverse order.
func (r *Runner) runAlternatingRounds(ctx context.Context, sides []string, rounds int, job client.Job, runs func(side string) []client.Run) (samples, error) {
	all, order := samples{}, slices.Clone(sides)
	for round := range rounds {
		for _, job.Side = range order {
			if runs != nil {
				job.Runs = runs(job.Side)
			}
			job.Profile = ""
			if r.Profiles != "" && round == 0 {
				job.Profile = filepath.Join(r.Profiles, job.Kind.Singular+"-"+job.Side)
			}
			began := time.Now()
			result, err := r.runInSubprocess(ctx, job)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", job.Side, err)
			}
			fmt.Fprintf(r.Log, "# round %d of %d, %s: %.1fs\n", round+1, rounds, job.Side, time.Since(began).Seconds())
			all.add(job.Side, result)
		}
		slices.Reverse(order)
	}
	return all, nil
}

// runInSubprocess runs one job in a new process. The process ends with ctx, and with this
// process.
func (r *Runner) runInSubprocess(ctx context.Context, job client.Job) (client.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // a side that hangs ends the benchmark
	defer cancel()
	argument, err := json.Marshal(job)
	if err != nil {
		return nil, err
	}
	command := exec.CommandContext(ctx, r.Program, "side", string(argument))
	command.Stderr = os.Stderr
	in, err := command.StdinPipe() // closed with this process
	if err != nil {
		return nil, err
	}
	defer in.Close()
	text, err := command.Output()
	if err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	var result client.Result
	if err := json.Unmarshal(text, &result); err != nil {
		return nil, errors.Join(errors.New("the process ended without a result"), err)
	}
	return result, nil
}
