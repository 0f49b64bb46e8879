package story

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/key"
)

// Options of a Story; all fields but Before must be set.
type Options struct {
	Nodes                 []string
	Schedule, Start, Stop time.Duration
	// Before is called with each change before the story reacts to it.
	Before func(context.Context, schema.GroupVersionResource, metav1.Object)
}

// Story is the state of the simulated controllers. Only the goroutine of Run uses
// it.
type Story struct {
	service  *service.Service
	options  Options
	queue    delayQueue
	pods     map[types.UID]*podState
	owned    map[types.UID]map[workItem]struct{}  // objects by the UIDs of their owners
	refs     map[workItem][]metav1.OwnerReference // the references that owned contains
	watches  map[schema.GroupVersionResource]*service.Watch
	changes  uint64 // of the registry, when watches was made
	nextNode int    // of the nodes
	events   int64  // Events recorded
	address  uint16 // the last pod IP, as an offset
}

// New returns a story over a service.
func New(s *service.Service, o Options) *Story {
	return &Story{
		service: s, options: o, queue: delayQueue{items: map[workItem]dueTime{}}, pods: map[types.UID]*podState{}, owned: map[types.UID]map[workItem]struct{}{},
		refs:    map[workItem][]metav1.OwnerReference{},
		watches: map[schema.GroupVersionResource]*service.Watch{},
	}
}

// Run simulates the cluster until ctx ends, and returns its cause.
func (s *Story) Run(ctx context.Context) error {
	if err := s.createNodes(); err != nil {
		return err
	}
	for {
		_, wake := s.service.Store().Changed()
		s.pollWatches(ctx)
		s.reconcileDue()
		if !s.waitForWork(ctx, wake) {
			return context.Cause(ctx)
		}
	}
}

// waitForWork blocks until something changed or something is due.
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

// pollWatches reads the new events of all kinds.
func (s *Story) pollWatches(ctx context.Context) {
	if changes := s.service.Kinds().ChangeCount(); changes != s.changes {
		s.changes = changes
		s.dropStaleWatches()
	}
	for _, k := range s.service.Kinds().All() {
		if k.Hub != nil || !k.SupportsVerb("watch") {
			continue
		}
		s.pollKind(ctx, k)
	}
}

// dropStaleWatches drops the watches of kinds that are gone.
func (s *Story) dropStaleWatches() {
	for gvr := range s.watches {
		if s.service.Kinds().ByResource(gvr) == nil {
			delete(s.watches, gvr)
		}
	}
}

func (s *Story) pollKind(ctx context.Context, k *kind.Kind) {
	w := s.watches[k.GVR()]
	if w == nil {
		opened, err := s.service.Watch(service.Target{Kind: k}, service.ListOptions{}, 0)
		if err != nil {
			return // try again at the next change
		}
		w = opened
		s.watches[k.GVR()] = w
		records, _, _ := w.InitialObjects()
		for _, record := range records {
			s.handleEvent(ctx, k, service.Event{Type: watch.Added, Version: record.Value})
		}
	}
	for {
		batch, err := w.Poll()
		if err != nil { // the store was renumbered or the watch was too slow: start again
			delete(s.watches, k.GVR())
			return
		}
		for _, e := range batch.Events {
			s.handleEvent(ctx, k, e)
		}
		if batch.Wake != nil {
			return
		}
	}
}

// handleEvent schedules the items that an event affects.
func (s *Story) handleEvent(ctx context.Context, k *kind.Kind, e service.Event) {
	m := e.Version.Meta()
	if s.options.Before != nil {
		s.options.Before(ctx, k.GVR(), m)
	}
	it := workItem{k, key.Key{Namespace: m.GetNamespace(), Name: m.GetName()}}
	s.indexOwnersAndEnqueue(it, e)
	if _, played := s.reconcilerFor(k); played {
		s.queue.add(it, time.Now())
	} else if m.GetDeletionTimestamp() != nil || len(m.GetOwnerReferences()) > 0 {
		s.queue.add(it, time.Now())
	}
	if k.StorageName() == "pods" {
		s.enqueueBudgets(m.GetNamespace())
	}
	if m.GetNamespace() != "" && e.Type == watch.Deleted {
		s.enqueueNamespace(m.GetNamespace())
	}
}

func (s *Story) reconcilerFor(k *kind.Kind) (func(workItem) time.Duration, bool) {
	switch k.StorageName() {
	case "pods":
		return s.reconcilePod, true
	case "replicasets.apps":
		return s.reconcileReplicaSet, true
	case "deployments.apps":
		return s.reconcileDeployment, true
	case "namespaces":
		return s.reconcileNamespace, true
	case "nodes":
		return s.reconcileNode, true
	case "poddisruptionbudgets.policy":
		return s.reconcileBudget, true
	}
	return nil, false
}

// reconcileDue does all that is due.
func (s *Story) reconcileDue() {
	for _, it := range s.queue.popDue(time.Now()) {
		if s.collectGarbage(it) {
			continue
		}
		if play, played := s.reconcilerFor(it.kind); played {
			if again := play(it); again > 0 {
				s.queue.add(it, time.Now().Add(again))
			}
		}
	}
}

// retry is when something is looked at again after a write failed.
const retry = 50 * time.Millisecond

// storyManager is the field manager of the story's writes.
const storyManager = "kube-controller-manager"

func (s *Story) writeOptions() service.WriteOptions {
	return service.WriteOptions{Manager: storyManager}
}

// kindOf returns a built-in kind.
func (s *Story) kindOf(gv schema.GroupVersion, resource string) *kind.Kind {
	return s.service.Kinds().ByResource(gv.WithResource(resource))
}

func (s *Story) podKind() *kind.Kind { return s.kindOf(corev1.SchemeGroupVersion, "pods") }

// getObject returns the newest object of an item, or nil. It must not be changed.
func getObject[T any](s *Story, it workItem) *T {
	version, err := s.service.Get(it.target())
	if err != nil {
		return nil
	}
	obj, _ := any(version.Object()).(*T)
	return obj
}
