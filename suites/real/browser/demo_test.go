package browser

import (
	"bufio"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// demo starts "hark demo" and returns its process and the address of its
// dashboard.
func demo(t *testing.T) (*os.Process, string) {
	t.Helper()
	started := startTool(t, "demo", "--dash-actions", "--for", "20m")
	return started.Process, started.url
}

// runningTool is a process of the program hark.
type runningTool struct {
	*os.Process
	url string // of its dashboard, with the token

	// output receives all that it has printed after the url, when it has ended.
	output <-chan string
}

// startTool starts a command that prints the address of a dashboard with a token.
func startTool(t *testing.T, args ...string) runningTool {
	t.Helper()
	cmd := exec.Command(tool(t), args...)

	// The tool is killed, so it cannot remove its own kubeconfig.
	cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})

	address := regexp.MustCompile(`http://\S+#token=\S+`)
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if url := address.FindString(lines.Text()); url != "" {
			output := make(chan string, 1)
			go func() {
				var rest strings.Builder
				for lines.Scan() {
					rest.WriteString(lines.Text() + "\n")
				}
				output <- rest.String()
			}()
			return runningTool{Process: cmd.Process, url: url, output: output}
		}
	}

	t.Fatal("the tool prints no address of its dashboard")
	return runningTool{}
}

// The dashboard of the demo shows which key failed and why, who changed an
// object, and whether all informers work.
func TestDemo_answersQuestions(t *testing.T) {
	t.Parallel()
	process, url := demo(t)
	p := open(t, url, view{1280, 640, "en", "light"})

	// Which key has failed, and why? Requeue it.
	p.says(".alerts", "default/invoices is parked, not retried any more")
	p.says(".alerts", "default/checkout is failing and will be retried")
	p.click(".alerts a")
	p.says("h1", "default/invoices")
	p.says(".answer", `Not reconciled: parked`)
	p.says(".answer", `data.workers: "three" is not a number`)
	p.until("document.querySelectorAll('.run').length === 1")
	p.click("[data-do=requeueOne]")
	p.click("dialog button[value=yes]")
	p.says(".toast", "1 key requeued")
	p.until("document.querySelectorAll('.run').length === 2")
	p.says(".run", "Requeued by hand")

	// Why is my object not reconciled?
	p.visit("#/keys/check-settings/default/checkout")
	p.says(".answer", "tries in a row have failed. The next one is in")
	p.says(".answer", `needs the ConfigMap "payment-gateway", which does not exist`)

	// Why did it run again, and who changed what?
	p.visit("#/keys?controller=three-replicas")
	p.click(".keys .name a") // waits until the demo has created it
	p.says("h1", "default/web")
	eval[bool](p, "document.querySelectorAll('details').forEach(run => { run.open = true }), true")
	p.says(".halves", "Deployment web changed by")
	p.says(".halves", "spec.replicas 1 → 3")

	// Are all informers connected?
	p.visit("#/informers")
	p.until("document.querySelectorAll('.informers tbody tr').length === 4 && " +
		"document.querySelectorAll('.informers .bad, .informers .warn').length === 0")

	p.visit("#/")
	if alerts := eval[int](p, "document.querySelectorAll('.alerts li').length"); alerts != 2 {
		t.Errorf("%d alerts, want 2", alerts)
	}

	// A hanging program does not look like an idle one.
	process.Signal(syscall.SIGSTOP)
	p.says("header", "Connection lost")
	process.Signal(syscall.SIGCONT)
	p.says("header", "Live")
}
