//go:build linux

package conformance

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/suites/real/cluster"
)

// fleetTime is the duration of a test. For a long one:
//
//	go test . -run Fleet -v -timeout 1h -fleet 10m
var (
	fleetTime = flag.Duration("fleet", 20*time.Second,
		"duration of each test of several hark run processes")
	harkPath = flag.String("hark", "", "path of the hark to test; by default it is built")
)

// noteScript is the program that the processes run. It logs its start and its
// end. A file lock shows whether another run for the same object overlaps.
const noteScript = `#!/bin/sh
note() { echo "$1 $MEMBER $HARK_NAME $HARK_RESOURCE_VERSION $(date +%s%N)" >>"$NOTES/log"; }
exec 9>"$NOTES/$HARK_NAME.lock"
flock --nonblock 9 || { note overlap; exit 1; }
note start
sleep 0.05
note end
`

const fleetObjects = 20

// leaseFlags shorten the failover after a crash. They still leave running
// programs two seconds to end.
var leaseFlags = []string{
	"--leader-elect-lease-duration=10s", "--leader-elect-renew-deadline=5s",
	"--leader-elect-retry-period=1600ms",
}

// fleet has several processes with the same command, on a real control plane.
type fleet struct {
	t          *testing.T
	rng        *rand.Rand
	client     *kubernetes.Clientset
	kubeconfig string
	hark       string // the tool
	dir        string // for the log
	flags      []string
	members    []*member
	signals    []note // sent signals
}

// member is one process, or its replacement after it has ended.
type member struct {
	name string
	cmd  *exec.Cmd
	logs *os.File
	said int64 // size of logs when cmd was started
}

// note is a line of the log: an event of an object or of a process.
type note struct {
	what, member, object, version string
	at                            time.Time
}

func newFleet(t *testing.T, flags ...string) *fleet {
	c := cluster.Start(t, cluster.Options{})
	client, err := kubernetes.NewForConfig(c.Config())
	rig.Must(t, err)
	f := &fleet{
		t:          t,
		rng:        randtest.New(t),
		client:     client,
		kubeconfig: c.KubeconfigPath(),
		hark:       buildHark(t),
		dir:        t.TempDir(),
		flags:      append(slices.Clone(leaseFlags), flags...),
	}
	rig.Must(t, os.WriteFile(filepath.Join(f.dir, "note"), []byte(noteScript), 0o700))

	for i := range fleetObjects {
		m := &corev1.ConfigMap{
			Name: objectName(i), Labels: map[string]string{"fleet": "yes"},
		}
		_, err := client.CoreV1().ConfigMaps("default").Create(t.Context(), m, metav1.CreateOptions{})
		rig.Must(t, err)
	}

	t.Cleanup(f.end)
	return f
}

func objectName(i int) string { return "object-" + strconv.Itoa(i) }

// buildHark builds the tool unless -hark is set, and returns its path.
func buildHark(t *testing.T) string {
	t.Helper()
	if *harkPath != "" {
		return *harkPath
	}
	path := filepath.Join(t.TempDir(), "hark")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", path, "./cmd/hark")
	build.Dir = "../../.."
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return path
}

// launch starts a process with the fleet's command.
func (f *fleet) launch(m *member) {
	f.t.Helper()
	args := slices.Concat([]string{
		"run", "configmaps", "-l", "fleet=yes", "--kubeconfig", f.kubeconfig, "--workers", "4",
		"--backoff", "100ms..1s",
		"--leader-elect", "--leader-elect-resource-name", "fleet",
	}, f.flags, []string{"--", filepath.Join(f.dir, "note")})
	f.start(m, exec.Command(f.hark, args...))
}

// launchElector starts a process that uses client-go's leader election.
func (f *fleet) launchElector(m *member) {
	f.t.Helper()
	f.start(m, exec.Command(os.Args[0]))
}

