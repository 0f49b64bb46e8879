package harktest

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file sets up the server of a trial, which is one run under Check. Hooks
// in that server let the trial record the changes of objects, and adjust some
// writes.

// The timing of the simulated cluster, in virtual time.
const (
	// defaultJobDuration outlasts a broken watch or a restart, so the controller
	// sees every Job running, as it would in a cluster.
	defaultJobDuration = watchOutage + 5*time.Second
	// namespaceDelay is how long Kubernetes leaves a deleted namespace alone, so
	// that all caches see it terminating.
	namespaceDelay = 5 * time.Second
	// clusterLag is the time that the cluster takes to react to a change, so that
	// a cache sees the change before its effects. It is not a round number, so the
	// cluster rarely acts at the same instant as the controller.
	clusterLag = 101 * time.Microsecond
)

// versionsPerVariant is how far trialOptions.variant shifts the resourceVersions.
const versionsPerVariant = 1000

// startServer starts the server of the run, with a simulated cluster.
func (r *trial) startServer() (err error) {
	lag := func(context.Context, schema.GroupVersionResource, metav1.Object) {
		time.Sleep(clusterLag)
	}
	options := Options{
		InMemory:      true,
		NoCompression: true,
		StartVersion:  uint64(r.variant) * versionsPerVariant,
		Setup:         r.setUp,
		Story: &StoryOptions{
			BeforeReaction: lag,
			JobDuration:    r.scenario.JobDuration,
			isUnroutable:   true,
			namespaceDelay: namespaceDelay,
		},
	}
	r.server, err = newServer(options, service.Options{
		BeforeStore:  r.admit,
		OnChange:     r.recordChange,
		OnUnstored:   r.recordUnstored,
		BeforeDelete: r.choosePropagation,
	})
	return err
}

// setUp calls Scenario.Setup on a server that shares its parsed documents with
// the other trials. It records the roles and bindings that Setup has loaded.
func (r *trial) setUp(s *Server) (err error) {
	s.documents = r.documents
	if r.scenario.Setup == nil {
		return nil
	}
	if err := r.scenario.Setup(s); err != nil {
		return err
	}
	r.loadedRBAC, err = listRBAC(s)
	return err
}

// admit completes an object before it is stored. old is nil for a creation. It
// is the hook service.Options.BeforeStore.
func (r *trial) admit(next, old runtime.Object) {
	assignClusterIP(next, old)
	if r.annotatesAll && old == nil {
		addForeignAnnotation(next.(metav1.Object))
	}
}

// assignClusterIP fills in the address of next if it is a Service. An update
// without an address keeps the old one. A Service of the type ExternalName has
// no address, and so loses any that it had.
func assignClusterIP(next, old runtime.Object) {
	svc, isService := next.(*corev1.Service)
	if !isService {
		return
	}
	if svc.Spec.Type == corev1.ServiceTypeExternalName {
		svc.Spec.ClusterIP = ""
		svc.Spec.ClusterIPs = nil
		svc.Spec.IPFamilies = nil
		return
	}

	if before, isUpdate := old.(*corev1.Service); isUpdate {
		svc.Spec.ClusterIP = cmp.Or(svc.Spec.ClusterIP, before.Spec.ClusterIP)
	}
	if svc.Spec.ClusterIP == "" {
		svc.Spec.ClusterIP = clusterIPOf(svc)
	}

	if len(svc.Spec.ClusterIPs) == 0 {
		svc.Spec.ClusterIPs = []string{svc.Spec.ClusterIP}
	}
	if len(svc.Spec.IPFamilies) == 0 {
		svc.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol}
	}
}

// clusterIPOf returns an address in 198.51.100.0/24, which is reserved for
// documentation. It depends only on the namespace and name, so it is the same in
// every run. Two Services may get the same address.
func clusterIPOf(svc *corev1.Service) string {
	const hosts = 254 // from .1 to .254
	hash := crc32.ChecksumIEEE([]byte(svc.Namespace + "/" + svc.Name))
	return fmt.Sprintf("198.51.100.%d", hash%hosts+1)
}

// recordChange adds a change to the history, unless the run is over or the
// object is an Event or a Lease. old is nil for a creation, and next for a
// removal. It is the hook service.Options.OnChange.
func (r *trial) recordChange(t service.Target, old, next *object.Version) {
	r.recordWrite(t, old, next, true /* isStored */)

	resource := t.Kind.StorageName()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isOver || isBookkeeping(resource) {
		return
	}

	// A request that is repeated after a change does not count as polling.
	clear(r.firstSent)

	if t.Author == service.Controller {
		r.controllerChanges++
	}
	if next == nil {
		r.isGone[old.Meta().GetUID()] = true
	}

	r.history.Add(history.Change{
		At:          time.Since(r.began),
		Step:        r.step,
		Author:      t.Author,
		Resource:    resource,
		Subresource: t.Subresource,
		Key:         t.Key(),
		Old:         old,
		New:         next,
	})
}

// recordUnstored is the hook service.Options.OnUnstored.
func (r *trial) recordUnstored(t service.Target, old, next *object.Version) {
	r.recordWrite(t, old, next, false /* isStored */)
}

// isBookkeeping reports whether a resource holds Events or Leases. These depend
// on timing and chance, so they get no faults and are not compared.
func isBookkeeping(resource string) bool {
	return resource == "events" || resource == "events.events.k8s.io" ||
		resource == "leases.coordination.k8s.io"
}

// choosePropagation injects the fault foreground. If the run's plan has that
// fault in the current step, it turns the step's background deletions into
// foreground deletions, which remove the same objects in the end. It is the hook
// service.Options.BeforeDelete.
func (r *trial) choosePropagation(t service.Target, o *metav1.DeleteOptions) {
	if r.plan.fault != foreground || t.Author != service.User {
		return
	}

	r.mu.Lock()
	isOfThePlan := r.inStep && r.step == r.plan.step
	r.mu.Unlock()

	if isOfThePlan && deletesInBackground(t, o) {
		o.PropagationPolicy = new(metav1.DeletePropagationForeground)
		r.recordFault()
	}
}

// deletesInBackground reports whether a deletion has the propagationPolicy
// Background, by request or by default.
func deletesInBackground(t service.Target, o *metav1.DeleteOptions) bool {
	if o.OrphanDependents != nil { //nolint:staticcheck // the server still accepts it
		return false
	}
	if o.PropagationPolicy == nil {
		return !t.Kind.OrphansByDefault
	}
	return *o.PropagationPolicy == metav1.DeletePropagationBackground
}
