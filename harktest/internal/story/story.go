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

// Options configures a Story. The zero value works; New sets the default
// delays.
type Options struct {
	// Nodes is the number of nodes. The default is 1.
	Nodes int

	Schedule time.Duration // until a new pod is bound to a node
	Start    time.Duration // until a bound pod is running
	Stop     time.Duration // until a deleted pod is gone, at most
	Job      time.Duration // until the running pod of a job succeeds
	// Namespace is how long a deleted namespace is left alone before its contents
	// are deleted.
	Namespace time.Duration

	// IsUnroutable gives pods and nodes addresses that are reserved for
	// documentation, so a client that dials one reaches no real host.
	IsUnroutable bool
	// Before, if not nil, is called with each change before the story reacts to
	// it. All simulated controllers wait until it returns. It must not modify the
	// object.
	Before func(context.Context, schema.GroupVersionResource, metav1.Object)
}

// Story simulates what happens in a cluster after a write: a deployment gets a
// replica set, that gets pods, and those are scheduled and start.
//
// All simulated controllers share one queue. Run reads the changes of all
// objects, queues the objects that they affect, and reconciles those that are
// due. The writes of a reconcile are changes in turn. Only the goroutine of Run
// uses a Story, so it needs no lock.
type Story struct {
	cluster *cluster
	options Options

	// queue holds the objects that wait to be reconciled.
	queue delayQueue
	// needsRetry is set if the object that is being reconciled must be tried
	// again, usually because a write failed. It is reset for each object.
	needsRetry bool
	// backoff holds the last delay of each object that is being retried.
	backoff map[Ref]time.Duration

	// dependents holds the objects that each owner owns, by the owner's UID.
	// ownerRefs holds the references under which each of them was added, so that
	// it can be taken out again when they change.
	dependents map[types.UID]map[Ref]struct{}
	ownerRefs  map[Ref][]metav1.OwnerReference

	// The next three maps are keyed by the UID of an object. forget removes its
	// entry when it is deleted.

	// podStates holds the stage that each pod is in.
	podStates map[types.UID]*podState
	// templates holds the pod templates of each stateful set by revision, in place
	// of ControllerRevisions.
	templates map[types.UID]map[string]*corev1.PodTemplateSpec
	// endedPods holds the pods of each job that succeeded or failed, even if they
	// were deleted since.
	endedPods map[types.UID]map[types.UID]*corev1.Pod

	nodes      []string // the names of the simulated nodes; set when Run begins
	nextNode   int      // modulo len(nodes), the node for the next pod
	lastPodIP  uint16   // as an offset in the pod network
	eventCount int64    // the number of Events that were named so far
}

// New returns a Story that acts on the objects of s.
func New(s *service.Service, o Options) *Story {
	o.Schedule = cmp.Or(o.Schedule, 200*time.Millisecond)
	o.Start = cmp.Or(o.Start, 800*time.Millisecond)
	o.Stop = cmp.Or(o.Stop, 500*time.Millisecond)
	o.Job = cmp.Or(o.Job, 2*time.Second)

	return &Story{
		cluster:    newCluster(s),
		options:    o,
		queue:      delayQueue{items: map[Ref]dueTime{}},
		podStates:  map[types.UID]*podState{},
		dependents: map[types.UID]map[Ref]struct{}{},
		ownerRefs:  map[Ref][]metav1.OwnerReference{},
		backoff:    map[Ref]time.Duration{},
		templates:  map[types.UID]map[string]*corev1.PodTemplateSpec{},
		endedPods:  map[types.UID]map[types.UID]*corev1.Pod{},
	}
}

// Run simulates the cluster until ctx ends, and returns its cause.
func (s *Story) Run(ctx context.Context) error {
	if err := s.createNodes(); err != nil {
		return err
	}

	for {
		wake := s.cluster.Poll(func(change Change) { s.handleChange(ctx, change) })
		s.reconcileDue()
		if !s.waitForWork(ctx, wake) {
			return context.Cause(ctx)
		}
	}
}

// waitForWork blocks until an object changes or a queued one is due. It returns
// false if ctx ends.
func (s *Story) waitForWork(ctx context.Context, wake <-chan struct{}) bool {
	// With an empty queue, due stays nil and is never ready.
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

// handleChange updates the index of dependents, and queues the objects that a
// change affects.
func (s *Story) handleChange(ctx context.Context, change Change) {
	obj := change.Object
	if s.options.Before != nil {
		s.options.Before(ctx, change.Resource, obj)
	}

	// The owners may have changed, so both the old and the new ones are queued.
	ref := refTo(change.Resource.GroupResource(), obj)
	s.enqueueOwners(ref)
	s.unindexDependent(ref)
	if change.Deleted {
		s.enqueueDependents(obj.GetUID())
		s.forget(obj.GetUID())
	} else {
		s.indexDependent(ref, obj.GetOwnerReferences())
		s.enqueueOwners(ref)
	}

	// The garbage collector handles objects of any kind: one that is being deleted
	// may have a finalizer for it, and one with owners may have lost them.
	concernsCollector := obj.GetDeletionTimestamp() != nil || len(obj.GetOwnerReferences()) > 0
	if reconcilers[ref.Resource] != nil || concernsCollector {
		s.queue.add(ref, time.Now())
	}

	// Budgets and namespaces depend on objects that they do not own.
	if ref.Resource == podResource {
		s.enqueueBudgets(obj.GetNamespace())
	}
	if obj.GetNamespace() != "" && change.Deleted {
		s.enqueueNamespace(obj.GetNamespace())
	}
}

// forget drops what the controllers remember about a deleted object.
func (s *Story) forget(uid types.UID) {
	delete(s.podStates, uid)
	delete(s.templates, uid)
	delete(s.endedPods, uid)
}

// reconcilers holds the simulated controllers. Each returns the time after
// which to reconcile the object again, or 0 to wait for a change.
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

// The delay of a retry starts at minBackoff, and doubles up to maxBackoff.
const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// reconcileDue reconciles the objects that are due, and requeues with a backoff
// those that need a retry.
func (s *Story) reconcileDue() {
	for _, ref := range s.queue.popDue(time.Now()) {
		s.needsRetry = false
		s.reconcile(ref)
		if !s.needsRetry {
			delete(s.backoff, ref)
			continue
		}

		s.backoff[ref] = min(max(2*s.backoff[ref], minBackoff), maxBackoff)
		s.queue.add(ref, time.Now().Add(s.backoff[ref]))
	}
}

// reconcile runs the garbage collector for an object, and then the controller
// of its kind, if there is one.
func (s *Story) reconcile(ref Ref) {
	obj := s.cluster.Get(ref)
	if obj == nil {
		return
	}
	s.collectGarbage(ref, obj)

	if reconciler := reconcilers[ref.Resource]; reconciler != nil {
		if delay := reconciler(s, ref); delay > 0 {
			s.queue.add(ref, time.Now().Add(delay))
		}
	}
}

// recordWrite takes the result of a write. If the write failed, it marks the
// object that is being reconciled for a retry.
func (s *Story) recordWrite(err error) (succeeded bool) {
	if err != nil {
		s.needsRetry = true
	}
	return err == nil
}