func (f *fleet) start(m *member, cmd *exec.Cmd) {
	f.t.Helper()
	if m.logs == nil {
		var err error
		m.logs, err = os.Create(filepath.Join(f.dir, m.name+".stderr"))
		rig.Must(f.t, err)
		f.members = append(f.members, m)
	}

	info, err := m.logs.Stat()
	rig.Must(f.t, err)
	m.cmd, m.said = cmd, info.Size()
	cmd.Env = append(os.Environ(), "MEMBER="+m.name, "POD_NAME="+m.name,
		"NOTES="+f.dir, "KUBECONFIG="+f.kubeconfig)
	if cmd.Path == os.Args[0] {
		cmd.Env = append(cmd.Env, electorVariable+"=1")
	}
	cmd.Stderr = m.logs
	rig.Must(f.t, cmd.Start())
}

// signal sends a signal, and records it for report.
func (f *fleet) signal(m *member, s syscall.Signal, what string) {
	f.t.Helper()
	rig.Must(f.t, m.cmd.Process.Signal(s))
	f.signals = append(f.signals, note{what: what, member: m.name, at: time.Now()})
}

// end ends all processes. If the test has failed, it shows their output.
func (f *fleet) end() {
	for _, m := range f.members {
		if m.cmd.ProcessState == nil {
			_ = m.cmd.Process.Kill()
			_ = m.cmd.Wait()
		}
		said, _ := os.ReadFile(m.logs.Name())
		_ = m.logs.Close()
		if f.t.Failed() {
			f.t.Logf("%s:\n%s", m.name, said[max(0, len(said)-20_000):])
		}
	}
}

// change changes objects until ctx ends, about twenty per second.
func (f *fleet) change(ctx context.Context, rng *rand.Rand) {
	for n := 0; ctx.Err() == nil; n++ {
		patch := fmt.Appendf(nil, `{"data":{"n":"%d"}}`, n)
		name := objectName(rng.IntN(fleetObjects))
		_, _ = f.client.CoreV1().ConfigMaps("default").
			Patch(ctx, name, "application/merge-patch+json", patch, metav1.PatchOptions{})
		wait(ctx, 50*time.Millisecond)
	}
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// play changes objects, and calls do with random processes.
func (f *fleet) play(do func(m *member)) {
	ctx, cancel := context.WithTimeout(f.t.Context(), *fleetTime)
	defer cancel()

	changing := make(chan struct{})

	// The goroutine gets its own generator, because f.rng is not safe for
	// concurrent use.
	rng := rand.New(rand.NewPCG(f.rng.Uint64(), 1))
	go func() {
		defer close(changing)
		f.change(ctx, rng)
	}()

	for ctx.Err() == nil {
		wait(ctx, time.Duration(1000+f.rng.IntN(3000))*time.Millisecond)
		f.restartExited()
		m := f.members[f.rng.IntN(len(f.members))]

		// At least half of the calls go to the leader, if there is one.
		if holder := f.holder(); f.rng.IntN(2) == 0 {
			for _, working := range f.members {
				if strings.HasPrefix(holder, working.name+"_") {
					m = working
				}
			}
		}
		do(m)
	}

	<-changing

	// A process that was frozen last needs a moment to end.
	wait(f.t.Context(), 2*time.Second)
	f.restartExited()
}

// leaseLost is part of the error with which a former leader exits.
const leaseLost = "has lost its Lease"

// restartExited replaces the processes that have lost their Leases, as the kubelet would.
func (f *fleet) restartExited() {
	for _, m := range f.members {
		said, _ := os.ReadFile(m.logs.Name())
		if !strings.Contains(string(said[m.said:]), leaseLost) {
			continue
		}
		if err := m.cmd.Wait(); m.cmd.ProcessState.ExitCode() != 1 {
			f.t.Errorf("%s has lost its Lease, and ends with %v", m.name, err)
		}
		f.launch(m)
	}
}

func (f *fleet) holder() string {
	l, err := f.client.CoordinationV1().Leases("default").
		Get(f.t.Context(), "fleet", metav1.GetOptions{})
	if err != nil || l.Spec.HolderIdentity == nil {
		return ""
	}
	return *l.Spec.HolderIdentity
}

// freeze stops a process for some seconds. The programs that it started continue.
func (f *fleet) freeze(m *member) {
	f.signal(m, syscall.SIGSTOP, "STOP")
	wait(f.t.Context(), time.Duration(f.rng.IntN(12_000))*time.Millisecond)
	f.signal(m, syscall.SIGCONT, "CONT")
}

func (f *fleet) kill(m *member) {
	f.signal(m, syscall.SIGKILL, "KILL")
	_ = m.cmd.Wait()
}

// terminate ends a process like a rollout, and reports whether it has released
// the Lease. It may not, if the server does not respond for some seconds.
func (f *fleet) terminate(m *member) (released bool) {
	f.t.Helper()

	// The process handles signals only after its first output.
	for {
		info, err := m.logs.Stat()
		if err != nil || info.Size() != m.said {
			break
		}
		wait(f.t.Context(), 10*time.Millisecond)
	}

	f.signal(m, syscall.SIGTERM, "TERM")
	err := m.cmd.Wait()
	if err == nil {
		return true
	}

	said, _ := os.ReadFile(m.logs.Name())
	output := string(said[m.said:])

	// A process that had only just started held no Lease.
	if strings.Contains(output, "ended before it had listed") {
		return true
	}

	if strings.Contains(output, leaseLost) {
		return false
	}

	_, why, found := strings.Cut(output, "could not be released")
	if !found {
		f.t.Errorf("%s after TERM: %v", m.name, err)
	}
	f.t.Logf("%s has not released the lease%s", m.name, why)
	return false
}

// notes returns the lines of the log.
func (f *fleet) notes() []note {
	f.t.Helper()
	file, err := os.Open(filepath.Join(f.dir, "log"))
	rig.Must(f.t, err)
	defer file.Close()

	var notes []note
	for lines := bufio.NewScanner(file); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if len(fields) != 5 {
			f.t.Fatalf("the log has the line %q; want five fields", lines.Text())
		}
		nanos, err := strconv.ParseInt(fields[4], 10, 64)
		rig.Must(f.t, err)
		notes = append(notes, note{fields[0], fields[1], fields[2], fields[3], time.Unix(0, nanos)})
	}
	return notes
}

