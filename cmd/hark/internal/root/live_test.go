package root

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer/reflector"
)

// patience is the timeout of waits in tests. It is long enough for the whole
// demo on a busy machine.
const patience = 2 * time.Minute

// transcript is an output that a test can wait for.
type transcript struct {
	mu      sync.Mutex
	text    strings.Builder
	changed chan struct{} // closed with the next write
	err     error         // error of Write after the reader has closed
}

func newTranscript() *transcript { return &transcript{changed: make(chan struct{})} }

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil {
		return 0, t.err
	}
	t.text.Write(p)
	close(t.changed)
	t.changed = make(chan struct{})
	return len(p), nil
}

// fail makes all later writes return err.
func (t *transcript) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.err = err
}

// now returns the text so far, and a channel that the next write closes.
func (t *transcript) now() (string, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String(), t.changed
}

func (t *transcript) String() string {
	text, _ := t.now()
	return text
}

// live is a command that runs while the test continues.
type live struct {
	t        *testing.T
	out, err *transcript
	cancel   context.CancelCauseFunc
	ready    chan struct{} // gets a value for each target whose watch is open
	ended    chan struct{}
	code     int
}

// hurried has hooks with short pauses.
var hurried = cmdutil.Hooks{
	Reflector: reflector.Options{MinBackoff: 5 * time.Millisecond, MaxBackoff: 50 * time.Millisecond},
	Poll:      10 * time.Millisecond,
	Slow:      time.Hour, // a busy machine must not add lines
	DemoPause: 10 * time.Millisecond,
	DemoPods:  50,
}

// start runs the command with short pauses until the test ends or interrupts it.
func start(t *testing.T, env environment, args ...string) *live {
	t.Helper()
	return startWith(t, hurried, env, args...)
}

func startWith(t *testing.T, h cmdutil.Hooks, env environment, args ...string) *live {
	t.Helper()
	return startProcess(t, cmdutil.Process{Args: args, In: strings.NewReader(""), Getenv: env.get, Hooks: h})
}

// startProcess runs the command with the given streams.
func startProcess(t *testing.T, p cmdutil.Process) *live {
	t.Helper()
	ctx, cancel := context.WithCancelCause(t.Context())
	l := &live{
		t:      t,
		out:    newTranscript(),
		err:    newTranscript(),
		cancel: cancel,
		ready:  make(chan struct{}, 8),
		ended:  make(chan struct{}),
	}
	p.Out, p.Err = l.out, l.err
	p.Hooks.Ready = func() { l.ready <- struct{}{} }

	go func() {
		defer close(l.ended)
		l.code = Main(ctx, p)
	}()
	t.Cleanup(func() { l.interrupt() })
	return l
}

// until waits until the text of a stream meets a condition.
func (l *live) until(stream *transcript, what string, met func(text string) bool) {
	l.t.Helper()
	limit := time.NewTimer(patience)
	defer limit.Stop()

	for {
		text, changed := stream.now()
		if met(text) {
			return
		}

		select {
		case <-changed:
		case <-l.ended:
			// The command may have written more just before it ended.
			if text, _ := stream.now(); met(text) {
				return
			}
			l.t.Fatalf("exit %d without %s\nstdout:\n%s\nstderr:\n%s", l.code, what, l.out, l.err)
		case <-limit.C:
			l.t.Fatalf("no %s\nstdout:\n%s\nstderr:\n%s", what, l.out, l.err)
		}
	}
}

// listens waits until the watches of some targets are open. Later changes arrive as watch events.
func (l *live) listens(targets int) *live {
	l.t.Helper()
	for range targets {
		select {
		case <-l.ready:
		case <-l.ended:
			l.t.Fatalf("exit %d before it listens\nstderr:\n%s", l.code, l.err)
		case <-time.After(patience):
			l.t.Fatalf("it does not listen\nstderr:\n%s", l.err)
		}
	}
	return l
}

// prints waits for a text on standard output.
func (l *live) prints(text string) {
	l.t.Helper()
	l.until(l.out, "stdout "+text, func(all string) bool { return strings.Contains(all, text) })
}

// says waits for a text on standard error.
func (l *live) says(text string) {
	l.t.Helper()
	l.until(l.err, "stderr "+text, func(all string) bool { return strings.Contains(all, text) })
}

// interrupt stops the command as Ctrl+C does, and returns the exit code.
func (l *live) interrupt() int {
	l.cancel(cmdutil.ErrInterrupted)
	return l.exit()
}

// exit waits until the command ends, and returns the exit code.
func (l *live) exit() int {
	l.t.Helper()
	select {
	case <-l.ended:
	case <-time.After(patience):
		l.t.Fatalf("it does not end\nstdout:\n%s\nstderr:\n%s", l.out, l.err)
	}
	return l.code
}

var clockTime = regexp.MustCompile(`\[\d\d:\d\d:\d\d\]`)

// lines returns standard output with the times replaced.
func (l *live) lines() string { return clockTime.ReplaceAllString(l.out.String(), "[hh:mm:ss]") }

// cluster is a server with its kubeconfig.
type cluster struct {
	*harktest.Server
	t          *testing.T
	kubeconfig string
}

func newCluster(t *testing.T, o harktest.Options) *cluster {
	t.Helper()
	dir := home(t)
	c := &cluster{Server: harktest.StartWith(t, o), t: t, kubeconfig: filepath.Join(dir, "kubeconfig")}
	if err := c.WriteKubeconfig(c.kubeconfig); err != nil {
		t.Fatal(err)
	}
	return c
}

// watch starts "hark watch" on the cluster.
func (c *cluster) watch(args ...string) *live {
	c.t.Helper()
	return start(c.t, nil, append([]string{"hark", "watch", "--kubeconfig", c.kubeconfig}, args...)...)
}

// do fails the test if err is not nil.
func (c *cluster) do(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func pod(name string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "default", Name: name,
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Image: "nginx:1.27"}}},
	}
}

func (c *cluster) createPod(name string) {
	c.t.Helper()
	c.do(c.Create(c.t.Context(), pod(name)))
}

// setPhase changes the phase of a pod, like a kubelet.
func (c *cluster) setPhase(name string, phase corev1.PodPhase) {
	c.t.Helper()
	p := pod(name)
	c.do(c.ChangeStatus(c.t.Context(), p, func() { p.Status.Phase = phase }))
}

func (c *cluster) deletePod(name string) {
	c.t.Helper()
	c.do(c.Delete(c.t.Context(), pod(name), metav1.DeleteOptions{GracePeriodSeconds: new(int64)}))
}

func waitUntil(t *testing.T, what string, met func() bool) {
	t.Helper()
	for limit := time.Now().Add(patience); !met(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(limit) {
			t.Fatal("timed out waiting for " + what)
		}
	}
}
