package harktest_test

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/testenv"
)

const kubectlTimeout = time.Minute

// One kubectl watches, and others create and delete a pod.
func TestStory_showsTheLifeOfAPodToKubectl(t *testing.T) {
	testenv.NeedsPrograms(t, "kubectl")
	s := harktest.StartWith(t, harktest.Options{Story: &harktest.StoryOptions{}})
	other := pod("default", "other")
	other.Spec.NodeName = "elsewhere" // the story ignores pods with a node
	create(t, s, other)

	dir := t.TempDir()
	config := filepath.Join(dir, "kubeconfig")
	if err := s.WriteKubeconfig(config); err != nil {
		t.Fatal(err)
	}

	c, cancel := context.WithTimeout(t.Context(), kubectlTimeout)
	defer cancel()
	command := func(arguments ...string) *exec.Cmd {
		cmd := exec.CommandContext(c, "kubectl", append([]string{"--kubeconfig", config}, arguments...)...)
		cmd.Env = append(os.Environ(), "HOME="+dir)
		return cmd
	}

	watch := command("get", "pods", "-w", "--output-watch-events")
	out, err := watch.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := watch.Start(); err != nil {
		t.Fatal(err)
	}

	then := map[int][]string{ // the command to run after a number of output lines
		2: {"run", "tmp", "--image=nginx:1.27"}, // kubectl has listed, and gets all later changes
		5: {"delete", "pod", "tmp"},             // after the pod is running
	}

	// Keep the first four columns of the eight expected lines. The later columns
	// include the age, which varies.
	var got []string
	for lines := bufio.NewScanner(out); len(got) < 8 && lines.Scan(); {
		got = append(got, strings.Join(strings.Fields(lines.Text())[:4], " "))
		if arguments := then[len(got)]; arguments != nil {
			if text, err := command(arguments...).CombinedOutput(); err != nil {
				t.Fatalf("kubectl %v: %v: %s", arguments, err, text)
			}
		}
	}

	cancel()
	_ = watch.Wait() // the process was killed

	diff(t, "output of kubectl get pods -w", got, []string{
		"EVENT NAME READY STATUS",
		"ADDED other 0/1 Pending",
		"ADDED tmp 0/1 Pending",
		"MODIFIED tmp 0/1 Pending",
		"MODIFIED tmp 1/1 Running",
		"MODIFIED tmp 1/1 Terminating",
		"MODIFIED tmp 1/1 Terminating",
		"DELETED tmp 1/1 Terminating",
	})
}
