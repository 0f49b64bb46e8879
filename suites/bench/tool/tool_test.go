//go:build unix

// Package tool compares the CPU time of "hark watch" with that of "kubectl get --watch",
// as whole processes on a real API server. Run it with "make bench-tool".
package tool

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/internal/testing/testenv"
	"github.com/gocampus/hark/suites/real/cluster"
)

// podCount is the number of pods in the cluster.
const podCount = 3000

// BenchmarkWatch reports the CPU time of both programs, and that of hark as a multiple
// of kubectl's:
//
//	start     the process prints all pods
//	updates   it prints all pods, and then an update of each, which come one by one
func BenchmarkWatch(b *testing.B) {
	testenv.NeedsPrograms(b, "kubectl")
	hark := buildHark(b)
	c := cluster.Start(b, cluster.Options{
		Servers: os.Getenv("KUBEBUILDER_ASSETS"),
		// These plugins would reject the pods, whose service accounts and priority
		// classes do not exist.
		APIServerArgs: []string{"--disable-admission-plugins=ServiceAccount,Priority"},
	})
	pods := createPods(b, c.Config())

	// kubectl prints a whole page of the list on one line of JSON, so the pods in JSON
	// are counted by a field that each has once.
	const field = `"startTime":`
	formats := []struct {
		name          string
		hark, kubectl program
	}{
		{
			name:    "text",
			hark:    program{hark, "watch pods -A", "\n"},
			kubectl: program{"kubectl", "get pods -A --watch --no-headers", "\n"},
		},
		{
			name:    "json",
			hark:    program{hark, "watch pods -A -o json", field},
			kubectl: program{"kubectl", "get pods -A --watch -o json --output-watch-events", field},
		},
	}
	compareFormats := func(b *testing.B) {
		for _, format := range formats {
			b.Run(format.name+"/start", func(b *testing.B) {
				compare(b, c.KubeconfigPath(), format.hark, format.kubectl, nil)
			})
			b.Run(format.name+"/updates", func(b *testing.B) {
				compare(b, c.KubeconfigPath(), format.hark, format.kubectl, pods.updateEach)
			})
		}
	}

	b.Run("managedFields", compareFormats)

	// For text, kubectl gets only a table's row and the metadata of each pod, most of
	// which is managedFields. So pods without them are the harder case for hark.
	b.Run("no-managedFields", func(b *testing.B) {
		pods.dropManagedFields(b)
		compareFormats(b)
	})
}

func buildHark(b *testing.B) (path string) {
	path = filepath.Join(b.TempDir(), "hark")
	build := exec.CommandContext(b.Context(), "go", "build", "-o", path, "./cmd/hark")
	build.Dir = "../../.."
	if output, err := build.CombinedOutput(); err != nil {
		b.Fatalf("go build: %v\n%s", err, output)
	}
	return path
}

// compare runs both programs at the same time, so that they get the same events, and
// share any other load on the machine. updateEach may be nil.
func compare(b *testing.B, kubeconfig string, hark, kubectl program, updateEach func(*testing.B)) {
	// kubectl keeps the server's discovery in a cache, which a user has filled already.
	home := b.TempDir()
	env := []string{"KUBECONFIG=" + kubeconfig, "HOME=" + home, "PATH=" + os.Getenv("PATH")}
	warmUp := exec.CommandContext(b.Context(), kubectl.path, "get", "namespaces")
	warmUp.Env = env
	rig.Must(b, warmUp.Run())

	var ofHark, ofKubectl time.Duration
	for b.Loop() {
		ours := hark.start(b, env)
		theirs := kubectl.start(b, env)
		ours.awaitEachPod(b)
		theirs.awaitEachPod(b)

		if updateEach != nil {
			updateEach(b)
			ours.awaitEachPod(b)
			theirs.awaitEachPod(b)
		}

		ofHark += ours.stop()
		ofKubectl += theirs.stop()
	}

	b.ReportMetric(0, "ns/op") // most of it is the server's
	b.ReportMetric(float64(ofHark.Milliseconds())/float64(b.N), "hark-cpu-ms/op")
	b.ReportMetric(float64(ofKubectl.Milliseconds())/float64(b.N), "kubectl-cpu-ms/op")
	b.ReportMetric(float64(ofHark)/float64(ofKubectl), "ratio")
}

// program is a command that watches all pods.
type program struct {
	path   string
	args   string // separated by spaces
	marker string // occurs once in the output for each event
}

// process is a running program.
type process struct {
	cmd    *exec.Cmd
	kill   context.CancelFunc
	stderr bytes.Buffer

	// events gets a value for each printed event, and is closed at the end of the
	// output. It has room for all events, so the process never waits for its reader.
	events chan struct{}
}

func (p program) start(b *testing.B, env []string) *process {
	// The timeout ends a process that misses an event.
	ctx, kill := context.WithTimeout(b.Context(), 5*time.Minute)
	running := &process{
		cmd:    exec.CommandContext(ctx, p.path, strings.Fields(p.args)...),
		kill:   kill,
		events: make(chan struct{}, 2*podCount),
	}
	running.cmd.Env = env
	running.cmd.Stderr = &running.stderr
	stdout, err := running.cmd.StdoutPipe()
	rig.Must(b, err)
	rig.Must(b, running.cmd.Start())

	go p.readEvents(stdout, running.events)
	return running
}

func (p program) readEvents(output io.Reader, events chan<- struct{}) {
	defer close(events)

	lines := bufio.NewReader(output)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return
		}
		for range strings.Count(line, p.marker) {
			events <- struct{}{}
		}
	}
}

// awaitEachPod waits until the process has printed one more event for each pod.
func (p *process) awaitEachPod(b *testing.B) {
	for seen := range podCount {
		if _, isOpen := <-p.events; !isOpen {
			p.stop()
			b.Fatalf("%s has ended after %d of %d events:\n%s", p.cmd, seen, podCount, &p.stderr)
		}
	}
}

// stop ends the process, and returns its CPU time.
func (p *process) stop() time.Duration {
	p.kill()
	_ = p.cmd.Wait() // it fails, because the process was killed
	return p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
}
