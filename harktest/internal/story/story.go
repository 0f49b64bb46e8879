package story

import (
	"cmp"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/apiserver/service"
)

// Options configures a Story. The zero value works, because New replaces a
// delay of 0 with its default.
type Options struct {
	// Nodes is the number of nodes. The default is 1.
	Nodes int

	// ScheduleDelay is the time until a new pod is bound to a node.
	ScheduleDelay time.Duration
	// StartDelay is the time until a pod that has a node is running.
	StartDelay time.Duration
	// StopDelay is the time until a deleted pod is removed, unless its grace
	// period is shorter.
	StopDelay time.Duration
	// JobDuration is the time for which the pod of a job runs before it succeeds.
	JobDuration time.Duration
	// NamespaceDelay is the time until the contents of a deleted namespace are
	// deleted. Unlike the other delays, it has no default: 0 means at once.
	NamespaceDelay time.Duration

	// IsUnroutable gives pods and nodes addresses that are reserved for
	// documentation, so a client that dials one reaches no real host.
	IsUnroutable bool
	// BeforeReaction, if not nil, is called with each change before the simulated
	// controllers react to it. They all wait until it returns. It must not modify
	// the object.
	BeforeReaction func(context.Context, schema.GroupVersionResource, metav1.Object)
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
	// again, usually because a write failed (see recordWrite). reconcileDue
	// clears it before each object, so a controller can also read it to learn
	// whether the current reconcile has had a failure so far.
	needsRetry bool
	// backoff holds the last delay of each object that is being retried.
	backoff map[Ref]time.Duration

	// dependents maps the UID of an owner to the objects that have an owner
	// reference to it. handleChange maintains it, so it lags behind the writes
	// that were made since the last poll of the cluster.
	dependents map[types.UID]map[Ref]struct{}
	// ownerRefs is the reverse of dependents. It holds the owner references under
	// which each object was indexed, so that the object can be taken out of
	// dependents again when its references change.
	ownerRefs map[Ref][]metav1.OwnerReference

	// The next three maps are keyed by the UID of an object. forget removes its
	// entry when it is deleted.

	// podStates holds the stage that each pod last entered; see enterStage.
	podStates map[types.UID]*podState
	// templates holds the pod templates of each stateful set by revision, in place
	// of ControllerRevisions.
	templates map[types.UID]map[string]*corev1.PodTemplateSpec
	// endedPods holds, for each job, the pods that were seen to have succeeded or
	// failed, by their own UID. They stay in it after they are deleted.
	endedPods map[types.UID]map[types.UID]*corev1.Pod

	nodes      []string // the names of the simulated nodes; set when Run begins
	nextNode   int      // modulo len(nodes), the node for the next pod
	lastPodIP  uint16   // as an offset in the pod network
	eventCount int64    // the number of Events that were named so far
}

// New returns a Story that acts on the objects of s.
func New(s *service.Service, o Options) *Story {
	o.ScheduleDelay = cmp.Or(o.ScheduleDelay, 200*time.Millisecond)
	o.StartDelay = cmp.Or(o.StartDelay, 800*time.Millisecond)
	o.StopDelay = cmp.Or(o.StopDelay, 500*time.Millisecond)
	o.JobDuration = cmp.Or(o.JobDuration, 2*time.Second)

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

// Run creates the nodes, and then simulates the cluster until ctx ends. It
// returns the cause of ctx, or the error if a node cannot be created.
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
		due = time.After(time.Until(at))
	}

	select {
	case <-ctx.Done():
		return false
	case <-wake:
	case <-due:
	}
	return true
}

// handleChange passes a change to Options.BeforeReaction. It then updates the
// index of dependents, forgets the object if it was deleted, and queues the
// objects that the change affects.
func (s *Story) handleChange(ctx context.Context, change Change) {
	obj := change.Object
	if s.options.BeforeReaction != nil {
		s.options.BeforeReaction(ctx, change.Resource, obj)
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

	// The object itself is queued if its kind has a controller, or if the garbage
	// collector may have work to do. An object that is being deleted may have a
	// finalizer that the collector must remove, and the owners of an object may
	// no longer exist.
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

// recordWrite takes the result of a write, and returns whether the write
// succeeded. If it failed, recordWrite marks the object that is being
// reconciled for a retry. The error itself is dropped.
func (s *Story) recordWrite(err error) (succeeded bool) {
	if err != nil {
		s.needsRetry = true
	}
	return err == nil
}
