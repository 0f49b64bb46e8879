package rows

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/gocampus/hark/e2e/bench/internal/client"
	"github.com/gocampus/hark/internal/testing/must"
)

// Runner measures groups of rows. It runs each side, that is, each of the
// compared programs, in a process of its own, so that the CPU time and memory
// of that process belong to one side.
type Runner struct {
	// Program is the executable that is started with the argument "side" for a
	// side, and "serve" for the static API server. It is usually the
	// benchmark's own.
	Program string
	// Rounds is how many times each side is measured.
	Rounds int
	// StartCluster starts an empty API server for a group that needs a real one;
	// see StartRealCluster.
	StartCluster func(ctx context.Context, log io.Writer) (kubeconfig []byte, stop func(), err error)
	// Profiles is the directory for CPU profiles, or "" for none. Each round
	// overwrites the profiles of the previous one.
	Profiles string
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

// measureStaticServer runs a job for each side against the server of package
// apiserver, whose objects never change. The server gets a process of its own.
func (r *Runner) measureStaticServer(
	ctx context.Context, sides []string, job client.Job,
) (samples, error) {
	ctx, stop := context.WithCancel(ctx) // ends the server
	defer stop()

	command := exec.CommandContext(
		ctx, r.Program, "serve", string(must.Get(json.Marshal(job.Set))))
	command.Stderr = os.Stderr

	// Nothing is written to this pipe. The server exits when its input ends, so it
	// is not left behind even if this process is killed.
	if _, err := command.StdinPipe(); err != nil {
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
		_ = command.Wait() // the error only says that stop has killed it
	}()

	// The server prints its kubeconfig when it is ready.
	if err := json.NewDecoder(out).Decode(&job.Kubeconfig); err != nil {
		return nil, fmt.Errorf("the server did not start: %w", err)
	}
	return r.runAlternatingRounds(ctx, sides, job)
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
	command := exec.CommandContext(ctx, r.Program, "side", string(argument))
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
