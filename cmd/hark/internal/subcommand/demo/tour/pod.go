package tour

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// showPods starts a task that prints the changes of pods until the demo ends.
func (p *player) showPods(ctx context.Context, tasks *taskGroup) error {
	kind, err := kube.KindOf[corev1.Pod](ctx, p.client)
	if err != nil {
		return err
	}
	return p.printChanges(ctx, tasks, kind, printer.Options{Status: changedPodPhase})
}

// changedPodPhase returns the end of an event's line: the phase of a modified
// pod, and nothing for other events.
func changedPodPhase(e printer.Event) string {
	if e.Type != watch.EventModified {
		return ""
	}
	phase, _, _ := unstructured.NestedString(e.Object, "status", "phase")
	return "phase=" + phase
}

// playPodLifecycle plays the first part of the demo: a pod is created, becomes
// Pending and Running, and is deleted. The task of showPods prints the events,
// and this function waits for them, so that each command appears below the
// effects of the previous one.
func (p *player) playPodLifecycle(ctx context.Context, _ *taskGroup) error {
	const image = "nginx:1.27"
	tmp := watch.Key{Namespace: namespace, Name: "tmp"}
	p.screen.printTitle(text.DemoPodTitle)
	p.screen.printExplanation(text.WatchingNamespace, "kinds", "Pod", "namespace", namespace)
	p.pause(ctx)

	// Each expectation comes before its write, so that the event cannot be
	// missed.
	running := p.events.expect(func(e informer.Event) bool {
		return e.Key == tmp && e.Type == watch.EventModified && podPhase(e) == corev1.PodRunning
	})
	p.screen.printCommand("kubectl run tmp --image=" + image)
	pod := &corev1.Pod{
		Name: tmp.Name, Labels: map[string]string{"run": tmp.Name},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: tmp.Name, Image: image}}},
	}
	if _, err := p.core.Pods(namespace).Create(ctx, pod, metav1.CreateOptions{}); err != nil {
		return err
	}
	if err := p.await(ctx, running); err != nil {
		return err
	}
	p.pause(ctx)

	gone := p.events.expect(func(e informer.Event) bool {
		return e.Key == tmp && e.Type == watch.EventDeleted
	})
	p.screen.printCommand("kubectl delete pod tmp")
	if err := p.core.Pods(namespace).Delete(ctx, tmp.Name, metav1.DeleteOptions{}); err != nil {
		return err
	}
	if err := p.await(ctx, gone); err != nil {
		return err
	}
	p.screen.printExplanation(text.DemoPodDone)
	return nil
}

// podPhase returns the phase of the pod after an event, or "" if the event has
// no new state that can be decoded.
func podPhase(e informer.Event) corev1.PodPhase {
	pod, err := codec.As[corev1.Pod](e.New)
	if err != nil {
		return ""
	}
	return pod.Status.Phase
}
