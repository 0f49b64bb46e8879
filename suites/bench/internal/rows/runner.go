package rows

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/suites/bench/internal/apiserver"
	"github.com/gocampus/hark/suites/bench/internal/client"
)

// Runner measures groups of rows. It runs each side, that is, each of the
// compared programs, in a process of its own, so that the CPU time and memory
// of that process belong to one side.
type Runner struct {
	// Program is the executable that is started with the argument "side" for a
	// side, and "serve" for the replay server. It is usually the
	// benchmark's own.
	Program string
	// ClientGoProgram, unless it is "", replaces Program for the sides whose library is
	// client-go. It is the benchmark built with the latest client-go, which
	// controller-runtime may not support yet.
	ClientGoProgram string
	// Rounds is how many times each side is measured.
	Rounds int
	// StartCluster starts an empty API server for a group that needs a real one;
	// see StartRealCluster.
	StartCluster func(ctx context.Context, log io.Writer) (kubeconfig []byte, stop func(), err error)
	// Profiles is the directory for CPU profiles, or "" for none. Each round
	// overwrites the profiles of the previous one.
	Profiles string
	// Timelines is the directory for the data of the chart, or "" for none. It
	// keeps the last round.
	Timelines string
	// Log receives the progress.
	Log io.Writer
}

// samples holds the measured values by the name of the side, and then by the
// name of the value. Each slice has an element for each round that measured the
// value.
type samples map[string]map[string][]float64

func (s samples) add(side string, result client.Result) {
	if s[side] == nil {
		s[side] = map[string][]float64{}
	}
	for name, value := range result {
		s[side][name] = append(s[side][name], value)
	}
}

// measureReplay runs a job for each side against the server of package
// apiserver.
func (r *Runner) measureReplay(
	ctx context.Context, sides []string, job client.Job,
) (samples, error) {
	hasSide := func(variant string) bool {
		return slices.ContainsFunc(sides, func(side string) bool { return strings.Contains(side, variant) })
	}
	server, stop, err := apiserver.Start(ctx, r.Program, apiserver.Script{
		Set:             job.Set,
		Steps:           stepsOf(job),
		HasOrdinaryList: hasSide("+unstreamed"),
		IsUncompressed:  hasSide("+uncompressed"),
		IsMetadataOnly:  hasSide("+metadata"),
	})
	if err != nil {
		return nil, err
	}
	defer stop()
	job.Kubeconfig = server.Kubeconfig
	job.Last = server.Last

	// These sides are almost idle for minutes, so they can share the machine.
	if job.SteadyFor > 0 || job.Rate == slowRate {
		return r.runRoundsTogether(ctx, sides, job, func(apiserver.Step) error { return nil })
	}
	return r.runAlternatingRounds(ctx, sides, job)
}

// stepsOf returns the changes that the sides of a job expect, in their order.
func stepsOf(job client.Job) (steps []apiserver.Step) {
	if job.SteadyFor > 0 {
		steps = append(steps, apiserver.Step{Count: job.Set.Count})
	}
	if job.Updates > 0 {
		steps = append(steps, apiserver.Step{Count: job.Updates})
	}
	if job.Missed > 0 {
		steps = append(steps, apiserver.Step{Count: job.Missed, IsMissed: true})
	}
	return steps
}

// runRoundsTogether calls runTogether for each round.
func (r *Runner) runRoundsTogether(
	ctx context.Context, sides []string, job client.Job, play func(apiserver.Step) error,
) (samples, error) {
	all := samples{}
	for round := range r.Rounds {
		began := time.Now()
		results, err := r.runTogether(ctx, sides, job, play)
		if err != nil {
			return nil, err
		}

		fmt.Fprintf(r.Log, "# round %d of %d, all sides: %.1fs\n",
			round+1, r.Rounds, time.Since(began).Seconds())
		for i, name := range sides {
			all.add(name, results[i])
		}

		// Only the first round measures an idle process. That takes minutes, and the
		// result hardly varies.
		job.IdleFor = 0
	}
	return all, nil
}

// runTogether runs a job for all sides at once, so that they get the same
// events on an equally busy machine. It calls play for each step of the job,
// once all sides are ready for it. It returns their results in the order of
// sides. If one side fails, or play does, it stops them all.
func (r *Runner) runTogether(
	ctx context.Context, sides []string, job client.Job, play func(apiserver.Step) error,
) ([]client.Result, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	steps := stepsOf(job)
	played := make([]chan struct{}, len(steps))
	for i := range played {
		played[i] = make(chan struct{})
	}

	// The last side to arrive starts the step, so that none misses a change.
	var arrivals atomic.Int64
	barrier := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrival := int(arrivals.Add(1))
		step := (arrival - 1) / len(sides)
		if arrival%len(sides) == 0 {
			if err := play(steps[step]); err != nil {
				cancel(err)
			}
			close(played[step])
		}

		select {
		case <-played[step]:
		case <-ctx.Done():
		}
	}))
	defer barrier.Close()
	job.BarrierURL = barrier.URL

	results := make([]client.Result, len(sides))
	var running sync.WaitGroup
	for i, name := range sides {
		running.Go(func() {
			sideJob := job
			sideJob.Side = name
			result, err := r.runInSubprocess(ctx, sideJob)
			if err != nil {
				cancel(fmt.Errorf("%s: %w", name, err))
			}
			results[i] = result
		})
	}
	running.Wait()
	return results, context.Cause(ctx)
}

// runAlternatingRounds runs a job for one side at a time. Every other round has
// the reverse order, so that no side always runs first.
func (r *Runner) runAlternatingRounds(
	ctx context.Context, sides []string, job client.Job,
) (samples, error) {
	all := samples{}
	order := slices.Clone(sides)
	for round := range r.Rounds {
		for _, name := range order {
			job.Side = name
			began := time.Now()
			result, err := r.runInSubprocess(ctx, job)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", job.Side, err)
			}

			fmt.Fprintf(r.Log, "# round %d of %d, %s: %.1fs\n",
				round+1, r.Rounds, job.Side, time.Since(began).Seconds())
			all.add(job.Side, result)
		}
		slices.Reverse(order)
	}
	return all, nil
}

// runInSubprocess runs one job in a new process, and returns the result that it
// prints. The process is killed when ctx ends.
func (r *Runner) runInSubprocess(ctx context.Context, job client.Job) (client.Result, error) {
	// A side that hangs fails its group, instead of blocking the benchmark.
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()

	argument, err := json.Marshal(job)
	if err != nil {
		return nil, err
	}
	program := r.Program
	if strings.HasPrefix(job.Side, "client-go") {
		program = cmp.Or(r.ClientGoProgram, r.Program)
	}
	command := exec.CommandContext(ctx, program, "side", string(argument))
	command.Stderr = os.Stderr

	// Nothing is written to this pipe. A side exits when its input ends, so it
	// is not left behind even if this process is killed.
	in, err := command.StdinPipe()
	if err != nil {
		return nil, err
	}
	defer in.Close()

	text, err := command.Output()
	if err != nil {
		// A job in virtual time runs as a Go test, which prints its failures to
		// standard output.
		_, _ = r.Log.Write(text)
		return nil, cmp.Or(context.Cause(ctx), err)
	}

	// Decode only the first value, because such a test prints its verdict after
	// the result.
	var result client.Result
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&result); err != nil {
		return nil, errors.Join(errors.New("the process ended without a result"), err)
	}
	return result, nil
}