// check waits until the newest version of each object was run. The test fails
// if two runs for one object overlapped.
func (f *fleet) check() {
	f.t.Helper()
	want := map[string]string{}
	list, err := f.client.CoreV1().ConfigMaps("default").
		List(f.t.Context(), metav1.ListOptions{LabelSelector: "fleet=yes"})
	rig.Must(f.t, err)
	for _, m := range list.Items {
		want[m.Name] = m.ResourceVersion
	}

	limit := time.Now().Add(time.Minute)
	for len(want) > 0 && time.Now().Before(limit) {
		time.Sleep(100 * time.Millisecond)
		for _, n := range f.notes() {
			if n.what == "end" && want[n.object] == n.version {
				delete(want, n.object)
			}
		}
	}
	if len(want) > 0 {
		f.t.Errorf("these versions were not run: %v", want)
	}

	runs := map[string]int{}
	for _, n := range f.notes() {
		runs[n.member+" "+n.what]++
		if n.what == "overlap" {
			f.t.Errorf("%s ran for %s while another process did, at %v", n.member, n.object, n.at)
		}
	}
	f.t.Logf("runs: %v", runs)
}

// report logs how long no process worked after each signal to the working one.
func (f *fleet) report() {
	notes := f.notes()
	slices.SortFunc(notes, func(a, b note) int { return a.at.Compare(b.at) })

	gaps := map[string][]time.Duration{}
	for i := 1; i < len(notes); i++ {
		before, after := notes[i-1], notes[i]
		if before.member == after.member {
			continue
		}

		cause, nearest := "other", 5*time.Second
		for _, s := range f.signals {
			distance := s.at.Sub(before.at).Abs()
			isCandidate := s.member == before.member && s.what != "CONT"
			if isCandidate && distance < nearest {
				cause, nearest = s.what, distance
			}
		}
		gaps[cause] = append(gaps[cause], after.at.Sub(before.at).Round(time.Millisecond))
	}

	for cause, of := range gaps {
		slices.Sort(of)
		f.t.Logf("hand-over after %s: %d times, median %v, longest %v",
			cause, len(of), of[len(of)/2], of[len(of)-1])
	}
}

