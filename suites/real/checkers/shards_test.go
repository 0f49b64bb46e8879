//go:build unix

package checkers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applyrbacv1 "k8s.io/client-go/applyconfigurations/rbac/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/sleep"
)

// TestShards runs three processes that share their keys and divide their
// caches. They are killed, stopped and paused, while namespaces and Roles come
// and go and the server restarts. Each process writes what it does into a
// journal, which is then checked: see judgeJournal.
func TestShards_loseAndRepeatNoWork(t *testing.T) {
	// With a ClusterRole this many namespaces can share a watch. With Roles each
	// has its own.
	t.Run("ClusterRole", func(t *testing.T) { newShardsChecker(t, 24, false).run() })
	t.Run("Roles", func(t *testing.T) { newShardsChecker(t, 12, true).run() })
}

const (
	replicaCount = 3
	// replicaUser is the user of the replicas, and the name of its Roles.
	replicaUser = "replica"
	// leaseNamespace has the Leases.
	leaseNamespace = "default"
	// permanent names a ConfigMap and a Secret that each namespace always has.
	permanent = "permanent"
)

type shardsChecker struct {
	*checker
	namespaces []string
	usesRoles  bool
	faultsEnd  time.Time
	deletions  deletions
	processes  []*process // all that were started; the index is the number in the journal
	running    [replicaCount]*process
}

// process is one life of a replica.
type process struct {
	cmd    *exec.Cmd
	ended  time.Time     // set before done is closed
	done   chan struct{} // closed when it has ended
	pauses []interval
}

type interval struct{ start, end time.Time }

func (i interval) overlaps(other interval) bool {
	return i.start.Before(other.end) && other.start.Before(i.end)
}

func newShardsChecker(t *testing.T, namespaceCount int, usesRoles bool) *shardsChecker {
	s := &shardsChecker{checker: newChecker(t), usesRoles: usesRoles}
	s.namespaces = s.createNamespaces(namespaceCount)
	for _, namespace := range s.namespaces {
		key := hark.Key{Namespace: namespace, Name: permanent}
		s.must(s.admin.create(t.Context(), configMaps, key, withAnnotation(valueField, "first")))
		s.must(s.admin.create(t.Context(), secrets, key, withAnnotation(valueField, "first")))
	}

	if usesRoles {
		s.grantCluster("namespaces")
		for _, namespace := range append([]string{leaseNamespace}, s.namespaces...) {
			s.grantNamespace(namespace, "*")
		}
	} else {
		s.grantCluster("*")
	}

	t.Cleanup(s.killReplicas)
	return s
}

func (s *shardsChecker) run() {
	s.faultsEnd = time.Now().Add(*durationFlag)
	ctx, cancel := context.WithDeadline(s.t.Context(), s.faultsEnd)
	defer cancel()

	for i := range s.running {
		s.startReplica(i)
	}

	var activities sync.WaitGroup
	activities.Go(func() { repeat(ctx, s.random("changes"), 150*time.Millisecond, s.change) })
	activities.Go(func() { repeat(ctx, s.random("scope"), 8*time.Second, s.disturbNamespace) })
	activities.Go(func() { repeat(ctx, s.random("processes"), 14*time.Second, s.disturbReplica) })
	activities.Go(func() {
		if sleep.For(ctx, *durationFlag/2) == nil {
			s.restartServer()
		}
	})
	activities.Wait()
	s.restartExited()

	s.awaitNoDifference("at rest each key has seen all that it reads", s.findOutdatedKeys)
	// The replicas end first, because an unfinished reconcile counts until the end
	// of its process.
	s.killReplicas()
	s.judgeJournal()

	s.requireAmounts("changes", "reconciles", "keys that moved", "cleanups", "children",
		faultPrefix+"processes")
	s.requireNoViolation()
}

// change makes one random write. It ignores errors, because the checks ask the
// server what it has.
func (s *shardsChecker) change(r *random) {
	s.amounts.increment("changes")
	ctx := s.t.Context()
	namespace := pick(r, s.namespaces...)
	permanentKey := hark.Key{Namespace: namespace, Name: permanent}
	temporaryKey := hark.Key{Namespace: namespace, Name: pick(r, "a", "b")}

	switch r.intN(8) {
	case 0:
		_ = s.admin.patch(ctx, configMaps, permanentKey, withAnnotation(valueField, r.word()))
	case 1, 2:
		_ = s.admin.patch(ctx, secrets, permanentKey, withAnnotation(valueField, r.word()))
	case 3, 4:
		_ = s.admin.create(ctx, configMaps, temporaryKey, withLabels(tree{"selected": "true"}))
	case 5:
		_ = s.admin.patch(ctx, configMaps, temporaryKey,
			withLabels(tree{"selected": pick(r, "true", "false")}))
	default:
		object, err := s.admin.objects(configMaps, namespace).Get(ctx, temporaryKey.Name, metav1.GetOptions{})
		if err == nil {
			s.deletions.deleteObject(ctx, s.admin, configMaps, object)
		}
	}
}

// disturbNamespace takes a namespace out of the scope, or its permissions away,
// for some seconds.
func (s *shardsChecker) disturbNamespace(r *random) {
	namespace := pick(r, s.namespaces...)
	if s.usesRoles && r.chance(50) {
		s.amounts.increment(faultPrefix + "Roles that were withdrawn")
		s.grantNamespace(namespace, "get")
		time.Sleep(r.duration(9 * time.Second))
		s.grantNamespace(namespace, "*")
		return
	}
	s.whileOutOfScope(namespace, func() { time.Sleep(r.duration(2 * time.Second)) })
}

