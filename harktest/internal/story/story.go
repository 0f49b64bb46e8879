package story

import (
	"cmp"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/harktest/internal/service"
)

// Options of a Story. The zero value works; harktest.StoryOptions describes the
// fields.
type Options struct {
	Nodes                      int
	Schedule, Start, Stop, Job time.Duration
	// Namespace is how long a deleted namespace is left alone before its contents
	// are deleted.
	Namespace time.Duration
	// IsUnroutable gives pods and nodes addresses that are reserved for
	// documentation, so a client that dials one reaches no real host.
	IsUnroutable bool
	// Before is called with each change before the story reacts to it.
	Before func(context.Context, schema.GroupVersionResource, metav1.Object)
}

// Story is the state of the simulated controllers. Only the goroutine of Run uses
// it.
type Story struct {
	cluster *cluster
	nodes   []string // their names
	options Options
	queue   delayQueue
	pods    map[types.UID]*podState

	// owned has the dependents of each owner, by the owner's UID. refs has the
	// references under which each dependent is in owned, so that it can be taken
	// out again when they change.
	owned map[types.UID]map[Ref]struct{}
	refs  map[Ref][]metav1.OwnerReference

	// backoff has the last delay of each item whose writes keep failing.
	backoff map[Ref]time.Duration
	// failed is set if the item that is being reconciled needs a retry, usually
	// because a write has failed. reconcileDue resets it for each item.
	failed bool

	// nextNode, modulo the number of nodes, is the node for the next pod.
	nextNode int
	// events counts the recorded Events.
	events int64
	// address is the last pod IP, as an offset in its network.
	address uint16

	// templates has the pod templates of each stateful set by revision, in place
	// of ControllerRevisions. An entry is removed with its set.
	templates map[types.UID]map[string]*corev1.PodTemplateSpec
	// ended has the pods of each job that have succeeded or failed, even if they
	// were deleted since. An entry is removed with its job.
	ended map[types.UID]map[types.UID]*corev1.Pod
}

// New returns a story over a service.
func New(s *service.Service, o Options) *Story {
	o.Schedule = cmp.Or(o.Schedule, 200*time.Millisecond)
	o.Start = cmp.Or(o.Start, 800*time.Millisecond)
	o.Stop = cmp.Or(o.Stop, 500*time.Millisecond)
	o.Job = cmp.Or(o.Job, 2*time.Second)
	return &Story{
		cluster:   newCluster(s),
		options:   o,
		queue:     delayQueue{items: map[Ref]dueTime{}},
		pods:      map[types.UID]*podState{},
		owned:     map[types.UID]map[Ref]struct{}{},
		refs:      map[Ref][]metav1.OwnerReference{},
		backoff:   map[Ref]time.Duration{},
		templates: map[types.UID]map[string]*corev1.PodTemplateSpec{},
		ended:     map[types.UID]map[types.UID]*corev1.Pod{},
	}
}

// Run simulates the cluster until ctx ends, and returns its cause.
func (s *Story) Run(ctx context.Context) error {
	if err := s.createNodes(); err != nil {
		return err
	}

	for {
		wake := s.cluster.Poll(func(e Event) { s.handleEvent(ctx, e) })
		s.reconcileDue()
		if !s.waitForWork(ctx, wake) {
			return context.Cause(ctx)
		}
	}
}

// waitForWork blocks until an object has changed or an item is due. It returns
// false if ctx has ended.
func (s *Story) waitForWork(ctx context.Context, wake <-chan struct{}) bool {
	var due <-chan time.Time
	if at := s.queue.nextDue(); !at.IsZero() {
		timer := time.NewTimer(time.Until(at))
		defer timer.Stop()
		due = timer.C
	}

	select {
	case <-ctx.Done():
		return false
	case <-wake:
	case <-due:
	}
	return true
}

// handleEvent schedules the items that an event affects.
func (s *Story) handleEvent(ctx context.Context, e Event) {
	m := e.Object
	if s.options.Before != nil {
		s.options.Before(ctx, e.Resource, m)
	}

	it := refTo(e.Resource.GroupResource(), m)
	s.indexOwnersAndEnqueue(it, e)
	concernsCollector := m.GetDeletionTimestamp() != nil || len(m.GetOwnerReferences()) > 0
	if reconcilers[it.Resource] != nil || concernsCollector {
		s.queue.add(it, time.Now())
	}

	if it.Resource == podResource {
		s.enqueueBudgets(m.GetNamespace())
	}
	if m.GetNamespace() != "" && e.Deleted {
		s.enqueueNamespace(m.GetNamespace())
	}
}

// reconcilers are the simulated controllers. Each returns when it wants the
// object again, or 0.
var reconcilers = map[schema.GroupResource]func(*Story, Ref) time.Duration{
	podResource:         (*Story).reconcilePod,
	replicaSetResource:  (*Story).reconcileReplicaSet,
	deploymentResource:  (*Story).reconcileDeployment,
	statefulSetResource: (*Story).reconcileStatefulSet,
	claimResource:       (*Story).reconcileClaim,
	jobResource:         (*Story).reconcileJob,
	namespaceResource:   (*Story).reconcileNamespace,
	nodeResource:        (*Story).reconcileNode,
	budgetResource:      (*Story).reconcileBudget,
}

// The first and the longest wait after a failed write.
const minBackoff, maxBackoff = 50 * time.Millisecond, 2 * time.Second

// reconcileDue does all that is due. It retries an item if one of its writes has
// failed.
func (s *Story) reconcileDue() {
	for _, it := range s.queue.popDue(time.Now()) {
		s.failed = false
		gone := s.collectGarbage(it)
		if reconcile := reconcilers[it.Resource]; !gone && reconcile != nil {
			if again := reconcile(s, it); again > 0 {
				s.queue.add(it, time.Now().Add(again))
			}
		}

		if !s.failed {
			delete(s.backoff, it)
			continue
		}
		s.backoff[it] = min(max(2*s.backoff[it], minBackoff), maxBackoff)
		s.queue.add(it, time.Now().Add(s.backoff[it]))
	}
}

// recordWrite takes the result of a write, and marks the current item for a
// retry if it has failed. It returns true for a success.
func (s *Story) recordWrite(err error) bool {
	s.failed = s.failed || err != nil
	return err == nil
}