// Processes are stopped, killed and ended at random. Runs for one object must
// not overlap, and no change may be lost.
func TestFleet_runsEachObjectOnce(t *testing.T) {
	for name, flags := range map[string][]string{"one works": nil, "shards": {"--shards", "4"}} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, flags...)
			for i := range 3 {
				f.launch(&member{name: fmt.Sprintf("member-%d", i)})
			}

			f.play(func(m *member) {
				switch f.rng.IntN(3) {
				case 0:
					f.freeze(m)
				case 1:
					f.kill(m)
					f.launch(m)
				case 2:
					f.terminate(m)
					f.launch(m)
				}
			})

			f.check()
			if flags == nil {
				f.report()
			}

			released := true
			for _, m := range f.members {
				released = f.terminate(m) && released
			}
			if holder := f.holder(); released && holder != "" {
				t.Errorf("all processes have ended, and %s still holds the lease", holder)
			}
		})
	}
}

// One program in the fleet uses client-go's leader election.
func TestFleet_sharesALeaseWithClientGo(t *testing.T) {
	f := newFleet(t)
	f.launch(&member{name: "member-0"})
	f.launch(&member{name: "member-1"})
	elector := &member{name: "client-go"}
	f.launchElector(elector)
	launch := func(m *member) {
		if m == elector {
			f.launchElector(m)
		} else {
			f.launch(m)
		}
	}

	f.play(func(m *member) {
		switch n := f.rng.IntN(3); {
		case n == 0 && m != elector: // a stopped elector would continue its work when it wakes
			f.freeze(m)
		case n == 1:
			f.kill(m)
			launch(m)
		default:
			f.terminate(m)
			launch(m)
		}
	})

	f.terminate(elector) // the elector does not record which versions were run
	f.check()
	f.report()
}

// electorVariable makes the test binary run as a program with client-go's
// leader election.
const electorVariable = "HARK_TEST_ELECTOR"

func init() {
	if os.Getenv(electorVariable) == "" {
		return
	}
	if err := elector(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// elector runs the fleet's program for each object while it leads.
func elector() error {
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}

	asked, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	fmt.Fprintln(os.Stderr, "up")

	// idle holds a token while no script runs. client-go releases the Lease as
	// soon as its context ends, so the shutdown must take the token first.
	leading, release := context.WithCancel(context.Background())
	idle := make(chan struct{}, 1)
	idle <- struct{}{}
	go func() {
		<-asked.Done()
		<-idle
		release()
	}()

	work := func(ctx context.Context) {
		for n := 0; ctx.Err() == nil; n++ {
			select {
			case <-idle:
			case <-asked.Done():
				return
			}
			cmd := exec.CommandContext(ctx, filepath.Join(os.Getenv("NOTES"), "note"))
			cmd.Env = append(os.Environ(),
				"HARK_NAME="+objectName(n%fleetObjects), "HARK_RESOURCE_VERSION=0")
			_ = cmd.Run() // the script logs its errors
			idle <- struct{}{}
		}
	}

	leaderelection.RunOrDie(leading, leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Namespace: "default", Name: "fleet"},
			Client:    client.CoordinationV1(),
			LockConfig: resourcelock.ResourceLockConfig{
				Identity: fmt.Sprintf("client-go_%d", os.Getpid()),
			},
		},
		LeaseDuration:   10 * time.Second,
		RenewDeadline:   5 * time.Second,
		RetryPeriod:     time.Second,
		ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: work, OnStoppedLeading: func() {},
		},
	})
	return nil
}
