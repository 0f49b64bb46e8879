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
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
)

// startServer starts the server of the run, with a simulated cluster.
func (r *trial) startServer() (err error) {
	lag := func(context.Context, schema.GroupVersionResource, metav1.Object) {
		time.Sleep(clusterLag)
	}
	options := Options{
		InMemory: true, NoCompression: true, StartVersion: uint64(r.variant) * 1000, Setup: r.setUp,
		Story: &StoryOptions{
			BeforeReaction: lag,
			JobDuration:    r.scenario.JobDuration,
			isUnroutable:   true,
			namespaceDelay: namespaceDelay,
		},
	}
	r.server, err = newServer(options, service.Options{
		BeforeStore:  r.admit,
		OnChange:     r.noteChange,
		BeforeDelete: r.choosePropagation,
	})
	return err
}

func (r *trial) setUp(s *Server) error {
	s.documents = r.documents
	if r.scenario.Setup == nil {
		return nil
	}
	return r.scenario.Setup(s)
}

// admit completes an object before it is stored. It is the hook
// service.Options.BeforeStore.
func (r *trial) admit(next, old runtime.Object) {
	assignClusterIP(next, old)
	if r.annotatesAll && old == nil {
		addForeignAnnotation(next.(metav1.Object))
	}
}

// assignClusterIP gives a Service an address that is reserved for documentation.
// It follows from the name, so it is the same in each run. An update without an
// address keeps the old one.
func assignClusterIP(next, old runtime.Object) {
	s, isService := next.(*corev1.Service)
	if !isService {
		return
	}
	if s.Spec.Type == corev1.ServiceTypeExternalName {
		s.Spec.ClusterIP = ""
		s.Spec.ClusterIPs = nil
		s.Spec.IPFamilies = nil
		return
	}

	if before, isUpdate := old.(*corev1.Service); isUpdate {
		s.Spec.ClusterIP = cmp.Or(s.Spec.ClusterIP, before.Spec.ClusterIP)
	}
	if s.Spec.ClusterIP == "" {
		s.Spec.ClusterIP = fmt.Sprintf("198.51.100.%d",
			crc32.ChecksumIEEE([]byte(s.Namespace+"/"+s.Name))%254+1)
	}

	if len(s.Spec.ClusterIPs) == 0 {
		s.Spec.ClusterIPs = []string{s.Spec.ClusterIP}
	}
	if len(s.Spec.IPFamilies) == 0 {
		s.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol}
	}
}

// noteChange adds a change to the history. It is the hook service.Options.OnChange.
func (r *trial) noteChange(t service.Target, old, next *object.Version) {
	resource := t.Kind.StorageName()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isOver || isBookkeeping(resource) {
		return
	}

	clear(r.firstSent)
	if t.Author == service.Controller {
		r.changes++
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

// isBookkeeping reports whether a resource gets no faults and is not compared:
// it depends on times and on chance.
func isBookkeeping(resource string) bool {
	return resource == "events" || resource == "events.events.k8s.io" ||
		resource == "leases.coordination.k8s.io"
}

// choosePropagation injects the fault foreground into the user's deletions,
// unless they ask for another policy than the default. It is the hook
// service.Options.BeforeDelete.
func (r *trial) choosePropagation(t service.Target, o *metav1.DeleteOptions) {
	if r.plan.fault != foreground || t.Author != service.User {
		return
	}

	r.mu.Lock()
	isOfThePlan := r.inStep && r.step == r.plan.step
	r.mu.Unlock()

	isDefault := o.PropagationPolicy == nil ||
		*o.PropagationPolicy == metav1.DeletePropagationBackground
	if isOfThePlan && isDefault && o.OrphanDependents == nil { //nolint:staticcheck // the server still accepts it
		o.PropagationPolicy = new(metav1.DeletePropagationForeground)
		r.noteFault()
	}
}