// restartExited replaces the replicas that have lost their Leases, as the kubelet would.
func (s *shardsChecker) restartExited() {
	for i, p := range s.running {
		if chans.IsClosed(p.done) {
			s.amounts.increment("processes that lost their Leases")
			s.startReplica(i)
		}
	}
}

func (s *shardsChecker) disturbReplica(r *random) {
	s.restartExited()
	i := r.intN(replicaCount)
	switch r.intN(4) {
	case 0:
		s.amounts.increment(faultPrefix + "processes paused")
		// The Lease survives the first pause, misses its deadline in the second, and
		// expires in the third.
		s.pause(s.running[i], pick(r, 3*time.Second, 12*time.Second, 22*time.Second))
	case 1:
		s.amounts.increment(faultPrefix + "processes killed")
		s.end(s.running[i], syscall.SIGKILL)
		s.startReplica(i)
	default:
		s.amounts.increment(faultPrefix + "processes stopped")
		s.end(s.running[i], syscall.SIGTERM)
		s.startReplica(i)
	}
}

func (s *shardsChecker) journalPath() string { return filepath.Join(s.dir, "journal") }

// startReplica starts this test program as a replica. It panics if it cannot,
// because it may run on any goroutine.
func (s *shardsChecker) startReplica(i int) {
	settings := replicaSettings{
		Process:    len(s.processes),
		Seed:       s.seed,
		Kubeconfig: s.cluster.KubeconfigPath(),
		Journal:    s.journalPath(),
		FaultsEnd:  s.faultsEnd,
	}
	log, err := os.Create(filepath.Join(s.dir, fmt.Sprintf("process-%d.log", settings.Process)))
	if err != nil {
		panic(err)
	}
	defer log.Close()

	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), replicaVariable+"="+string(toJSON(settings)))
	cmd.Stderr = log
	// The replica ends when this pipe closes.
	if _, err := cmd.StdinPipe(); err != nil {
		panic(err)
	}

	if err := cmd.Start(); err != nil {
		panic(err)
	}
	p := &process{cmd: cmd, done: make(chan struct{})}
	s.running[i] = p
	s.processes = append(s.processes, p)

	go func() {
		defer close(p.done)
		_ = cmd.Wait() // the exit code is -1 after a signal
		p.ended = time.Now()
		if code := cmd.ProcessState.ExitCode(); code > 0 && code != exitLeaseLost {
			s.violate("a replica ends only if it has lost its Leases", "exit code %d", code)
		}
	}()
}

func (s *shardsChecker) pause(p *process, duration time.Duration) {
	start := time.Now()
	s.signal(p, syscall.SIGSTOP)
	time.Sleep(duration)
	s.signal(p, syscall.SIGCONT)
	p.pauses = append(p.pauses, interval{start, time.Now()})

	// A process that has lost its Leases meanwhile needs a moment to end.
	time.Sleep(2 * time.Second)
	s.restartExited()
}

// end sends a signal, and waits for the end of the process.
func (s *shardsChecker) end(p *process, signal syscall.Signal) {
	s.signal(p, signal)
	deadline := time.AfterFunc(patience, func() {
		s.violate("a replica stops after SIGTERM", "process %d still runs", p.cmd.Process.Pid)
		s.signal(p, syscall.SIGKILL)
	})
	defer deadline.Stop()
	<-p.done
}

func (s *shardsChecker) signal(p *process, signal syscall.Signal) {
	if err := p.cmd.Process.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		s.t.Error(err)
	}
}

func (s *shardsChecker) killReplicas() {
	for _, p := range s.processes {
		s.end(p, syscall.SIGKILL)
	}
}

var applyOptions = metav1.ApplyOptions{FieldManager: "checker"}

func replicaSubject() *applyrbacv1.SubjectApplyConfiguration {
	return applyrbacv1.Subject().WithKind("User").WithName(replicaUser)
}

// grantCluster lets the replicas do everything with a resource in all
// namespaces.
func (s *shardsChecker) grantCluster(resource string) {
	rbac := s.admin.typed.RbacV1()
	role := applyrbacv1.ClusterRole(replicaUser).
		WithRules(applyrbacv1.PolicyRule().WithAPIGroups("*").WithResources(resource).WithVerbs("*"))
	binding := applyrbacv1.ClusterRoleBinding(replicaUser).
		WithRoleRef(applyrbacv1.RoleRef().WithKind("ClusterRole").WithName(replicaUser)).
		WithSubjects(replicaSubject())

	_, err := rbac.ClusterRoles().Apply(s.t.Context(), role, applyOptions)
	s.must(err)
	_, err = rbac.ClusterRoleBindings().Apply(s.t.Context(), binding, applyOptions)
	s.must(err)
}

// grantNamespace sets the verb that the replicas may use with all resources of
// a namespace.
func (s *shardsChecker) grantNamespace(namespace, verb string) {
	rbac := s.admin.typed.RbacV1()
	role := applyrbacv1.Role(replicaUser, namespace).
		WithRules(applyrbacv1.PolicyRule().WithAPIGroups("*").WithResources("*").WithVerbs(verb))
	binding := applyrbacv1.RoleBinding(replicaUser, namespace).
		WithRoleRef(applyrbacv1.RoleRef().WithKind("Role").WithName(replicaUser)).
		WithSubjects(replicaSubject())

	s.retry(func(ctx context.Context) error {
		if _, err := rbac.Roles(namespace).Apply(ctx, role, applyOptions); err != nil {
			return err
		}
		_, err := rbac.RoleBindings(namespace).Apply(ctx, binding, applyOptions)
		return err
	})
}
