//go:build unix

package tool

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// pods holds the newest version of each pod in the cluster.
type pods struct {
	api     kubernetes.Interface
	all     []*corev1.Pod
	updates int // the number so far, which seeds the next one
}

// createPods creates podCount running pods, and their namespaces.
func createPods(b *testing.B, config *rest.Config) *pods {
	config.WarningHandler = rest.NoWarnings{}
	p := &pods{api: kubernetes.NewForConfigOrDie(config)}
	generated, err := input.Set{Kind: input.Pods, Count: podCount}.Objects()
	rig.Must(b, err)

	hasNamespace := map[string]bool{}
	for object := range generated {
		pod := object.(*corev1.Pod)
		if !hasNamespace[pod.Namespace] {
			namespace := &corev1.Namespace{Name: pod.Namespace}
			_, err := p.api.CoreV1().Namespaces().Create(b.Context(), namespace, metav1.CreateOptions{})
			rig.Must(b, err)
			hasNamespace[pod.Namespace] = true
		}

		// The server records its own managedFields, and discards the status of a new pod.
		pod.ManagedFields = nil
		created, err := p.api.CoreV1().Pods(pod.Namespace).Create(b.Context(), pod, metav1.CreateOptions{})
		rig.Must(b, err)
		created.Status = pod.Status
		p.all = append(p.all, p.writeStatus(b, created))
	}
	return p
}

// updateEach changes the status of each pod, one after the other.
func (p *pods) updateEach(b *testing.B) {
	for i, pod := range p.all {
		p.updates++
		input.Change(pod, p.updates)
		p.all[i] = p.writeStatus(b, pod)
	}
}

// dropManagedFields removes the managedFields of each pod. Later updates add none.
func (p *pods) dropManagedFields(b *testing.B) {
	for i, pod := range p.all {
		pod.ManagedFields = []metav1.ManagedFieldsEntry{{}} // an empty list would keep them
		written, err := p.api.CoreV1().Pods(pod.Namespace).Update(b.Context(), pod, metav1.UpdateOptions{})
		rig.Must(b, err)
		p.all[i] = written
	}
}

func (p *pods) writeStatus(b *testing.B, pod *corev1.Pod) *corev1.Pod {
	options := metav1.UpdateOptions{FieldManager: "kubelet"}
	written, err := p.api.CoreV1().Pods(pod.Namespace).UpdateStatus(b.Context(), pod, options)
	rig.Must(b, err)
	return written
}
