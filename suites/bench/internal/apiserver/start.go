package apiserver

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/watch"
)

// Endpoint describes a running server.
type Endpoint struct {
	Kubeconfig []byte
	// Last is the last object of each list, and the last one that each step
	// changes. It is zero for a fleet.
	Last watch.Key `json:",omitzero"`
}

// Start runs a server in a process of its own, and waits until it is ready.
// program gets the arguments "serve" and the script, and must pass the second
// one to Main. The process ends with ctx, or when stop is called.
func Start(ctx context.Context, program string, script Script) (e Endpoint, stop func(), err error) {
	command := exec.CommandContext(ctx, program, "serve", string(must.Get(json.Marshal(script))))
	command.Stderr = os.Stderr

	// Nothing is written to this pipe. The server exits when its input ends, so it
	// is not left behind even if this process is killed.
	if _, err := command.StdinPipe(); err != nil {
		return e, nil, err
	}
	out, err := command.StdoutPipe()
	if err != nil {
		return e, nil, err
	}

	if err := command.Start(); err != nil {
		return e, nil, err
	}
	stop = func() {
		_ = command.Process.Kill() // it fails only if the process has ended already
		_ = command.Wait()
	}

	if err := json.NewDecoder(out).Decode(&e); err != nil {
		stop()
		return e, nil, fmt.Errorf("the server did not start: %w", err)
	}
	return e, stop, nil
}
